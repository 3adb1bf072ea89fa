/** What a partition's new owner knows and shows, and what the old one still does: cases in which other systems lost, doubled or changed records. */
import { expect, test } from "bun:test";
import { PartitionLog } from "../../../src/partition/partition-log.ts";
import { createTopic } from "../controller/cluster-harness.ts";
import { BASE_TIME } from "../support/record-batches.ts";
import { TRANSACTIONAL } from "../support/transactions.ts";
import { checkedBatch, type MovingBroker, MovingCluster, readAll, tryAppend } from "./moving-harness.ts";

const PRODUCER = 7;

interface Stage {
  readonly cluster: MovingCluster;
  readonly one: MovingBroker;
  readonly two: MovingBroker;
  readonly topicId: string;
}

/** Two brokers, and a topic whose one partition is broker 1's. */
async function start(): Promise<Stage> {
  const cluster = new MovingCluster();
  const one = await cluster.start(1);
  const topicId = await cluster.drive(createTopic(one.metadata, "t"));
  const two = await cluster.start(2);
  await cluster.drive(one.metadata.reach(two.metadata.image.slot));
  return { cluster, one, two, topicId };
}

/** Durable: as acknowledged. */
async function send({ cluster, topicId }: Stage, broker: MovingBroker, sequence: number): Promise<string> {
  const log = await cluster.drive(broker.open(topicId, 0));
  const outcome = tryAppend(broker, log, checkedBatch(PRODUCER, sequence, `v${sequence}`));
  await cluster.drive(broker.storage.whenDurable());
  return outcome?.kind === "appended" || outcome?.kind === "duplicate" ? `${outcome.kind} ${outcome.baseOffset}` : `${outcome?.kind}`;
}

async function handOver({ cluster, topicId }: Stage, from: MovingBroker, to: MovingBroker): Promise<void> {
  expect((await cluster.drive(from.handOver.handOver([{ topicId, partition: 0 }], { toNodeId: to.nodeId }))).moved).toHaveLength(1);
  await cluster.drive(to.metadata.reach(from.metadata.image.slot));
}

test("what a producer has sent is known to each next owner: a repeated batch gets its offset, a gap is refused", async () => {
  const stage = await start();
  let [owner, next] = [stage.one, stage.two];
  for (let first = 0; first < 25; first += 5) {
    for (let sequence = first; sequence < first + 5; sequence++) expect(await send(stage, owner, sequence)).toBe(`appended ${sequence}`);
    await handOver(stage, owner, next);
    [owner, next] = [next, owner];
    for (let sequence = first; sequence < first + 5; sequence++) expect(await send(stage, owner, sequence)).toBe(`duplicate ${sequence}`);
    expect(await send(stage, owner, first + 6)).toBe("out-of-order");
  }
});

test("a transaction that was open when its partition moved holds readers back, and is ended at the new owner", async () => {
  const stage = await start();
  const { cluster, one, two, topicId } = stage;
  const log = await cluster.drive(one.open(topicId, 0));
  const guard = log.startVerification({ producerId: PRODUCER, producerEpoch: 0, baseSequence: 0, supportsEpochBump: true }, BASE_TIME);
  expect(tryAppend(one, log, checkedBatch(PRODUCER, 0, "aborted", TRANSACTIONAL), Number(guard))?.kind).toBe("appended");
  await cluster.drive(one.storage.whenDurable());
  await handOver(stage, one, two);
  const moved = await cluster.drive(two.open(topicId, 0));
  expect({ highWatermark: moved.highWatermark, lastStableOffset: moved.lastStableOffset }).toEqual({
    highWatermark: 1,
    lastStableOffset: 0,
  });
  const reservation = two.storage.tryReserve(96, 1);
  if (reservation === undefined) throw new Error("no room");
  const marker = { producerId: PRODUCER, producerEpoch: 1, coordinatorEpoch: 0, isCommit: false, transactionVersion: 2 } as const;
  expect(moved.appendMarker(marker, reservation, BASE_TIME)).toEqual({ kind: "appended", offset: 1 });
  reservation.release();
  await cluster.drive(two.storage.whenDurable());
  await handOver(stage, two, one);
  const back = await cluster.drive(one.open(topicId, 0));
  expect(back.lastStableOffset).toBe(2);
  expect(back.listAborted(0, 2)).toMatchObject([{ producerId: PRODUCER, firstOffset: 0, lastOffset: 1 }]);
});

test("whoever serves a partition during a takeover has all that was acknowledged, and can read it", async () => {
  const stage = await start();
  const { cluster, one, two, topicId } = stage;
  for (let sequence = 0; sequence < 20; sequence++) await send(stage, one, sequence);
  cluster.kill(1);
  // Only the WAL has them, and everything takes its time.
  cluster.maxDelayMs = 20;
  const evacuation = (async () => {
    const successor = await cluster.start(1, { opensRecovered: false });
    await successor.handOver.handOver([{ topicId, partition: 0 }], { toNodeId: 2 });
  })();
  // As a client that asks again and again.
  let found = await two.partitions.open(topicId, 0);
  while (found === "not-owner") {
    await cluster.clock.advance(5);
    await cluster.clock.endTurn();
    found = two.partitions.find(topicId, 0) ?? (await cluster.drive(two.partitions.open(topicId, 0)));
  }
  if (!(found instanceof PartitionLog)) throw new Error(found);
  expect(await cluster.drive(readAll(found))).toHaveLength(20);
  await cluster.drive(evacuation);
});

test("an owner that was paused while its partition changed hands appends nothing when it wakes, and shows no other value", async () => {
  const stage = await start();
  const { cluster, one, two, topicId } = stage;
  await send(stage, one, 0);
  const log = await cluster.drive(one.open(topicId, 0));
  const submit = one.metadata.handOver.bind(one.metadata);
  one.metadata.handOver = (...asked) => {
    cluster.putToSleep(1);
    return submit(...asked);
  };
  const moving = one.handOver.handOver([{ topicId, partition: 0 }], { toNodeId: 2 });
  while (two.ownership.leaderEpochOf(topicId, 0) === undefined) await cluster.drive(cluster.clock.sleep(50));
  expect(one.ownership.leaderEpochOf(topicId, 0)).toBe(0);
  expect(await send(stage, two, 1)).toBe("appended 1");
  // What waited in its sockets.
  expect(tryAppend(one, log, checkedBatch(PRODUCER + 1, 0, "another value"))?.kind).toBe("not-owner");
  expect(await cluster.drive(readAll(log))).toEqual([{ producerId: PRODUCER, sequence: 0, offset: 0 }]);
  cluster.wake(1);
  await cluster.drive(moving);
  expect(one.partitions.find(topicId, 0)).toBe("not-owner");
  const end = await cluster.drive(two.open(topicId, 0));
  expect((await cluster.drive(readAll(end))).map(({ producerId, sequence }) => [producerId, sequence])).toEqual([
    [PRODUCER, 0],
    [PRODUCER, 1],
  ]);
});
