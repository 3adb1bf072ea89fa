/**
 * Recognises sequential consumers of one stream: a read that begins where an earlier one ended is one of them, and its window doubles. A
 * reader that jumps starts from none, so that a lookup does not fetch what nobody reads.
 *
 * Beyond its usual size a window grows only while its consumer waits for the store, so a store that answers late gets more requests at a
 * time. It shrinks when the cache has dropped a block before the consumer came to it. All windows share one room (`read-ahead-room.ts`).
 *
 * What is asked for ahead is topped up when half of a usual window is used up, so that one request brings many blocks along.
 */
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import type { ReadAheadRoom, RoomUser } from "./read-ahead-room.ts";

const MAX_CURSORS = 16;
export const FIRST_WINDOW_BYTES = 256 * 1024;
/** A shorter wait is one for a processor or a local disk, which more requests do not shorten. */
const STORE_WAIT_MS = 5;
/** A window above the usual size is at most so many times what its consumer has read. That bounds the waste if the consumer leaves. */
const WINDOW_PER_READ_BYTE = 4;

export interface WindowLimits {
  readonly usualBytes: number;
  readonly maxBytes: number;
  readonly room: ReadAheadRoom;
}

/** One sequential consumer. Sizes are those of blocks as they lie in memory. */
export class Cursor {
  /** 0 until it has gone on once, or a read was announced. */
  windowBytes = 0;
  /** Somebody is topping it up. */
  isFetching = false;
  /** As in `ReadLimits`. */
  streamsInTurn = 1;
  readonly #limits: WindowLimits;
  readonly #user: RoomUser;
  /** Blocks that were asked for and that the consumer has not passed, in the order of their offsets. */
  readonly #blocks: { readonly endOffset: number; readonly bytes: number }[] = [];
  #aheadOffset: number;
  #aheadBytes = 0;
  #announcedBytes = 0;
  #readBytes = 0;
  #lastReadBytes = 0;
  #hasFailed = false;

  constructor(limits: WindowLimits, offset: number) {
    this.#limits = limits;
    this.#user = limits.room.makeUser();
    this.#aheadOffset = offset;
  }

  /** Everything below has been asked for. */
  get aheadOffset(): number {
    return this.#aheadOffset;
  }

  /** Its window, as far as the other consumers leave room. */
  get allowedBytes(): number {
    const { room } = this.#limits;
    const shareBytes = room.getShare(this.#user, this.streamsInTurn);
    // Less than one read of each stream would only take room from the reads that come next.
    const usefulBytes = this.streamsInTurn > 1 && shareBytes < this.#lastReadBytes ? 0 : shareBytes;
    return Math.min(this.windowBytes, Math.max(usefulBytes, room.getAnnouncedShare(this.#user, this.#announcedBytes)));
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

  noteAsked(endOffset: number, bytes: number): void {
    this.#blocks.push({ endOffset, bytes });
    this.#aheadOffset = endOffset;
    this.#setAheadBytes(this.#aheadBytes + bytes);
  }

  /** The block at `offset` was dropped from the cache, has moved to another object, or could not be read. So may those behind it. */
  noteLoss(offset: number): void {
    this.windowBytes = Math.min(Math.max(Math.floor(this.windowBytes / 4), FIRST_WINDOW_BYTES), this.#limits.usualBytes);
    this.#blocks.length = 0;
    this.#aheadOffset = offset;
    this.#setAheadBytes(0);
  }

  /** A page or an index cannot be read. Nothing more is asked for until the consumer has read again. */
  noteFailure(): void {
    this.#hasFailed = true;
  }

  /** The consumer will soon read `bytes`. */
  noteAnnounced(bytes: number): void {
    this.#announcedBytes = bytes;
    this.windowBytes = Math.max(this.windowBytes, Math.min(bytes, this.#limits.usualBytes));
    this.#limits.room.noteVisit(this.#user);
  }

  /** The consumer's read has brought `readBytes` and ended before `nextOffset`. */
  noteRead(nextOffset: number, readBytes: number, waitedMs: number): void {
    this.#readBytes += readBytes;
    this.#lastReadBytes = readBytes;
    this.#hasFailed = false;
    if (readBytes > 0) this.#grow(waitedMs);
    this.#announcedBytes = 0;
    const firstLeft = this.#blocks.findIndex(({ endOffset }) => endOffset > nextOffset);
    const passed = this.#blocks.splice(0, firstLeft < 0 ? this.#blocks.length : firstLeft);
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
  /** Next offset that a sequential consumer will ask for -> the consumer. Oldest first. */
  readonly #cursors = new BoundedMap<number, Cursor>(MAX_CURSORS);

  constructor(limits: WindowLimits) {
    this.#limits = limits;
  }

  /** The consumer of a read at `offset`: a new one, with a window of 0, if it continues nothing. */
  take(offset: number): Cursor {
    const cursor = this.#cursors.get(offset);
    if (cursor === undefined) return new Cursor(this.#limits, offset);
    this.#cursors.delete(offset);
    return cursor;
  }

  peek(offset: number): Cursor | undefined {
    return this.#cursors.get(offset);
  }

  /** The next read of `cursor` is expected at `offset`. */
  put(offset: number, cursor: Cursor): void {
    this.#cursors.set(offset, cursor);
  }
}
