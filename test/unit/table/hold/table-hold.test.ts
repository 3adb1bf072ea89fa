/** How long records wait for their table, and what the question costs. */
import { expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { TABLE_BINDINGS } from "../../../../src/metadata/maps/table-bindings.ts";
import { type HoldMark, TABLE_HOLDS } from "../../../../src/metadata/maps/table-holds.ts";
import { findLapsedEnd, updateMarks } from "../../../../src/table/hold/hold-marks.ts";
import { TableHold } from "../../../../src/table/hold/table-hold.ts";
import type { TableVersion } from "../../../../src/table/iceberg/tables.ts";
import { drive } from "../../controller/cluster-harness.ts";
import { fakeConfig } from "../../support/fake-config.ts";
import { FakeMetadata } from "../../support/fake-metadata.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { onBug } from "../../support/on-bug.ts";
import { NO_METRICS, RecordingLogger } from "../../support/recording-telemetry.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

const HOUR_MS = 3_600_000;
const HOLD_MS = 8 * HOUR_MS;

class Rig {
  readonly clock = new ManualClock();
  readonly metadata = new FakeMetadata();
  readonly logger = new RecordingLogger();
  readonly topic = this.metadata.addTopic("t", 2, { "weir.table": "append" });
  loads = 0;
  load = async (): Promise<TableVersion | undefined> => undefined;
  hold = this.restart();

  restart(): TableHold {
    const load = () => {
      this.loads++;
      return this.load();
    };
    const { clock, metadata, logger } = this;
    const config = fakeConfig({ "table.hold.ms": String(HOLD_MS) });
    this.hold = new TableHold({ config, tables: { load }, clock, metadata, logger, metrics: NO_METRICS, onBug });
    return this.hold;
  }

  setOffset(offset: number, topicId = this.topic.topicId): void {
    this.load = async () => ({ origin: { topicId }, offsets: new Map([[0, offset]]) }) as unknown as TableVersion;
  }

  async ask(wantedOffset: number, afterMs = 2_000, partition = 0): Promise<number> {
    await this.clock.advance(afterMs);
    const limit = await drive(this.clock, this.hold.findLimit(this.topic, partition, "retention", wantedOffset));
    await this.clock.endTurn();
    return limit;
  }

  async bind(): Promise<void> {
    const binding = { name: "t", mode: "append", catalog: "built-in", boundAtMs: this.clock.wallMs(), wholeFrom: 0, uncompactedFrom: 0 };
    await this.metadata.alterConfigs([TABLE_BINDINGS.change(this.metadata.image, this.topic.topicId, [[this.topic.topicId, binding]])]);
  }

  get stored(): readonly HoldMark[] | undefined {
    return TABLE_HOLDS.get(this.metadata.image, [this.topic.topicId, 0, "retention"]);
  }
}

test("retention deletes nothing while the table is missing, foreign, unavailable or silent", async () => {
  const rig = new Rig();
  expect(await rig.ask(50)).toBe(0);
  rig.setOffset(100, "another topic");
  expect(await rig.ask(50)).toBe(0);
  rig.load = () => Promise.reject(new Trouble({ code: "away", message: "away", retryable: true }));
  expect(await rig.ask(50)).toBe(0);
  const late = Promise.withResolvers<TableVersion>();
  rig.load = () => late.promise;
  expect({ firstLimit: await rig.ask(50), nextLimit: await rig.ask(50), loads: rig.loads }).toEqual({
    firstLimit: 0,
    nextLimit: 0,
    loads: 4,
  });
  late.resolve({ origin: { topicId: rig.topic.topicId }, offsets: new Map([[0, 60]]) } as unknown as TableVersion);
  await rig.clock.endTurn();
  expect({ limit: await rig.ask(50), loads: rig.loads }).toEqual({ limit: 60, loads: 4 });
});

test("a known offset costs no request until the table is dropped", async () => {
  const rig = new Rig();
  rig.setOffset(100);
  expect([await rig.ask(50), await rig.ask(50, 0, 1), await rig.ask(100), rig.loads]).toEqual([100, 0, 100, 1]);
  rig.setOffset(3);
  await rig.bind();
  expect([await rig.ask(50, 0), rig.loads]).toEqual([3, 2]);
});

test("a table that keeps up leaves no note and no log line", async () => {
  const rig = new Rig();
  for (let tick = 1; tick < 400; tick++) {
    rig.setOffset(Math.max(0, tick - 2 - (tick % 4)) * 10);
    await rig.ask(tick * 10, 15_000);
  }
  expect([rig.stored, rig.logger.names()]).toEqual([undefined, []]);
});

test("retention stops waiting for a table after table.hold.ms, also if each check is made by another process", async () => {
  const rig = new Rig();
  rig.setOffset(5);
  await rig.ask(10);
  const limits = [];
  for (let hour = 1; hour <= 11; hour++) {
    limits.push(await rig.ask(10 + hour * 10, HOUR_MS));
    rig.restart();
  }
  expect(limits).toEqual([5, 5, 5, 5, 5, 5, 5, 10, 20, 30, 40]);
  expect(rig.logger.names()).toEqual(["table.holding", ...Array(4).fill("table.hold-lapsed")]);

  rig.setOffset(200);
  expect({ limit: await rig.ask(130), stored: rig.stored }).toEqual({ limit: 200, stored: undefined });
});

test("a table that is dropped and begins again gets the whole time", async () => {
  const rig = new Rig();
  expect([await rig.ask(10), await rig.ask(10, HOLD_MS)]).toEqual([0, 10]);
  await rig.bind();
  expect([await rig.ask(10), await rig.ask(10, HOLD_MS - HOUR_MS), await rig.ask(10, HOUR_MS)]).toEqual([0, 0, 10]);
});

test.each([1, 2, 3, 4, 5])(
  "retention waits for a record between 7/8 and all of table.hold.ms, and stores at most 10 marks (seed %d)",
  (seed) => {
    const random = new SeededRandom(seed);
    const below = (limit: number): number => random.nextInt(limit);
    const dueAtMs: number[] = [];
    let [nowMs, tableOffset] = [0, 0];
    let marks: readonly HoldMark[] = [];
    for (let step = 0; step < 2_000; step++) {
      nowMs += below(HOLD_MS / 20);
      for (let count = below(3); count > 0; count--) dueAtMs.push(nowMs);
      if (below(30) === 0) tableOffset += below(dueAtMs.length - tableOffset + 1);
      const times = { holdMs: HOLD_MS, latestMs: nowMs, earliestMs: nowMs };
      marks = updateMarks(marks, tableOffset, dueAtMs.length, times);
      const limit = Math.max(tableOffset, findLapsedEnd(marks, times));
      expect(marks.length).toBeLessThanOrEqual(10);
      expect(nowMs - (dueAtMs[limit] ?? nowMs)).toBeLessThan(HOLD_MS);
      if (limit > tableOffset) expect(nowMs - dueAtMs[limit - 1]!).toBeGreaterThan((HOLD_MS * 7) / 8);
    }
  },
);

test("a mark from a clock that was far ahead does not prolong the hold", () => {
  const at = (nowMs: number) => ({ holdMs: HOLD_MS, latestMs: nowMs, earliestMs: nowMs });
  expect(findLapsedEnd(updateMarks([[10, 1_000 * HOLD_MS]], 0, 10, at(0)), at(HOLD_MS))).toBe(10);
});
