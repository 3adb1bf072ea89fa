// Slow: `npm test` leaves this file to CI.
/** A transaction is whole in a point, absent from it, or listed. Topics `fast` and `slow` have different owners, of which one is stalled. */
import { expect, test } from "bun:test";
import { TRANSACTIONS_TOPIC } from "../../../src/config/topics/topic-names.ts";
import { endTransaction, joinTransaction, openProducer, sendRecord } from "../links/link-clients.ts";
import { readLog } from "../links/link-reads.ts";
import { isOfSegment, isPut } from "../world/store-rules.ts";
import { expectSound, makeSizes, Operator, read, startRegion, write } from "./restored-region.ts";

const TOPICS = ["fast", "slow"];

/** Broker 1 is the coordinator, and owns `fast`. */
function start() {
  const east = startRegion({ brokers: 2, sizes: makeSizes(["transaction.state.log.num.partitions=1"]) });
  for (const topic of TOPICS) east.createTopic(1, topic, 1);
  const [x, y] = ["x", "y"].map((id) => east.withClient((client) => client.retrying(() => openProducer(client, id))));
  for (const [topic, owner] of [
    [TRANSACTIONS_TOPIC, 1],
    ["fast", 1],
    ["slow", 2],
  ] as const) {
    if (east.listOwners(topic)[0] !== owner) expect(east.reassign(1, topic, 0, owner)).toBe(0);
    east.runUntil("it has moved", () => east.listOwners(topic)[0] === owner);
  }
  east.run(3_000);
  const producers = { x: x!, y: y! };
  const send = (id: "x" | "y", value: string) =>
    east.withClient(async (client) => {
      for (const topic of TOPICS) {
        await client.retrying(() => joinTransaction(client, producers[id], { topic, partition: 0 }));
        await sendRecord(client, { ...producers[id] }, { topic, partition: 0 }, value);
      }
      producers[id].sequence++;
    });
  const commit = (id: "x" | "y") => east.withClient((client) => client.retrying(() => endTransaction(client, producers[id], true)));
  /** Its uploads wait until the result is called. */
  const stall = (nodeId: number) => {
    const { promise: until, resolve } = Promise.withResolvers<void>();
    const { host } = east.getNode(nodeId);
    let isOver = false;
    east.faults.storeRules.add((request) =>
      !isOver && request.process.host === host && isPut(request) && isOfSegment(request) ? { kind: "hold-request", until } : undefined,
    );
    return () => {
      isOver = true;
      resolve();
    };
  };
  return { east, send, commit, stall, operator: new Operator(east) };
}

test.each([1, 2])("a transaction that broker %d uploads after the point is whole, and a later one is absent", (nodeId) => {
  const { east, send, commit, stall, operator } = start();
  const release = stall(nodeId);
  send("x", "early");
  commit("x");
  send("y", "open");
  east.run(4_000);
  const awaitPoint = operator.beginPoint();
  east.run(500);
  commit("y");
  send("x", "late");
  commit("x");
  release();
  expect(awaitPoint().point.partialTransactions).toEqual([]);
  const restored = operator.restore();
  expect(TOPICS.map((topic) => read(restored, topic))).toEqual([["early"], ["early"]]);
  expectSound(restored);
});

test("a transaction that the coordinator's log lacks is not committed like the one before it, which had the same epoch", () => {
  const { east, send, commit, stall, operator } = start();
  send("x", "first");
  commit("x");
  east.run(4_000);
  stall(1);
  send("x", "open");
  east.run(4_000);
  expect(operator.beginPoint()().point.partialTransactions).toEqual([]);
  const restored = operator.restore();
  write(restored, "slow", "new");
  restored.run(10_000);
  expect(TOPICS.map((topic) => read(restored, topic))).toEqual([["first"], ["first", "new"]]);
});

test("a later commit becomes an abort if its marker comes before one of the point", () => {
  const { east, send, commit, operator } = start();
  send("x", "kept");
  send("y", "dropped");
  east.run(4_000);
  send("x", "kept too");
  const { process } = east.getNode(1).current!;
  // A commit of the last minute makes the command wait.
  const third = east.withClient(async (client) => {
    const producer = await openProducer(client, "z");
    await joinTransaction(client, producer, { topic: "fast", partition: 0 });
    return producer;
  });
  east.withClient((client) => endTransaction(client, third, true));
  east.run(4_000);
  const awaitPoint = operator.beginPoint();
  east.run(100);
  commit("y");
  east.run(100);
  // So the next commit has a time before the point.
  process.wallOffsetMs = -2_000;
  commit("x");
  expect(awaitPoint().point.partialTransactions).toEqual([]);
  const restored = operator.restore();
  for (const topic of TOPICS) {
    expect(read(restored, topic)).toEqual(["kept", "kept too"]);
    const { batches } = restored.withClient((client) => readLog(client, { topic, partition: 0 }));
    expect(batches.flatMap(({ marker }) => marker ?? []).slice(-2)).toEqual(["abort", "commit"]);
  }
});

test.each([
  [2, ["slow-0"]],
  [1, []],
])("a transaction is listed if broker %d never uploads it", (nodeId, partitions) => {
  const { east, send, commit, stall, operator } = start();
  stall(nodeId);
  send("x", "half");
  commit("x");
  east.run(4_000);
  expect(operator.beginPoint()().point.partialTransactions).toMatchObject([{ transactionalId: "x", partitions }]);
});

test("the markers of a commit have the coordinator's time, which rises for each id, unless its clock is wrong", () => {
  const { east, send, commit } = start();
  const { process } = east.getNode(1).current!;
  for (const offsetMs of [30_000, 25_000, 1_800_000]) {
    process.wallOffsetMs = offsetMs;
    send("x", "value");
    commit("x");
    east.run(200);
  }
  const [fast = [], slow = []] = TOPICS.map((topic) => {
    const { batches } = east.withClient((client) => readLog(client, { topic, partition: 0 }));
    return batches.filter(({ marker }) => marker === "commit").map(({ bytes }) => Number(bytes.readBigInt64BE(35)));
  });
  expect(slow.slice(0, 2)).toEqual(fast.slice(0, 2));
  expect(fast[1]).toBeGreaterThan(fast[0]!);
  expect(fast[2]! - slow[2]!).toBeGreaterThan(1_700_000);
});
