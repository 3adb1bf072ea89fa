/** `weir transaction abort` against one broker over fakes, whose producer may act while the abort is on its way. */
import { expect, test } from "bun:test";
import { abortOpenTransaction } from "../../../src/cli/remote/groups/transaction-command.ts";
import type { KafkaClient } from "../../../src/client/kafka-client.ts";
import type { ApiDefinition } from "../../../src/protocol/api-definition.ts";
import { CLIENTS_CALL } from "../../../src/protocol/clients/clients-report.ts";
import { OPEN_TRANSACTIONS_CALL } from "../../../src/protocol/lag/lag-report.ts";
import type { OwnCall, Tagged } from "../../../src/protocol/own-tags.ts";
import { TRANSACTION_OUTCOME_CALL } from "../../../src/protocol/transaction-abort.ts";
import { LagWorld } from "../group/lag/lag-world.ts";
import { end, init, rounds } from "../support/transaction-world.ts";

const CALLS: readonly OwnCall<unknown, unknown>[] = [OPEN_TRANSACTIONS_CALL, TRANSACTION_OUTCOME_CALL];

/** Gives what the command has printed. `race` runs just before the broker receives the abort. */
async function abortFirst(world: LagWorld, race?: () => Promise<unknown>): Promise<string> {
  let pending = race;
  const request = async (api: ApiDefinition<unknown, unknown>, message: Tagged) => {
    if (CLIENTS_CALL.request.read(message) !== undefined) return { errorCode: 0 };
    const call = CALLS.find(({ request }) => request.read(message) !== undefined);
    if (call !== undefined) return { unknownTaggedFields: call.answer.write(await world.ask(call, call.request.read(message))) };
    await pending?.();
    pending = undefined;
    return world.h.callOverWire(api, 2, message);
  };
  const client = {
    options: { clock: { sleep: () => rounds(10), schedule: () => ({ cancel() {} }), wallMs: () => 0 } },
    retrying: (work: () => unknown) => work(),
    listBrokers: async () => [1],
    owners: async () => [{ partitions: [{ leaderId: 1 }, { leaderId: 1 }] }],
    broker: async () => ({ request }),
  } as unknown as KafkaClient;
  let said = "";
  const note = (text: string | Uint8Array): string => (said += text);
  const session = {
    client,
    registry: undefined,
    output: "table" as const,
    print: async (text: string | Uint8Array) => note(text) !== "",
    warn: note,
  };
  await abortOpenTransaction(session, { topic: "t", partition: 1, offset: 0 }, false);
  return said;
}

/** A producer of version 1, which keeps its epoch from one transaction to the next. */
async function start() {
  const world = await LagWorld.start();
  const who = await init(world.h);
  let baseSequence = 0;
  const begin = async (): Promise<void> => {
    await world.h.clock.advance(1);
    const partitions = [{ topic: "t", partition: 1 }];
    await world.h.services.transactions.addPartitions({ transactionalId: "x", ...who, partitions, transactionVersion: 1 });
    const producer = { producerId: BigInt(who.producerId), producerEpoch: who.producerEpoch, baseSequence: baseSequence++ };
    await world.produce(0, { ...producer, attributes: 0x10 }, "x");
  };
  const commit = async () => {
    const answer = await end(world.h, who, true, 1);
    await rounds(10);
    return answer;
  };
  await begin();
  return { world, who, begin, commit };
}

test("an abort ends the transaction, and fences its producer", async () => {
  const { world, commit } = await start();
  expect(await abortFirst(world)).toBe("aborted the transaction that began at offset 0 of t, partition 1\n");
  expect([world.log.listAborted(0, 1).length, await commit()]).toEqual([1, "producer-fenced"]);
});

test("the coordinator remembers the epoch that an operator or a timeout has ended", async () => {
  const [aborted, silent] = [await start(), await start()];
  await abortFirst(aborted.world);
  const { timeoutMs } = aborted.world.h.services.transactions.forcedAborts.get("x")!;
  await silent.world.h.clock.advance(timeoutMs + 20_000);
  await rounds(10);
  expect([aborted, silent].map(({ world }) => world.h.services.transactions.forcedAborts.get("x"))).toMatchObject([
    { cause: "operator", producerEpoch: aborted.who.producerEpoch },
    { cause: "timeout", producerEpoch: silent.who.producerEpoch },
  ]);
});

test.each([true, false])(
  "an abort that comes after the commit says so, and leaves the producer alone (next has begun: %p)",
  async (hasNext) => {
    const { world, begin, commit } = await start();
    await expect(abortFirst(world, () => commit().then(hasNext ? begin : undefined))).rejects.toMatchObject({
      code: "transaction-committed",
    });
    if (!hasNext) await begin();
    expect([typeof (await commit()), world.log.listAborted(0, 9)]).toEqual(["object", []]);
  },
);

test("the marker for a hanging transaction ends no later one", async () => {
  const { world, who } = await start();
  const { h } = world;
  await h.clock.advance(5_000);
  await h.metadata.deleteTopics([h.metadata.image.getTopic("__transaction_state")!.topicId]);
  const race = async (): Promise<void> => {
    const marker = { ...who, isCommit: true, coordinatorEpoch: -1, transactionVersion: 0 } as const;
    await h.services.markers.write(marker, [{ topic: "t", partition: 1 }], new AbortController().signal);
    Object.assign(h.services.gate, { verify: async () => [0] });
    await world.produce(
      0,
      { producerId: BigInt(who.producerId), producerEpoch: who.producerEpoch, baseSequence: 1, attributes: 0x10 },
      "x",
    );
  };
  await expect(abortFirst(world, race)).rejects.toMatchObject({ code: "transaction-committed" });
  expect(world.log.listOpenTransactions()).toMatchObject([{ firstOffset: 2 }]);
});
