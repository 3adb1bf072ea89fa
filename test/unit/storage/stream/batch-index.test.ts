/** The tail's index against a plain array, and the release tracker. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { BatchIndex, ROW_BYTES } from "../../../../src/storage/stream/batch-index.ts";
import { ReleaseTracker } from "../../../../src/storage/stream/release-tracker.ts";
import { StreamLog } from "../../../../src/storage/stream/stream-log.ts";
import type { Lsn } from "../../../../src/storage/types.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { STREAM_A, STREAM_B } from "../storage-harness.ts";

test("random pushes, trims and finds agree with an array, beyond 2^32", () => {
  const random = new SeededRandom(5);
  const index = new BatchIndex();
  const model: { base: number; last: number; length: number; lsn: number }[] = [];
  let head = 0;
  let next = 2 ** 32 - 500;
  for (let step = 0; step < 20_000; step += 1) {
    if (random.chance(60)) {
      const last = next + random.nextInt(1_000_000);
      const entry = { base: next, last, length: 1 + random.nextInt(9_999), lsn: 2 ** 34 + step };
      index.push(entry.base, last, step, { lsn: entry.lsn as Lsn, ringBlock: step - 1, offset: step % 4096, length: entry.length });
      model.push(entry);
      next = last + 1;
    } else if (random.chance(10)) {
      head += random.nextInt(model.length - head + 1);
      index.trimTo(head);
    }
    expect(index.headSequence).toBe(head);
    expect(index.endSequence).toBe(model.length);
    if (head === model.length) continue;
    const sequence = head + random.nextInt(model.length - head);
    const entry = model[sequence];
    if (entry === undefined) throw new Error("held");
    expect(index.baseOffset(sequence)).toBe(entry.base);
    expect(index.location(sequence)).toMatchObject({ lsn: entry.lsn, length: entry.length });
    expect(index.find(entry.base + Math.floor((entry.last - entry.base) / 2))).toBe(sequence);
  }
  expect(index.find(next)).toBe(model.length);
  expect(() => index.push(next + 1, next + 1, 0, { lsn: 0 as Lsn, ringBlock: 0, offset: 0, length: 1 })).toThrow("contiguous");
});

test("rows survive when a buffer of several pages wraps around, grows and shrinks", () => {
  const index = new BatchIndex();
  const push = (count: number): void => {
    for (let left = count; left > 0; left--) {
      const at = index.endSequence;
      index.push(2 * at, 2 * at + 1, at, { lsn: at as Lsn, ringBlock: at, offset: at, length: at + 1 });
    }
  };
  const check = (): void => {
    for (let at = index.headSequence; at < index.endSequence; at++) {
      expect([index.baseOffset(at), index.lengthBytes(at), index.find(2 * at + 1)]).toEqual([2 * at, at + 1, at]);
    }
    expect(index.find(-1)).toBe(index.headSequence);
  };
  // The second push fills the buffer, so its oldest and its newest rows share a page when it grows.
  for (const [count, head] of [
    [256, 100],
    [100, 100],
    [1_700, 1_900],
    [600, 2_650],
    [3, 2_659],
    [70, 2_659],
  ] as const) {
    push(count);
    check();
    index.trimTo(head);
    check();
  }
});

test("a release raises just what its commits hold", () => {
  const tracker = new ReleaseTracker();
  const a = new StreamLog(STREAM_A, 1, 0, 0);
  const b = new StreamLog(STREAM_B, 1, 0, 0);
  a.nextOffset = 2_000;
  b.nextOffset = 2_000;
  tracker.noteAppend(a, 10 as Lsn, 5);
  tracker.noteAppend(b, 10 as Lsn, 7);
  tracker.noteAppend(a, 10 as Lsn, 9);
  tracker.noteAppend(a, 12 as Lsn, 20);
  expect(tracker.release(10 as Lsn)).toEqual([]);
  expect(tracker.release(12 as Lsn)).toEqual([a, b]);
  expect([a.durableEndOffset, b.durableEndOffset]).toEqual([9, 7]);
  expect(tracker.release(13 as Lsn)).toEqual([a]);
  expect(a.durableEndOffset).toBe(20);
  for (let i = 0; i < 1_000; i += 1) {
    tracker.noteAppend(b, (100 + i) as Lsn, 8 + i);
    tracker.noteAppend(a, (100 + i) as Lsn, 21 + i);
    if (i % 3 === 0) expect(tracker.release((100 + i) as Lsn)).toHaveLength(i === 0 ? 0 : 2);
  }
});

test("an index whose oldest rows go as new ones come takes little more memory than its rows", async () => {
  const child = Bun.spawn([process.execPath, join(import.meta.dir, "fill-indexes.ts")]);
  const { rowBytes, hasAllRows } = (await new Response(child.stdout).json()) as { rowBytes: number; hasAllRows: boolean };
  expect(rowBytes).toBeWithin(ROW_BYTES, 1.25 * ROW_BYTES);
  expect(hasAllRows).toBe(true);
});
