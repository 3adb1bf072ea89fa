/** The windows of sequential consumers, and the room that they share. */
import { expect, test } from "bun:test";
import { type Cursor, FIRST_WINDOW_BYTES, ReadAhead } from "../../../../src/storage/stream/read-ahead.ts";
import { ReadAheadRoom } from "../../../../src/storage/stream/read-ahead-room.ts";
import { ManualClock } from "../../support/manual-clock.ts";

const MIB = 1 << 20;
const BLOCK_BYTES = MIB / 16;

/** An offset is a block. */
class Consumer {
  readonly cursor: Cursor;
  #offset = 0;

  constructor(room = new ReadAheadRoom(new ManualClock(), 1 << 30)) {
    this.cursor = new ReadAhead({ usualBytes: MIB, maxBytes: 8 * MIB, room }).take(0);
  }

  get aheadBytes(): number {
    return (this.cursor.aheadOffset - this.#offset) * BLOCK_BYTES;
  }

  /** Reads `count` blocks one by one, and returns the window. */
  read(count: number, waitedMs = 0): number {
    const { cursor } = this;
    for (let i = 0; i < count; i += 1) {
      this.#offset += 1;
      // A block is larger than its batches.
      cursor.noteRead(this.#offset, BLOCK_BYTES - 1_000, waitedMs);
      if (cursor.needsTopUp) while (cursor.missingBytes > 0) cursor.noteAsked(cursor.aheadOffset + 1, BLOCK_BYTES, false);
    }
    return cursor.windowBytes;
  }

  lose(): void {
    this.cursor.noteLoss(this.#offset);
  }
}

test("a reader that goes on where it stopped keeps its cursor, and readers do not disturb each other", () => {
  const readAhead = new ReadAhead({ usualBytes: MIB, maxBytes: MIB, room: new ReadAheadRoom(new ManualClock(), MIB) });
  const cursor = readAhead.take(10);
  cursor.noteRead(20, 5, 0);
  readAhead.put(20, cursor);
  expect(readAhead.take(21).windowBytes).toBe(0);
  expect(readAhead.take(20)).toBe(cursor);
  expect(readAhead.take(20).windowBytes).toBe(0);
});

test("a window doubles up to its usual size, and beyond it while its reader waits for the store and has read enough", () => {
  const consumer = new Consumer();
  expect([1, 1, 1, 1].map((count) => consumer.read(count, 20))).toEqual([FIRST_WINDOW_BYTES, MIB / 2, MIB, MIB]);
  expect(consumer.read(100, 1)).toBe(MIB);
  expect(consumer.read(1, 20)).toBe(2 * MIB);
  expect(consumer.read(20)).toBe(2 * MIB);
  expect(consumer.read(1, 20)).toBe(4 * MIB);
  expect(consumer.read(20, 20)).toBe(8 * MIB);
});

test("each lost block shrinks the window, and what lies behind it is asked for again", () => {
  const consumer = new Consumer();
  consumer.read(100, 20);
  consumer.lose();
  expect([consumer.aheadBytes, consumer.cursor.missingBytes]).toEqual([0, MIB]);
  expect(consumer.read(1)).toBe(MIB);
  consumer.lose();
  expect(consumer.read(1)).toBe(MIB / 2);
});

test("a window is topped up when half of it is used, by one at a time, however long its reader goes on", () => {
  const consumer = new Consumer();
  consumer.read(3);
  const seen = new Set<number>();
  for (let i = 0; i < 2_000; i += 1) {
    consumer.read(1);
    seen.add(consumer.aheadBytes);
  }
  expect([Math.min(...seen), Math.max(...seen)]).toEqual([MIB / 2 + BLOCK_BYTES, MIB]);
  consumer.cursor.isFetching = true;
  consumer.read(20);
  expect([consumer.aheadBytes, consumer.cursor.missingBytes]).toEqual([0, MIB]);
});

test("consumers stay within their room together, and one that came first makes room for the others", () => {
  const room = new ReadAheadRoom(new ManualClock(), 8 * MIB);
  const consumers = Array.from({ length: 15 }, () => new Consumer(room));
  consumers[0]!.read(100, 20);
  expect(consumers[0]!.cursor.allowedBytes).toBe(6 * MIB);
  for (let lap = 0; lap < 200; lap += 1) {
    for (const consumer of consumers) consumer.read(1, 20);
    expect(consumers.reduce((sum, { aheadBytes }) => sum + aheadBytes, 0)).toBeLessThanOrEqual(8 * MIB);
  }
  for (const { aheadBytes } of consumers) expect(aheadBytes).toBeWithin(MIB / 8, MIB);
});

test("the streams of one consumer get equal parts, or none if a part is less than a read", () => {
  const listAllowed = (count: number): number[] => {
    const room = new ReadAheadRoom(new ManualClock(), 8 * MIB);
    const consumers = Array.from({ length: count }, () => new Consumer(room));
    for (const consumer of consumers) {
      consumer.cursor.streamsInRotation = count;
      consumer.read(10);
    }
    return [...new Set(consumers.map(({ cursor }) => cursor.allowedBytes))];
  };
  expect([listAllowed(12), listAllowed(200)]).toEqual([[MIB / 2], [0]]);
});

test("announced reads leave a part of the room to the consumer of one stream", () => {
  const room = new ReadAheadRoom(new ManualClock(), 8 * MIB);
  const announced = Array.from({ length: 10 }, () => {
    const { cursor } = new Consumer(room);
    cursor.streamsInRotation = 200;
    cursor.noteAnnounced(MIB);
    const isAllowed = cursor.missingBytes === MIB;
    if (isAllowed) cursor.noteAsked(1, MIB, false);
    return isAllowed;
  });
  expect(announced.lastIndexOf(true)).toBe(6);
  const single = new Consumer(room);
  single.read(3);
  expect(single.cursor.allowedBytes).toBe(0.75 * MIB);
});

test("a consumer that has left gives its room back, and one that always pauses long keeps it", async () => {
  const clock = new ManualClock();
  const room = new ReadAheadRoom(clock, 4 * MIB);
  const [leaving, slow, staying] = [new Consumer(room), new Consumer(room), new Consumer(room)];
  await clock.advance(1);
  leaving.read(3);
  slow.read(2);
  await clock.advance(60_000);
  slow.read(1);
  staying.cursor.windowBytes = 8 * MIB;
  const shareAfter = async (ms: number): Promise<number> => {
    await clock.advance(ms);
    staying.cursor.noteAnnounced(0);
    return staying.cursor.allowedBytes;
  };
  expect(await shareAfter(60_000)).toBe(0.75 * (4 * MIB - slow.aheadBytes));
  expect(slow.aheadBytes).toBeGreaterThan(0);
  expect(await shareAfter(70_000)).toBe(3 * MIB);
});
