import { expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { toRestoringConfigs } from "../../../../src/metadata/topics/restoring-topics.ts";
import { BackgroundOpening, LOG_BYTES, ROUND_SIZE } from "../../../../src/partition/opening/background-opening.ts";
import { Ownership } from "../../../../src/partition/ownership.ts";
import type { CommittedRangesPort } from "../../../../src/storage/ports.ts";
import type { StreamId } from "../../../../src/storage/types.ts";
import { ApiHarness } from "../../support/api-harness.ts";
import { onBug } from "../../support/on-bug.ts";
import { NO_METRICS } from "../../support/recording-telemetry.ts";

const troubleOf = (code: string) => new Trouble({ code, message: code, retryable: true });

/** The partitions of topic "t" were written in the order of their numbers, long ago. */
function start(count: number, memoryBytes?: number) {
  const h = new ApiHarness();
  const { topicId } = h.metadata.addTopic("t", count);
  const gauges = new Map<string, () => number>();
  const world = {
    reads: [] as number[],
    read: async (_partition: number): Promise<undefined> => undefined,
    writtenMs: (partition: number): number => partition,
    emptyIds: new Set<string>(),
    forkIds: new Set<string>(),
    wasFull: false,
  };
  h.storage.readCheckpoint = ({ partition }) => {
    world.reads.push(partition);
    return world.read(partition);
  };
  const ranges = {
    getCommittedEnd: (id: StreamId) => (world.emptyIds.has(id.topicId) ? 0 : 1),
    getForkedEnd: (id: StreamId) => (world.forkIds.has(id.topicId) ? 1 : undefined),
    findRange: (id: StreamId) => ({ maxTimestampMs: world.writtenMs(id.partition) }),
  } as unknown as CommittedRangesPort;
  const metrics = { ...NO_METRICS, observedGauge: (name: string, _: string, get: () => number) => void gauges.set(name, get) };
  const ownership = new Ownership({ metadata: h.metadata, nodeId: h.services.config.nodeId });
  const opening = new BackgroundOpening({
    ...h.services,
    ownership,
    onBug,
    ranges,
    metrics,
    bandwidth: world,
    ...(memoryBytes && { memoryBytes }),
  });
  opening.start();
  const run = async (forMs: number): Promise<void> => {
    for (let ms = 0; ms < forMs; ms += 100) await h.clock.advance(100).then(() => h.clock.endTurn());
  };
  const listOpen = () => Array.from(h.partitions.listOpen(), ({ partition }) => partition).sort((left, right) => left - right);
  return { h, topicId, world, opening, run, listOpen, getWaiting: () => gauges.get("weir_partitions_waiting_to_open")!() };
}

test("partitions are opened in rounds, the most recently written first, and then nothing is left to run", async () => {
  const { h, world, run, getWaiting } = start(25);
  const timerCount = h.clock.timerCount;
  while (world.reads.length === 0) await run(100);
  expect({ reads: world.reads.length, waiting: getWaiting() }).toEqual({ reads: ROUND_SIZE, waiting: 25 - ROUND_SIZE });
  await run(1_000);
  expect(world.reads).toEqual(Array.from({ length: 25 }, (_, index) => 24 - index));
  expect(h.logger.events.at(-1)).toMatchObject({ event: "partition.opened-in-background", fields: { opened: 25, waiting: 0 } });
  expect({ waiting: getWaiting(), timers: h.clock.timerCount }).toEqual({ waiting: 0, timers: timerCount - 1 });
});

test("it stops at its memory limit, and uses the memory of partitions that have left for new ones", async () => {
  const { h, topicId, run, listOpen } = start(8, 3 * LOG_BYTES);
  await run(3_000);
  expect(listOpen()).toEqual([5, 6, 7]);
  expect(h.logger.events.at(-1)?.message).toContain("memory limit");
  h.metadata.addTopic("later", 1);
  await run(3_000);
  expect(listOpen()).toEqual([5, 6, 7]);
  h.metadata.setPartition(topicId, 7, { ownerNodeId: 2, leaderEpoch: 1 });
  await run(3_000);
  expect(listOpen()).toEqual([0, 5, 6]);
});

test("a busy partition that arrives is opened at once, also beyond the memory limit", async () => {
  const { h, world, run } = start(1, LOG_BYTES);
  await run(3_000);
  world.writtenMs = (partition) => (partition === 1 ? h.clock.wallMs() : 0);
  const { topicId } = h.metadata.addTopic("moved", 2);
  await h.clock.settle();
  expect([0, 1].map((partition) => h.partitions.getOpen(topicId, partition) !== undefined)).toEqual([false, true]);
});

test("a round waits for a client's opening and for a full network", async () => {
  const { h, topicId, world, run, listOpen } = start(3);
  const answer = Promise.withResolvers<undefined>();
  world.read = () => answer.promise;
  void h.partitions.openForClient(topicId, 0);
  await run(3_000);
  expect(world.reads).toEqual([0]);
  world.wasFull = true;
  answer.resolve(undefined);
  await run(3_000);
  expect(world.reads).toEqual([0]);
  world.wasFull = false;
  await run(200);
  expect(listOpen()).toEqual([0, 1, 2]);
});

test("while the bucket fails it tries one partition at growing pauses, and afterwards it opens all", async () => {
  const { world, run, listOpen } = start(40);
  world.read = () => Promise.reject(troubleOf("store-unavailable"));
  await run(120_000);
  expect(world.reads.length).toBeGreaterThan(ROUND_SIZE + 4);
  expect(world.reads.length).toBeLessThan(ROUND_SIZE + 15);
  world.read = async () => undefined;
  await run(31_000);
  expect(listOpen()).toHaveLength(40);
});

test("a damaged partition is logged, is not tried again, and does not stop the others", async () => {
  const { h, world, run, listOpen } = start(3);
  world.read = async (partition) => (partition === 2 ? Promise.reject(troubleOf("segment-damaged")) : undefined);
  await run(10_000);
  expect({ reads: world.reads, open: listOpen() }).toEqual({ reads: [2, 1, 0], open: [0, 1] });
  expect(h.logger.events.find(({ event }) => event === "partition.open-failed")?.fields).toMatchObject({ topic: "t", partition: 2 });
});

test("empty topics, new forks and topics that are being restored are left to their first request", async () => {
  const { h, topicId, world, run } = start(1);
  world.emptyIds.add(h.metadata.addTopic("empty", 1).topicId);
  world.forkIds.add(h.metadata.addTopic("fork", 1).topicId);
  h.metadata.addTopic("restoring", 1, Object.fromEntries(toRestoringConfigs({ leaderEpoch: 0, source: "a backup" })));
  await run(3_000);
  expect(Array.from(h.partitions.listOpen(), (log) => log.topicId)).toEqual([topicId]);
});

test("nothing is opened once a drain has begun", async () => {
  const { h, world, opening, run } = start(3);
  opening.close();
  world.writtenMs = () => h.clock.wallMs();
  h.metadata.addTopic("moved", 1);
  await run(3_000);
  expect(world.reads).toEqual([]);
});
