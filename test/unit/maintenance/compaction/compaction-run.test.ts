/** A run of log compaction over the partitions of a broker. */

import { expect, spyOn, test } from "bun:test";
import type { Clock } from "../../../../src/base/clock.ts";
import type { RunningJob } from "../../../../src/base/jobs.ts";
import { Trouble } from "../../../../src/base/trouble.ts";
import { Compaction, type CompactionOptions } from "../../../../src/maintenance/compaction/compaction.ts";
import { loadAddon } from "../../../../src/native/load-addon.ts";
import { Ownership } from "../../../../src/partition/ownership.ts";
import { PartitionLog } from "../../../../src/partition/partition-log.ts";
import { buildBatch } from "../../../../src/protocol/records.ts";
import type { RewriteRules, Rewriter } from "../../../../src/storage/compaction/rewriter.ts";
import type { CommittedRange, CommittedRangesPort } from "../../../../src/storage/ports.ts";
import type { StreamId } from "../../../../src/storage/types.ts";
import { ApiHarnessOver } from "../../support/api-harness.ts";
import { packAborted } from "../../support/checkpoints.ts";
import { FakeMetadata } from "../../support/fake-metadata.ts";
import { FakeStorage } from "../../support/fake-storage.ts";
import { NO_PAGES } from "../../support/no-pages.ts";
import { onBug } from "../../support/on-bug.ts";
import { NO_METRICS } from "../../support/recording-telemetry.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { tableCrc32c } from "../../support/table-crc32c.ts";
import { makeTestJobs } from "../../support/test-jobs.ts";

const LARGE: CommittedRange = { objectKey: "object", baseOffset: 0, endOffset: 100, maxTimestampMs: 0, sizeBytes: 1 << 30 };

/** Partitions of a compacted topic with much in objects that no run has seen. */
function openDue(
  partitions: number,
  settings: Readonly<Record<string, string>> = {},
  all: readonly CommittedRange[] = [LARGE],
  configs: Readonly<Record<string, string>> = {},
) {
  const ranges: CommittedRangesPort = {
    ...NO_PAGES,
    findRange: () => all[0],
    getRanges: () => all,
    getForkedEnd: () => undefined,
    getStateEnd: () => 100,
    getCommittedEnd: () => 100,
    getCheckpoint: () => ({ objectKey: "object", endOffset: 100 }),
    getOwner: () => undefined,
  };
  const metadata = new FakeMetadata();
  const { topicId } = metadata.addTopic("t", partitions, { "cleanup.policy": "compact", ...configs });
  const api = new ApiHarnessOver(settings, new FakeStorage(), metadata, undefined, { ranges });
  const compacted: StreamId[] = [];
  const options: CompactionOptions = {
    ...api.services,
    ownership: new Ownership({ metadata, nodeId: api.services.config.nodeId }),
    logger: api.logger,
    metrics: NO_METRICS,
    onBug,
    random: new SeededRandom(1),
    jobs: makeTestJobs({ clock: api.services.clock, crc32c: loadAddon().crc32c }),
    ranges,
    metadata: Object.assign(metadata, { getCompactedEnd: () => 0 }),
    rewriter: {} as Rewriter,
    isMergedSoon: () => true,
    upload: async () => {},
    opener: { uncover: async () => {} },
    noteCompacted: (stream) => void compacted.push(stream),
  };
  return { api, topicId, options, compacted };
}

test("a partition whose last stable offset stands where the last run ended is passed over without a word", async () => {
  const { api, topicId, options, compacted } = openDue(1);
  const compaction = new Compaction(options);
  await compaction.run();
  compaction.close();
  // Its log is empty here, so that nothing of it is stable.
  expect(api.partitions.find(topicId, 0)).toBeDefined();
  expect(compacted).toEqual([]);
  expect(api.logger.events.filter(({ event }) => event.startsWith("compaction."))).toEqual([]);
});

test.each([
  ["log.cleaner.threads partitions", 5, "2", LARGE, [2, 2, 1]],
  ["16 small partitions for each thread", 20, "1", { ...LARGE, sizeBytes: 1048576 }, [16, 4]],
])("%s are worked on at the same time, and each once", async (_, count, threads, range, rounds) => {
  const { api, options } = openDue(count, { "log.cleaner.threads": threads }, [range], { "segment.bytes": "1048576" });
  const waiting: (() => void)[] = [];
  const opened: number[] = [];
  const partitions = Object.create(api.partitions, {
    open: {
      value: async (topicId: string, partition: number) => {
        opened.push(partition);
        await new Promise<void>((resolve) => waiting.push(resolve));
        return await api.partitions.open(topicId, partition);
      },
    },
  });
  const compaction = new Compaction({ ...options, partitions });
  const run = compaction.run();
  for (const atOnce of rounds) {
    await api.clock.endTurn();
    expect(waiting).toHaveLength(atOnce);
    for (const go of waiting.splice(0)) go();
  }
  await run;
  compaction.close();
  expect(opened.toSorted((left, right) => left - right)).toEqual([...Array(count).keys()]);
});

test("many small ranges wait for their merge, but not beyond segment.ms, max.compaction.lag.ms or a small segment size", async () => {
  const small = Array.from({ length: 100 }, (_, at) => {
    return { objectKey: `object-${at}`, baseOffset: at, endOffset: at + 1, maxTimestampMs: 0, sizeBytes: 1_000_000 };
  });
  /** Opening a partition is the beginning of its run. */
  const isOpened = async (configs: Readonly<Record<string, string>>): Promise<boolean> => {
    const { api, topicId, options } = openDue(1, {}, small, configs);
    const compaction = new Compaction(options);
    await compaction.run();
    compaction.close();
    return api.partitions.find(topicId, 0) !== undefined;
  };
  const never = String(Number.MAX_SAFE_INTEGER);
  expect(await isOpened({ "segment.ms": never })).toBe(false);
  expect(await isOpened({ "segment.ms": "1000" })).toBe(true);
  expect(await isOpened({ "segment.ms": never, "segment.bytes": "52428800" })).toBe(false);
  for (const size of [{ "segment.bytes": "1048576" }, { "internal.segment.bytes": "100" }, { "segment.index.bytes": "120" }])
    expect(await isOpened({ "segment.ms": never, ...size })).toBe(true);
  expect(await isOpened({ "segment.ms": never, "max.compaction.lag.ms": "1000" })).toBe(true);
});

test("neither a partition that never catches up nor one that fails keeps the others from their turns", async () => {
  const [BEHIND, DAMAGED, HEALTHY] = [0, 1, 2];
  const { api, options } = openDue(3, { "log.cleaner.dedupe.buffer.size": "0", "log.cleaner.backoff.ms": "1000" });
  const records = Array.from({ length: 100 }, (_, key) => ({ timestamp: 0n, key: Uint8Array.of(key), value: null }));
  const offsets = { uploadedStableOffset: { value: 100 }, highWatermark: { value: 100 }, purgedEndOffset: { value: 0 } };
  const log = Object.create(PartitionLog.prototype, { ...offsets, aborted: { value: packAborted() } });
  const turns: number[] = [];
  let nowMs = 0;
  const rewriter = {
    scan: async ({ partition }: StreamId, _ranges: unknown, job: RunningJob<{ visit(batch: Uint8Array): boolean }>) => {
      turns.push(partition);
      nowMs += 1_000;
      if (turns.length === 30) compaction.close();
      if (partition === DAMAGED) throw new Trouble({ code: "segment-damaged", message: "wrong CRC32C", retryable: true });
      if (partition === BEHIND) await job.step("visit", buildBatch({ records }, tableCrc32c));
    },
    rewrite: async () => ({ isComplete: true, readBytes: 0, writtenBytes: 0, objectCount: 1, bufferBytes: 0 }),
  } as unknown as Rewriter;
  const wallTimes = { earliestWallMs: () => api.clock.wallMs(), latestWallMs: () => api.clock.wallMs() };
  const clock = { ...wallTimes, monotonicMs: () => nowMs, schedule: () => ({ cancel: () => {} }) } as unknown as Clock;
  const partitions = Object.create(api.partitions, { open: { value: async () => log } });
  const compaction: Compaction = new Compaction({ ...options, rewriter, partitions, clock });
  await compaction.run();
  const countOf = (partition: number): number => turns.filter((each) => each === partition).length;
  expect(countOf(HEALTHY)).toBeGreaterThan(5);
  expect(countOf(DAMAGED)).toBeGreaterThan(1);
  expect(countOf(DAMAGED)).toBeLessThan(countOf(HEALTHY));
});

/** Four ranges of 25 offsets, and a table. Answers the end of the run, and whether it would go on with `coversLater`. */
async function runHeld(compactedEnd: number, limit: number | undefined, coversLater = limit !== undefined) {
  const all = [0, 25, 50, 75].map((baseOffset) => ({
    ...LARGE,
    objectKey: `object-${baseOffset}`,
    baseOffset,
    endOffset: baseOffset + 25,
  }));
  const { api, options } = openDue(1, {}, all, { "delete.retention.ms": "0" });
  const offsets = { uploadedStableOffset: { value: 100 }, highWatermark: { value: 100 }, purgedEndOffset: { value: 0 } };
  const log = Object.create(PartitionLog.prototype, { ...offsets, aborted: { value: packAborted() } });
  const hold = { covers: () => limit !== undefined, findLimit: async () => limit! };
  let run: readonly [endOffset: number, isWanted: boolean] | undefined;
  const rewrite = async (_stream: StreamId, ranges: readonly CommittedRange[], _job: unknown, rules: RewriteRules) => {
    hold.covers = () => coversLater;
    run = [ranges.at(-1)!.endOffset, rules.isWanted()];
    return { isComplete: false, readBytes: 0, writtenBytes: 0 };
  };
  const compaction = new Compaction({
    ...options,
    hold,
    metadata: Object.assign(options.metadata, { getCompactedEnd: () => compactedEnd }),
    partitions: Object.create(api.partitions, { open: { value: async () => log } }),
    rewriter: { scan: async () => {}, rewrite } as unknown as Rewriter,
  });
  await compaction.run();
  compaction.close();
  return run;
}

test("a run ends below the table's offset, and there is none while that is below the compacted end", async () => {
  expect(await runHeld(25, undefined)).toEqual([100, true]);
  expect(await runHeld(25, 100)).toEqual([100, true]);
  expect(await runHeld(25, 99)).toEqual([75, true]);
  expect(await runHeld(25, 24)).toBeUndefined();
  expect(await runHeld(0, 0)).toBeUndefined();
});

test("what lies below the table's offset must be worth a run by itself", async () => {
  expect([await runHeld(50, 75), await runHeld(50, 100)]).toEqual([undefined, [100, true]]);
});

test("a run that began without a table ends when one is turned on", async () => {
  expect(await runHeld(25, undefined, true)).toEqual([100, false]);
});

test("a run is told from which offset a new owner replays batches, so that it keeps their producers' sequences", async () => {
  const { api, options } = openDue(1);
  const offsets = { uploadedStableOffset: { value: 100 }, highWatermark: { value: 100 }, purgedEndOffset: { value: 0 } };
  const log = Object.create(PartitionLog.prototype, { ...offsets, aborted: { value: packAborted() } });
  const start = spyOn(options.jobs, "start");
  const compaction = new Compaction({
    ...options,
    ranges: { ...options.ranges, getStateEnd: () => 60 },
    partitions: Object.create(api.partitions, { open: { value: async () => log } }),
    rewriter: { scan: async () => {}, rewrite: async () => ({ isComplete: false, readBytes: 0, writtenBytes: 0 }) } as unknown as Rewriter,
  });
  await compaction.run();
  compaction.close();
  expect(start.mock.calls.map(([, input]) => input)).toMatchObject([{ endOffset: 100, stateEnd: 60 }]);
});
