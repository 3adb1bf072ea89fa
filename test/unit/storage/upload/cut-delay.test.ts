/** Which cuts wait for large ranges. */
import { expect, test } from "bun:test";
import { type Crowding, shouldDelayCut } from "../../../../src/storage/upload/cut-delay.ts";

const MIB = 2 ** 20;

/** `rates`: MB/s of each partition. Answers the MiB of the cut that is due at 64 MiB, and how many of its ranges are large. */
function cut(
  rates: readonly number[],
  ringMib = 512,
  maxMib = ringMib,
  intervalMs = 10_000,
  crowding?: Crowding,
): readonly [number, number] {
  const limits = { room: { ringBytes: ringMib * MIB, maxBytes: maxMib * MIB, crowding }, intervalMs, largeBytes: 8 * MIB };
  const bytesPerMs = 1_000 * rates.reduce((sum, rate) => sum + rate, 0);
  for (let dueBytes = 64 * MIB; ; dueBytes += 8 * MIB) {
    const ageMs = Math.min(dueBytes / bytesPerMs, intervalMs);
    const logs = rates.map((rate) => ({ dirtyBytes: rate * 1_000 * ageMs }));
    if (ageMs < intervalMs && shouldDelayCut({ logs, walBytes: dueBytes, ageMs }, limits)) continue;
    return [Math.round((ageMs * bytesPerMs) / MIB), logs.filter(({ dirtyBytes }) => dirtyBytes >= 8 * MIB).length];
  }
}

const times = (count: number, rate: number): number[] => Array<number>(count).fill(rate);

/** 1,000 partitions of 100 kB/s, on a broker whose takeover allows 192 MiB. */
function cutAmongMany(msPerRange: number, ringMib: number, walMib: number): readonly [number, number] {
  return cut(times(1_000, 0.1), ringMib, 192, 10_000, { maxBytes: walMib * MIB, getMsPerRange: () => msPerRange });
}

test.each([
  ["a cluster that is not crowded", cutAmongMany(0, 2_048, 2_048), 64, 0],
  ["a crowded cluster, until the broker keeps its share", cutAmongMany(2, 2_048, 2_048), 192, 0],
  ["a crowded cluster, until the interval ends", cutAmongMany(20, 2_048, 2_048), 954, 0],
  ["a crowded cluster, within the ring", cutAmongMany(10, 512, 2_048), 416, 0],
  ["a crowded cluster, within the WAL", cutAmongMany(10, 2_048, 256), 256, 0],
  ["ranges that are large already", cut([50, 50]), 64, 2],
  ["until ranges have twice the least size", cut(times(10, 10)), 160, 10],
  ["until the interval ends", cut(times(10, 1)), 95, 10],
  ["until the ring has room only for a second of appends", cut(times(50, 1)), 464, 50],
  ["fast partitions among slow ones", cut([...times(10, 1), ...times(1_000, 0.01)]), 191, 10],
  ["too many partitions for the ring", cut(times(100, 1)), 64, 0],
  ["as many with a larger ring", cut(times(100, 1), 1_024), 928, 100],
  ["too many partitions for the WAL or a takeover", cut(times(30, 1), 512, 192), 64, 0],
  ["an interval that is too short", cut(times(50, 1), 512, 512, 5_000), 64, 0],
  ["a fast partition with a small part of the bytes", cut([1, ...times(1_000, 0.02)]), 64, 0],
])("a cut by size: %s", (_name, found, mebibytes, largeCount) => {
  expect(found).toEqual([mebibytes, largeCount]);
});
