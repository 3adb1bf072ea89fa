/** Which committed ranges outlive retention: oldest first, whole ranges, nothing that is not in an object. */

import { describe, expect, spyOn, test } from "bun:test";
import { Trouble } from "../../../src/base/trouble.ts";
import { findRetainedStart, Retention } from "../../../src/maintenance/retention.ts";
import { Ownership } from "../../../src/partition/ownership.ts";
import type { RecordHold } from "../../../src/partition/record-hold.ts";
import { TopicRulesCache } from "../../../src/partition/topic-rules.ts";
import type { CommittedRange, CommittedRangesPort } from "../../../src/storage/ports.ts";
import { fakeConfig } from "../support/fake-config.ts";
import { FakeMetadata } from "../support/fake-metadata.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { NO_PAGES } from "../support/no-pages.ts";
import { onBug } from "../support/on-bug.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";

/** Ranges of ten offsets and 100 bytes each, with these newest times. */
function rangesOf(...times: number[]): CommittedRange[] {
  return times.map((maxTimestampMs, index) => ({
    objectKey: `o${index}`,
    baseOffset: index * 10,
    endOffset: index * 10 + 10,
    maxTimestampMs,
    sizeBytes: 100,
  }));
}

const NO_LIMIT = { retentionMs: -1, retentionBytes: -1 };

describe("the retained start", () => {
  test("by time: ranges older than the limit, up to the first that stays", () => {
    const ranges = rangesOf(1_000, 2_000, 9_000, 3_000);
    const at = (retentionMs: number, nowMs: number, start = 0) => findRetainedStart(ranges, start, { ...NO_LIMIT, retentionMs }, nowMs);
    expect(at(5_000, 6_000)).toBe(0);
    expect(at(5_000, 6_001)).toBe(10);
    expect(at(5_000, 8_000)).toBe(20);
    expect(at(5_000, 14_001)).toBe(40);
    expect(at(-1, 1e15)).toBe(0);
    expect(at(0, 1e15)).toBe(40);
    // A start inside a range: the range counts until it goes.
    expect(at(5_000, 7_001, 15)).toBe(20);
  });

  test.each([-1, 2_000])("the gap of a lost WAL, with the time %d, stays until the records behind it expire", (uploadedMs) => {
    const [before, gap, behind] = rangesOf(1_000, uploadedMs, 9_000);
    const gapEnd = 10 + 2 ** 32;
    const ranges = [before!, { ...gap!, endOffset: gapEnd, sizeBytes: 2 * 61 }, { ...behind!, baseOffset: gapEnd, endOffset: gapEnd + 10 }];
    const at = (nowMs: number) => findRetainedStart(ranges, 0, { ...NO_LIMIT, retentionMs: 5_000 }, nowMs);
    expect([at(8_000), at(15_000)]).toEqual([10, gapEnd + 10]);
  });

  test("by size: while the rest is at least as large as the limit", () => {
    const ranges = rangesOf(1, 1, 1, 1);
    const at = (retentionBytes: number, start = 0) => findRetainedStart(ranges, start, { ...NO_LIMIT, retentionBytes }, 2);
    expect(at(-1)).toBe(0);
    expect(at(400)).toBe(0);
    expect(at(300)).toBe(10);
    expect(at(299)).toBe(10);
    expect(at(150)).toBe(20);
    expect(at(0)).toBe(40);
    expect(at(300, 10)).toBe(10);
  });
});

class Ranges implements CommittedRangesPort {
  readonly readPage = NO_PAGES.readPage;
  readonly getCachedPage = NO_PAGES.getCachedPage;
  readonly byPartition = new Map<number, readonly CommittedRange[]>();
  findRange = () => undefined;
  getCommittedEnd = () => 0;
  getCheckpoint = () => undefined;
  getForkedEnd = () => undefined;
  getStateEnd = () => 0;
  getOwner = () => undefined;
  getRanges = ({ partition }: { partition: number }) => this.byPartition.get(partition) ?? [];
}

function setUp(configs: Record<string, string>, ...times: readonly (readonly number[])[]) {
  const clock = new ManualClock();
  const metadata = new FakeMetadata();
  const config = fakeConfig({ "log.retention.check.interval.ms": "60000", "producer.id.expiration.ms": "86400000" });
  const ranges = new Ranges();
  const logger = new RecordingLogger();
  const topic = metadata.addTopic("t", 2, configs);
  const now = clock.wallMs();
  ranges.byPartition.set(0, rangesOf(now - 100_000, now - 50_000, now));
  ranges.byPartition.set(1, rangesOf(now - 200_000_000, now));
  for (const [partition, of] of times.entries()) ranges.byPartition.set(partition, rangesOf(...of));
  const ownership = new Ownership({ metadata, nodeId: 1 });
  const hold: RecordHold = { covers: () => false, findLimit: () => Promise.reject(new Error("it covers no topic")) };
  const topicRules = new TopicRulesCache(config);
  const retention = new Retention({ metadata, ownership, ranges, topicRules, hold, config, clock, logger, onBug });
  const startOf = (partition: number) => metadata.image.getPartition(topic.topicId, partition)?.logStartOffset;
  return { clock, metadata, logger, retention, topic, startOf, hold };
}

describe("the pass", () => {
  test("runs at its interval and moves the logs of owned partitions", async () => {
    const { clock, startOf, retention, logger } = setUp({ "retention.ms": "70000" });
    await clock.advance(59_000);
    expect([startOf(0), startOf(1)]).toEqual([0, 0]);
    await clock.advance(2_000);
    await clock.endTurn();
    expect([startOf(0), startOf(1)]).toEqual([20, 10]);
    expect(logger.names().filter((name) => name === "retention.applied")).toHaveLength(1);
    await clock.advance(60_000);
    await clock.endTurn();
    expect(startOf(0)).toBe(30);
    retention.close();
  });

  test("keeps the producer state of records with old timestamps for as long as their producer may retry", async () => {
    const { clock, metadata, startOf, retention } = setUp({}, [], [1_000, 1_000]);
    const advance = spyOn(metadata, "advanceLogStarts");
    const listReleases = () => advance.mock.calls.flatMap(([starts]) => starts.map(({ releaseBelow }) => releaseBelow));
    await clock.advance(600_000);
    await clock.endTurn();
    expect([startOf(1), listReleases()]).toEqual([20, [0]]);
    await clock.advance(60_000);
    await clock.endTurn();
    expect(listReleases()).toEqual([0, 20]);
    retention.close();
  });

  test("leaves alone what is compacted only, and what another broker owns", async () => {
    const compacted = setUp({ "cleanup.policy": "compact", "retention.ms": "1" });
    await compacted.retention.run();
    expect([compacted.startOf(0), compacted.startOf(1)]).toEqual([0, 0]);
    const foreign = setUp({ "retention.ms": "1" });
    foreign.metadata.setPartition(foreign.topic.topicId, 0, { ownerNodeId: 2 });
    await foreign.retention.run();
    expect([foreign.startOf(0), foreign.startOf(1)]).toEqual([0, 10]);
  });

  test("goes on after the metadata log could not be reached", async () => {
    const { metadata, retention, startOf, logger } = setUp({ "cleanup.policy": "compact,delete", "retention.ms": "70000" });
    metadata.failure = new Trouble({ code: "metadata-timeout", message: "not now", retryable: true });
    await retention.run();
    expect(startOf(0)).toBe(0);
    expect(logger.names()).toContain("retention.failed");
    metadata.failure = undefined;
    await retention.run();
    expect(startOf(0)).toBe(10);
  });
});

describe("what the log says", () => {
  const lines = ({ logger }: ReturnType<typeof setUp>) => logger.events.map(({ event, fields }) => [event, fields]);

  test("the topic, how many of its partitions begin later, the newest timestamp that is gone", async () => {
    const world = setUp({ "retention.ms": "70000" });
    const newestTimestamp = new Date(world.clock.wallMs() - 100_000).toISOString();
    await world.retention.run();
    expect(lines(world)).toEqual([["retention.applied", { topic: "t", partitions: 2, newestTimestamp }]]);
    await world.retention.run();
    expect(lines(world)).toHaveLength(1);
  });

  test("seconds taken for milliseconds: the records go, as in Kafka, and a warning says why", async () => {
    const world = setUp({}, [1_700_000_000], [1_700_000_500]);
    await world.retention.run();
    const fields = { topic: "t", partitions: 2, newestTimestamp: "1970-01-20T16:13:20.500Z" };
    expect(lines(world)).toEqual([
      ["retention.applied", fields],
      ["retention.odd-timestamps", fields],
    ]);
    // By size the timestamps do not matter.
    const bySize = setUp({ "retention.ms": "-1", "retention.bytes": "0" }, [1_700_000_000], []);
    await bySize.retention.run();
    expect(bySize.logger.names()).toEqual(["retention.applied"]);
  });

  test("timestamps in the future keep records for ever, and a warning says so", async () => {
    const [microseconds, beyondDates] = [1_700_000_000_000_000, Number.MAX_SAFE_INTEGER];
    for (const [time, newestTimestamp] of [
      [microseconds, "+055840-11-08T22:13:20.000Z"],
      [beyondDates, String(beyondDates)],
    ] as const) {
      const world = setUp({}, [time], [0]);
      world.metadata.setPartition(world.topic.topicId, 1, { logStartOffset: 10 });
      await world.retention.run();
      expect(lines(world)).toEqual([["retention.odd-timestamps", { topic: "t", newestTimestamp }]]);
    }
    const unlimited = setUp({ "retention.ms": "-1" }, [microseconds], []);
    await unlimited.retention.run();
    expect(lines(unlimited)).toEqual([]);
  });
});

describe("the hold of a table", () => {
  test.each([{ "retention.ms": "1000" }, { "retention.bytes": "0" }])(
    "with %p, retention deletes only whole ranges below the table's limit",
    async (configs) => {
      const { retention, startOf, hold } = setUp(configs, [1, 2, 3], []);
      const asked: unknown[] = [];
      hold.covers = () => true;
      for (const [limit, start] of [
        [9, 0],
        [25, 20],
        [99, 30],
        [99, 30],
      ] as const) {
        hold.findLimit = async (_, ...question) => {
          asked.push(question);
          return limit;
        };
        await retention.run();
        expect(startOf(0)).toBe(start);
      }
      expect(asked).toEqual(Array(3).fill([0, "retention", 30]));
      retention.close();
    },
  );

  test("a table that is turned on during a pass keeps everything", async () => {
    const { retention, metadata, startOf, hold } = setUp({ "retention.ms": "1000" }, [1], [1]);
    metadata.addTopic("other", 1, { "retention.ms": "1000" });
    hold.covers = ({ name }) => name === "other";
    hold.findLimit = async () => {
      hold.covers = () => true;
      return 0;
    };
    await retention.run();
    expect([startOf(0), startOf(1)]).toEqual([0, 0]);
    retention.close();
  });
});
