/** Merging in tiers over years of hourly ranges: how many ranges stay, and how often a byte is written again. */
import { expect, test } from "bun:test";
import { type MergeLimits, sizeOf } from "../../../../src/storage/merge/merge-plan.ts";
import { planTiers } from "../../../../src/storage/merge/tier-plan.ts";
import type { CommittedRange } from "../../../../src/storage/ports.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

const HOUR_MS = 3_600_000;
const OBJECT_BYTES = 64 * 1024 * 1024;
const UNLIMITED: MergeLimits = { maxSpanMs: Number.POSITIVE_INFINITY, maxBytes: Number.POSITIVE_INFINITY, border: 0 };
/** So many uploads may wait for their first merge. */
const UPLOAD_RANGES = 360;

const isLarge = ({ sizeBytes }: CommittedRange): boolean => sizeBytes >= OBJECT_BYTES / 8;

interface Life {
  readonly hours: number;
  readonly sizeOf: (hour: number) => number;
  readonly timeOf?: (hour: number) => number;
  readonly limits?: MergeLimits;
  readonly isCrowded?: boolean;
}

/** A range an hour, whose offset is the hour. Checks the limit on ranges after each. */
function live({ hours, sizeOf: sizeAt, timeOf = (hour) => hour * HOUR_MS, limits = UNLIMITED, isCrowded = false }: Life) {
  const ranges: CommittedRange[] = [];
  const options = { limits, isCrowded, objectBytes: OBJECT_BYTES, isLarge, isPending: () => false, canCopy: () => true };
  let copiedBytes = 0;
  for (let hour = 0; hour < hours; hour++) {
    const added = { baseOffset: hour, endOffset: hour + 1, maxTimestampMs: timeOf(hour), sizeBytes: sizeAt(hour) };
    ranges.push({ ...added, objectKey: `data/${hour}-merged` });
    for (const run of planTiers(ranges, options)) {
      const maxTimestampMs = Math.max(...run.map((range) => range.maxTimestampMs));
      const joined = { ...run[0]!, endOffset: run.at(-1)!.endOffset, maxTimestampMs, sizeBytes: sizeOf(run) };
      ranges.splice(ranges.indexOf(run[0]!), run.length, joined);
      copiedBytes += joined.sizeBytes;
    }
    if (ranges.length + UPLOAD_RANGES > 1_000 + 2 * ranges.filter(isLarge).length)
      throw new Error(`${ranges.length} ranges in hour ${hour}`);
  }
  return { ranges, copies: copiedBytes / sizeOf(ranges) };
}

test("a year of tiny ranges leaves a few dozen, and each byte is copied once for each factor of eight", () => {
  const { ranges, copies } = live({ hours: 8_760, sizeOf: () => 70 });
  expect(ranges.length).toBeLessThan(50);
  expect(copies).toBeLessThan(Math.log(8_760) / Math.log(8));
});

test("larger ranges are left alone while they are few, and copied once after that", () => {
  expect(live({ hours: 600, sizeOf: () => 3_600_000 }).copies).toBe(0);
  expect(live({ hours: 2_000, sizeOf: () => 3_600_000 }).copies).toBeLessThan(1);
});

test("large ranges are never copied, and do not make the small ones between them give up their limits", () => {
  expect(live({ hours: 2_000, sizeOf: () => OBJECT_BYTES / 8 }).copies).toBe(0);
  const limits = { ...UNLIMITED, maxSpanMs: 1 };
  expect(live({ hours: 1_400, sizeOf: (hour) => (hour < 500 || hour % 2 === 0 ? 1e6 : OBJECT_BYTES / 8), limits }).copies).toBe(0);
});

test("ranges of any sizes stay within the limit", () => {
  const random = new SeededRandom(3);
  expect(live({ hours: 2_000, sizeOf: () => 2 ** (6 + random.nextInt(21)) }).copies).toBeLessThan(1.5);
});

test("so do ranges whose timestamps jump about", () => {
  const limits = { ...UNLIMITED, maxSpanMs: HOUR_MS };
  const { ranges } = live({ hours: 1_200, sizeOf: () => 70, timeOf: (hour) => (hour % 2) * 1e12, limits });
  expect(ranges.length).toBeLessThanOrEqual(600);
});

test("a range that is merged again and again spans no more than its limit, and does not cross what log compaction has seen", () => {
  const { ranges } = live({ hours: 2_000, sizeOf: () => 70, limits: { ...UNLIMITED, maxSpanMs: 168 * HOUR_MS, border: 1_003 } });
  expect(Math.max(...ranges.map(({ baseOffset, endOffset }) => endOffset - baseOffset))).toBeLessThanOrEqual(168);
  expect(ranges.some(({ endOffset }) => endOffset === 1_003)).toBe(true);
  expect(ranges.length).toBeLessThan(200);
});

test.each([10_000, 300_000, 3_600_000])("in a crowded cluster a few dozen small ranges stay of those with %d bytes", (sizeBytes) => {
  const { ranges, copies } = live({ hours: 590, sizeOf: () => sizeBytes, isCrowded: true });
  expect(ranges.filter((range) => !isLarge(range)).length).toBeLessThan(40);
  expect(copies).toBeLessThan(Math.ceil(Math.log(OBJECT_BYTES / 8 / sizeBytes) / Math.log(8)));
});
