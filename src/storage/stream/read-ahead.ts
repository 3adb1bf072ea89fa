/**
 * Detects the sequential consumers of one partition, and sizes their read-ahead windows. A window is the number of bytes that are
 * prefetched for a consumer. A read that begins where an earlier one ended is sequential, and doubles the window. A reader that seeks
 * starts without a window, so that a lookup does not fetch blocks that nobody reads.
 *
 * Beyond its usual size, a window grows only while its consumer waits for the object store. So a store with high latency gets more parallel
 * requests. A window shrinks if the cache has evicted a block before the consumer reached it. All windows share one space in the cache
 * (`read-ahead-room.ts`).
 *
 * A window is refilled when half of its usual size has been consumed, so that one request fetches many blocks.
 */
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { SHORT_TAIL_BYTES } from "../segment/read-index.ts";
import type { ReadAheadRoom, RoomUser } from "./read-ahead-room.ts";

/** The most sequential consumers whose read position is tracked for one partition. */
const MAX_CURSORS = 16;
/** The initial and smallest number of bytes that are prefetched for a sequential consumer. The number doubles with each further read. */
export const FIRST_WINDOW_BYTES = 256 * 1024;
/**
 * If a consumer's read takes at least this long, it is assumed to have waited for the object store, and more is prefetched. A shorter wait
 * is for the CPU or a local disk, and more parallel requests would not shorten it.
 */
const STORE_WAIT_MS = 5;
/**
 * Limits how far a consumer's read-ahead window grows beyond its usual size: to this multiple of the bytes that the consumer has read so
 * far. After 10 MiB, at most 40 MiB are prefetched. That limits the waste if the consumer stops.
 */
const WINDOW_PER_READ_BYTE = 4;

export interface WindowLimits {
  readonly usualBytes: number;
  readonly maxBytes: number;
  readonly room: ReadAheadRoom;
}

/** The read-ahead state of one sequential consumer. All sizes are the memory of cached blocks (`countBlockBytes`). */
export class Cursor {
  /**
   * The size of the consumer's read-ahead window. It is 0 until the consumer has read once, or a prefetch was requested for its next read.
   */
  windowBytes = 0;
  /** True while further blocks are being prefetched from the bucket for this consumer. */
  isFetching = false;
  /** The number of partitions that this consumer reads in turn, which share its read-ahead space (`ReadLimits.streamsInRotation`). */
  streamsInRotation = 1;
  /** The size of the index that the prefetch has read last. Until then, it assumes a usual one. */
  indexBytes = SHORT_TAIL_BYTES;
  readonly #limits: WindowLimits;
  readonly #user: RoomUser;
  /** The blocks that were prefetched for this consumer and that it has not yet read to their end, in offset order. */
  readonly #blocks: { readonly endOffset: number; readonly bytes: number; readonly endsRange: boolean }[] = [];
  #aheadOffset: number;
  #aheadBytes = 0;
  #aheadRangeCount = 0;
  #announcedBytes = 0;
  #readBytes = 0;
  #lastReadBytes = 0;
  #hasFailed = false;

  constructor(limits: WindowLimits, offset: number) {
    this.#limits = limits;
    this.#user = limits.room.makeUser();
    this.#aheadOffset = offset;
  }

  /** All blocks below this offset have been requested from the bucket for this consumer. */
  get aheadOffset(): number {
    return this.#aheadOffset;
  }

  /**
   * How many bytes may be prefetched for this consumer now. It is the size of its read-ahead window, limited to the cache space that other
   * consumers do not use.
   */
  get allowedBytes(): number {
    const { room } = this.#limits;
    const shareBytes = room.getShare(this.#user, this.streamsInRotation);
    // If the consumer reads several partitions in turn, prefetching less than one read's worth of this partition is useless. It would only
    // take cache space from the partitions that are read next.
    const usefulBytes = this.streamsInRotation > 1 && shareBytes < this.#lastReadBytes ? 0 : shareBytes;
    return Math.min(this.windowBytes, Math.max(usefulBytes, room.getAnnouncedShare(this.#user, this.#announcedBytes)));
  }

  /** The number of offset ranges, and so of objects, that were prefetched and are not read to their end yet. */
  get aheadRangeCount(): number {
    return this.#aheadRangeCount;
  }

  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  get missingBytes(): number {
    return this.allowedBytes - this.#aheadBytes;
  }

  get needsTopUp(): boolean {
    return !this.isFetching && !this.#hasFailed && 2 * this.missingBytes >= Math.min(this.allowedBytes, this.#limits.usualBytes);
  }

  noteAsked(endOffset: number, bytes: number, endsRange: boolean): void {
    this.#blocks.push({ endOffset, bytes, endsRange });
    if (endsRange) this.#aheadRangeCount += 1;
    this.#aheadOffset = endOffset;
    this.#setAheadBytes(this.#aheadBytes + bytes);
  }

  /**
   * Records that the prefetched block at `offset` is not in the cache, because it was evicted, has moved to another object, or could not be
   * read. The same may be true of the blocks after it. So prefetching restarts at `offset`, with a smaller read-ahead window.
   */
  noteLoss(offset: number): void {
    this.windowBytes = Math.min(Math.max(Math.floor(this.windowBytes / 4), FIRST_WINDOW_BYTES), this.#limits.usualBytes);
    this.#blocks.length = 0;
    this.#aheadRangeCount = 0;
    this.#aheadOffset = offset;
    this.#setAheadBytes(0);
  }

  /**
   * Records that a prefetch has failed to read the index of a segment object, or a list of objects (a page). Prefetching pauses until the
   * consumer has read again.
   */
  noteFailure(): void {
    this.#hasFailed = true;
  }

  /** Records that the consumer will soon read `bytes`. */
  noteAnnounced(bytes: number): void {
    this.#announcedBytes = bytes;
    this.windowBytes = Math.max(this.windowBytes, Math.min(bytes, this.#limits.usualBytes));
    this.#limits.room.noteVisit(this.#user);
  }

  /**
   * Records that the consumer has read `readBytes`, up to `nextOffset`, after a wait of `waitedMs`. This may enlarge its read-ahead window.
   */
  noteRead(nextOffset: number, readBytes: number, waitedMs: number): void {
    this.#readBytes += readBytes;
    this.#lastReadBytes = readBytes;
    this.#hasFailed = false;
    if (readBytes > 0) this.#grow(waitedMs);
    this.#announcedBytes = 0;
    const firstLeft = this.#blocks.findIndex(({ endOffset }) => endOffset > nextOffset);
    const passed = this.#blocks.splice(0, firstLeft < 0 ? this.#blocks.length : firstLeft);
    for (const { endsRange } of passed) if (endsRange) this.#aheadRangeCount -= 1;
    this.#aheadOffset = Math.max(this.#aheadOffset, nextOffset);
    this.#limits.room.noteVisit(this.#user);
    this.#setAheadBytes(passed.reduce((left, { bytes }) => left - bytes, this.#aheadBytes));
  }

  #grow(waitedMs: number): void {
    const { usualBytes, maxBytes } = this.#limits;
    const mostBytes =
      waitedMs < STORE_WAIT_MS ? usualBytes : Math.max(usualBytes, Math.min(WINDOW_PER_READ_BYTE * this.#readBytes, maxBytes));
    if (this.windowBytes < mostBytes) this.windowBytes = Math.min(Math.max(2 * this.windowBytes, FIRST_WINDOW_BYTES), mostBytes);
  }

  #setAheadBytes(bytes: number): void {
    this.#aheadBytes = bytes;
    this.#limits.room.noteUse(this.#user, bytes);
  }
}

export class ReadAhead {
  readonly #limits: WindowLimits;
  /**
   * The read-ahead states of the partition's sequential consumers, oldest first. The key is the offset that the consumer is expected to
   * request next.
   */
  readonly #cursors = new BoundedMap<number, Cursor>(MAX_CURSORS);

  constructor(limits: WindowLimits) {
    this.#limits = limits;
  }

  /**
   * Removes and returns the read-ahead state of the consumer that is expected to read at `offset` next. If there is none, it returns a new
   * state with a window of 0.
   */
  take(offset: number): Cursor {
    const cursor = this.#cursors.get(offset);
    if (cursor === undefined) return new Cursor(this.#limits, offset);
    this.#cursors.delete(offset);
    return cursor;
  }

  peek(offset: number): Cursor | undefined {
    return this.#cursors.get(offset);
  }

  /** Stores a consumer's read-ahead state under the offset at which its next read is expected. */
  put(offset: number, cursor: Cursor): void {
    this.#cursors.set(offset, cursor);
  }
}
