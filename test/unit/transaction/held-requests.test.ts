/** What a producer's requests do while its last transaction ends, and how many durable writes its next one takes (decision 0049). */
import { expect, test } from "bun:test";
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { ClusterGate, type ClusterGateOptions } from "../../../src/transaction/cluster-gate.ts";
import { HOLD_MS } from "../../../src/transaction/held-requests.ts";
import type { ProducerIdentity } from "../../../src/transaction/transaction-types.ts";
import type { ApiHarness } from "../support/api-harness.ts";
import { addOffset, begin, crash, describeState, end, init, offsetOf, rounds, start, TAKE_OVER } from "../support/transaction-world.ts";
import { produce } from "../support/transactions.ts";

const T0 = { topic: "t", partition: 0 };

/** Releases one write after the other until `work` is done. */
async function countWrites<Result>(broker: ApiHarness, work: Promise<Result>): Promise<{ writes: number; result: Result }> {
  let isDone = false;
  void work.then(() => (isDone = true));
  let writes = 0;
  for (await rounds(30); !isDone && writes < 10; await rounds(30)) {
    broker.storage.release();
    writes++;
  }
  return { writes, result: await Promise.race([work, Promise.resolve("still held" as Result)]) };
}

function add(broker: ApiHarness, who: ProducerIdentity, transactionVersion: 0 | 2, partitions = [T0]) {
  return broker.services.transactions.addPartitions({ transactionalId: "x", ...who, partitions, transactionVersion });
}

/** The commit is decided, and its markers are not durable. `who` is the producer of the next transaction. */
async function commitFirst(version: 0 | 2) {
  const broker = start();
  const first = (await begin(broker)).who;
  broker.storage.isDurableAtOnce = false;
  const { result } = await countWrites(broker, end(broker, first, true, version));
  return { broker, who: version === 2 ? (result as ProducerIdentity) : first };
}

async function listPartitions(broker: ApiHarness): Promise<string[]> {
  const found = await broker.services.transactions.describe("x");
  return typeof found === "string" ? [found] : found.partitions.map(({ topic }) => topic).sort();
}

test.each([0, 2] as const)(
  "version %d: the next transaction waits for the markers, and begins in the write that completes the last",
  async (version) => {
    const { broker, who } = await commitFirst(version);
    const adding = add(broker, who, version);
    await rounds(30);
    expect(await describeState(broker)).toBe("PrepareCommit");
    expect(await countWrites(broker, adding)).toEqual({ writes: 2, result: undefined });
    expect({ state: await describeState(broker), offset: await offsetOf(broker, true) }).toEqual({ state: "Ongoing", offset: 42n });
  },
);

test("a request is held for a limited time", async () => {
  const { broker, who } = await commitFirst(2);
  const adding = add(broker, who, 2);
  await rounds(30);
  await broker.clock.advance(HOLD_MS);
  expect(await adding).toBe("concurrent-transactions");
});

test("a verification is held only if its sender allows that", async () => {
  const { broker, who } = await commitFirst(2);
  const handlers: ((from: number, request: object) => Promise<readonly number[]>)[] = [];
  const peers = { handle: (_: unknown, handler: (typeof handlers)[0]) => handlers.push(handler) };
  new ClusterGate({ local: broker.services.transactions, peers } as unknown as ClusterGateOptions);
  const request = { transactionalId: "x", ...who, partitions: [{ topicName: "t", topicId: "", partition: 0 }], mode: "add" };
  expect(await countWrites(broker, handlers[0]!(2, request))).toEqual({ writes: 0, result: [ErrorCodes.CONCURRENT_TRANSACTIONS] });
  expect(await countWrites(broker, handlers[0]!(2, { ...request, mayBeHeld: true }))).toEqual({ writes: 2, result: [ErrorCodes.NONE] });
});

test("a held request is sent elsewhere when its coordinator closes", async () => {
  const { broker, who } = await commitFirst(2);
  const adding = add(broker, who, 2);
  await rounds(30);
  broker.services.transactions.close();
  expect(await adding).toBe("not-coordinator");
});

test("a new producer gets its epoch with one request, although a transaction must be aborted first", async () => {
  const broker = start();
  const { who } = await begin(broker);
  expect(await broker.services.transactions.initProducerId(TAKE_OVER)).toEqual({ ...who, producerEpoch: who.producerEpoch + 2 });
  expect(await offsetOf(broker, true)).toBeUndefined();
});

test("version 0: a repeated commit that is held does not commit the transaction that begins meanwhile", async () => {
  const { broker, who } = await commitFirst(0);
  const requests = Promise.all([end(broker, who, true, 0), add(broker, who, 0)]);
  expect((await countWrites(broker, requests)).result).toEqual(["not-available", undefined]);
  expect(await describeState(broker)).toBe("Ongoing");
});

test("additions from several brokers share one write", async () => {
  const broker = start();
  const who = await init(broker);
  broker.storage.isDurableAtOnce = false;
  const additions = Promise.all(["a", "b", "c"].map((topic) => add(broker, who, 2, [{ topic, partition: 0 }])));
  expect(await countWrites(broker, additions)).toEqual({ writes: 1, result: [undefined, undefined, undefined] });
  expect(await listPartitions(broker)).toEqual(["a", "b", "c"]);
});

test("version 2: a partition of the last transaction is added without a write, and is listed only then", async () => {
  const { broker, who } = await commitFirst(2);
  await countWrites(broker, add(broker, who, 2));
  const before = await listPartitions(broker);
  const { writes } = await countWrites(broker, add(broker, who, 2, [{ topic: "__consumer_offsets", partition: 0 }]));
  expect({ before, writes, after: await listPartitions(broker) }).toEqual({ before: ["t"], writes: 0, after: ["__consumer_offsets", "t"] });
});

test("version 2: offsets in a partition that was added without a write get their marker after a crash", async () => {
  const { broker, who } = await commitFirst(2);
  await countWrites(broker, add(broker, who, 2));
  broker.storage.isDurableAtOnce = true;
  await addOffset(broker, who, 43n);
  const next = await crash(broker);
  await end(next, who, true);
  await rounds(30);
  expect(await offsetOf(next, true)).toBe(43n);
});

test("version 0: every partition is added by a write", async () => {
  const { broker, who } = await commitFirst(0);
  await countWrites(broker, add(broker, who, 0));
  expect((await countWrites(broker, add(broker, who, 0, [{ topic: "__consumer_offsets", partition: 0 }]))).writes).toBe(1);
});

test("version 2: offsets are accepted although the last transaction's marker arrives while they are held", async () => {
  const broker = start();
  const { who } = await begin(broker);
  broker.storage.isDurableAtOnce = false;
  void end(broker, who, true);
  await rounds(30);
  await countWrites(broker, addOffset(broker, { ...who, producerEpoch: who.producerEpoch + 1 }, 43n));
  expect({ state: await describeState(broker), offset: await offsetOf(broker, false) }).toEqual({ state: "Ongoing", offset: 42n });
});

test("version 2: a batch is accepted although the last transaction's marker arrives while it is held", async () => {
  const broker = start();
  const { who } = await begin(broker);
  broker.storage.isDurableAtOnce = false;
  void end(broker, who, true);
  await rounds(30);
  const sent = { producerId: who.producerId, epoch: who.producerEpoch + 1, sequence: 0, transactionalId: "x" };
  expect((await countWrites(broker, produce(broker, sent))).result).toMatchObject({ errorCode: 0, baseOffset: 1n });
});
