import { expect, test } from "bun:test";
import type { ApiServices } from "../../../src/api/services.ts";
import { addForClient } from "../../../src/api/transaction-answers.ts";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import type { TransactionError } from "../../../src/transaction/transaction-types.ts";

const REQUEST = { transactionalId: "x", producerId: 7, producerEpoch: 0, partitions: [{ topic: "t", partition: 3 }] };

async function add(here: TransactionError | undefined, elsewhere: number) {
  const forwarded: unknown[] = [];
  const services = {
    transactions: { addPartitions: async () => here },
    gate: { verify: async (request: unknown) => forwarded.push(request) && [elsewhere] },
    metadata: { image: { getTopic: () => ({ topicId: "id" }) } },
  };
  return { error: await addForClient(services as unknown as ApiServices, REQUEST), forwarded };
}

test.each(["not-coordinator", "loading"] as const)(
  "a client's addition follows its coordinator after %s, as one of version 0",
  async (here) => {
    const partitions = [{ topicName: "t", topicId: "id", partition: 3 }];
    expect(await add(here, ErrorCodes.NONE)).toEqual({
      error: undefined,
      forwarded: [{ ...REQUEST, partitions, mode: "add", transactionVersion: 0 }],
    });
  },
);

test("if the new coordinator rejects it, the client is sent there", async () => {
  expect((await add("not-coordinator", ErrorCodes.PRODUCER_FENCED)).error).toBe("not-coordinator");
});

test("the coordinator's own error is not passed on", async () => {
  expect(await add("producer-fenced", ErrorCodes.NONE)).toEqual({ error: "producer-fenced", forwarded: [] });
});
