import { expect, test } from "bun:test";
import type { RetentionSettings } from "../../../../src/bench/bench-result.ts";
import { Retention } from "../../../../src/bench/check/retention.ts";
import { Violations } from "../../../../src/bench/check/violations.ts";
import { WriteCounts } from "../../../../src/bench/check/write-counts.ts";

const MINUTE_MS = 60_000;
const ASKED: RetentionSettings = { retentionMs: 600 * MINUTE_MS, retentionBytes: -1, isDeleted: true, isCompacted: false };

/** One record of 1,000 bytes was written in each of 100 minutes. */
class Topic {
  nowMs = 100 * MINUTE_MS;
  readonly writes = new WriteCounts(1);
  readonly violations = new Violations("t");
  readonly retention = new Retention({ ...this, clock: { wallMs: () => this.nowMs }, recordBytes: 1_000, asked: ASKED });

  constructor() {
    for (let at = 0; at < 100; at++)
      this.writes.ledger.add(0, { partition: 0, firstSequence: at, count: 1, baseOffset: at, timestampMs: at * MINUTE_MS, bytes: 1_000 });
  }

  set(changes: Partial<RetentionSettings>, nodeId = 1): this {
    this.retention.take(nodeId, { ...ASKED, ...changes }, () => true);
    return this;
  }

  deleteBelow(start: number): string[] {
    this.retention.judge(0, start);
    return this.violations.list().map(({ kind, offset, records }) => `${kind} ${offset}+${records}`);
  }
}

test.each<[Partial<RetentionSettings>, number, string[]]>([
  [{}, 10, ["deleted 0+10"]],
  [{ retentionMs: -1 }, 10, ["deleted 0+10"]],
  [{ retentionMs: 30 * MINUTE_MS }, 70, []],
  [{ retentionMs: 30 * MINUTE_MS }, 80, ["deleted 72+8"]],
  [{ retentionMs: 30 * MINUTE_MS, isDeleted: false }, 70, ["deleted 0+70"]],
  [{ retentionBytes: 40_000 }, 60, []],
  [{ retentionBytes: 40_000 }, 90, ["deleted 81+9"]],
  [{ retentionBytes: 1_000_000 }, 10, ["deleted 0+10"]],
  [{ retentionBytes: 0 }, 100, []],
])("with the server's %j, a log that begins at %d has the violations %j", (settings, start, violations) => {
  expect(new Topic().set(settings).deleteBelow(start)).toEqual(violations);
});

test("an earlier setting explains only what it could delete in its time", () => {
  const topic = new Topic().set({ retentionMs: 50 * MINUTE_MS }).set({});
  topic.nowMs += 100 * MINUTE_MS;
  expect(topic.deleteBelow(50)).toEqual([]);
  expect(topic.deleteBelow(60)).toEqual(["deleted 52+8"]);
});

test("the default of one broker explains a deletion", () => {
  expect(new Topic().set({ retentionBytes: 40_000 }, 1).set({}, 2).deleteBelow(60)).toEqual([]);
});

test("if the settings are unknown or compact the topic, a deletion is no violation, and the run cannot pass", () => {
  const [unknown, compacted] = [new Topic(), new Topic().set({ isCompacted: true }).set({})];
  unknown.retention.unknownReason = "denied";
  expect([unknown.deleteBelow(10), compacted.deleteBelow(10)]).toEqual([[], []]);
  expect([unknown.retention.doubt, compacted.retention.doubt]).toEqual([
    expect.stringContaining("denied"),
    expect.stringContaining("compact"),
  ]);
});
