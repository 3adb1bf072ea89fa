/** A process that was paused and fenced can see an image that is far ahead of its own state. That is a Trouble, and no bug. */
import { expect, test } from "bun:test";
import { openOwnWal, ownPartitions } from "../../../src/broker/owned-partitions.ts";
import type { World } from "../../../src/broker/world.ts";
import type { RegisterOptions } from "../../../src/controller/open-cluster-metadata.ts";
import { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import { MemoryWalDevice } from "../../../src/storage/wal/memory-wal-device.ts";
import { formatWal } from "../../../src/storage/wal/open-wal.ts";
import { createTopic, drive, LISTENERS, objectCommit, openCluster } from "../controller/cluster-harness.ts";
import { makeBatch, NO_CHECKPOINT, type World as StorageWorld, tryAppendBatch } from "../storage/storage-harness.ts";
import { fakeConfig } from "../support/fake-config.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { onBug } from "../support/on-bug.ts";
import { NO_METRICS, RecordingLogger } from "../support/recording-telemetry.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import { tableCrc32c as crc32c } from "../support/table-crc32c.ts";
import { makeTestJobs } from "../support/test-jobs.ts";

const FENCED = { code: "broker-fenced", exitCode: 70 };

function makeCluster() {
  const clock = new ManualClock();
  const store = new MemoryStore(clock);
  let seed = 0;
  const run = <T>(work: Promise<T>): Promise<T> => drive(clock, work);
  const register = async (walId: string, more: Partial<RegisterOptions> = {}) => {
    const cluster = await run(openCluster({ store, clock, seed: ++seed }));
    return run(cluster.register({ walId, rack: undefined, listeners: LISTENERS, ...more }));
  };
  return { clock, store, run, register };
}

test("a process whose WAL was removed from the metadata log is fenced", async () => {
  const { run, register } = makeCluster();
  const paused = await register("wal-1");
  const successor = await register("wal-2", { side: { number: 1, place: { kind: "bucket", store: "s3://express/x" } } });
  await run(paused.reach(successor.image.slot));
  expect(paused.image.getWal("wal-1")).toBeUndefined();
  expect(() => paused.wal).toThrow(expect.objectContaining(FENCED));
});

test("a start is fenced if a successor has moved the committed position since the WAL was opened", async () => {
  const { clock, store, run, register } = makeCluster();
  const [random, logger] = [new SeededRandom(1), new RecordingLogger()];
  const tools = { clock, random, logger, crc32c, onBug, metrics: NO_METRICS, jobs: makeTestJobs({ clock, crc32c }) };
  const world = { ...tools, allocateRing: (bytes: number) => new Uint8Array(bytes) } as unknown as World;
  const config = fakeConfig();
  const device = new MemoryWalDevice(4 << 20);
  const { walId } = await formatWal(device, crc32c, random);
  const metadata = await register(walId);
  const id = { topicId: await run(createTopic(metadata, "words")), partition: 0 };
  const step = { config, world, nodeId: 1, metadata, wasKnown: true };
  const opened = await run(openOwnWal({ ...step, device }));

  const successor = await register(walId);
  await run(successor.commitObject(objectCommit("data/1-a", 50, [], walId)));
  await run(metadata.reach(successor.image.slot));

  const { storage } = ownPartitions({ ...step, clusterStore: store, opened });
  const stream = storage.openStream(id, { leaderEpoch: 0, committedEndOffset: 0, logStartOffset: 0, checkpointSource: NO_CHECKPOINT });
  expect(tryAppendBatch({ storage } as StorageWorld, stream, makeBatch(0, 1, 1, 100), 0)).toBe(true);
  await expect(run(storage.flushStreams([id], () => {}, new AbortController().signal))).rejects.toMatchObject(FENCED);
});
