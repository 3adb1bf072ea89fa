/**
 * Divides the block cache's space for prefetched data among all sequential consumers of a broker. If they prefetched more than the cache
 * holds, it would evict their blocks unread, and each block would be fetched several times.
 *
 * A consumer may use three quarters of the space that the others leave free. Over time, that gives many consumers equal amounts, and keeps
 * some space free for a new one. The broker is not told when a consumer stops. So a consumer's prefetched bytes stop counting once it has
 * been idle for much longer than ever before.
 */
import type { Clock } from "../../base/clock.ts";

/** A consumer may fill this fraction of the read-ahead space that other consumers leave free in the cache. */
const OWN_PART = 3 / 4;
/**
 * The fraction of the cache's read-ahead space that is reserved for partitions which consumers are already reading. A Fetch request can
 * also prefetch blocks for partitions that it has not begun to read (`Stream.announceRead`). Without the reserve, those prefetches would
 * take all space that becomes free.
 */
const UNANNOUNCED_PART = 1 / 8;
/**
 * A consumer loses its share of the read-ahead space when it has not read for this long plus twice its longest earlier pause. The total is
 * capped at MAX_ABSENCE_MS.
 */
const MIN_ABSENCE_MS = 3_000;
const MAX_ABSENCE_MS = 600_000;
/** The shortest interval between two checks for consumers that have stopped reading and should lose their read-ahead space. */
const SWEEP_INTERVAL_MS = 1_000;

/** One consumer's use of the read-ahead space. Only `ReadAheadRoom` changes it. */
export interface RoomUser {
  countedBytes: number;
  visitMs: number;
  longestPauseMs: number;
}

export class ReadAheadRoom {
  readonly #clock: Clock;
  readonly #capacityBytes: number;
  /** The consumers that currently have prefetched blocks in the cache. */
  readonly #users = new Set<RoomUser>();
  #usedBytes = 0;
  #sweptMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, capacityBytes: number) {
    this.#clock = clock;
    this.#capacityBytes = capacityBytes;
  }

  makeUser(): RoomUser {
    return { countedBytes: 0, visitMs: this.#clock.monotonicMs(), longestPauseMs: 0 };
  }

  /**
   * Returns how many prefetched bytes a consumer may have for one partition. `streamsInRotation` is the number of partitions that the
   * consumer reads in turn. If there are several, each gets the same amount, and some space stays free to prefetch the partitions that come
   * next.
   */
  getShare(user: RoomUser, streamsInRotation: number): number {
    const leftBytes = this.#getLeftBytes(user);
    if (streamsInRotation === 1) return Math.floor(OWN_PART * leftBytes);
    const commonBytes = OWN_PART * this.#capacityBytes;
    return Math.floor(Math.max(Math.min(commonBytes / streamsInRotation, leftBytes - (this.#capacityBytes - commonBytes)), 0));
  }

  /** Returns `bytes` if the cache has space to prefetch that much for a read that the consumer is about to make, and otherwise 0. */
  getAnnouncedShare(user: RoomUser, bytes: number): number {
    return this.#getLeftBytes(user) - bytes >= UNANNOUNCED_PART * this.#capacityBytes ? bytes : 0;
  }

  #getLeftBytes({ countedBytes }: RoomUser): number {
    return Math.max(this.#capacityBytes - this.#usedBytes + countedBytes, 0);
  }

  /** Records that the consumer `user` now has `bytes` of prefetched, unread blocks in the cache. */
  noteUse(user: RoomUser, bytes: number): void {
    this.#usedBytes += bytes - user.countedBytes;
    user.countedBytes = bytes;
    if (bytes > 0) this.#users.add(user);
    else this.#users.delete(user);
  }

  /** Records that the consumer is still active, and frees the read-ahead space of consumers that have been idle for too long. */
  noteVisit(user: RoomUser): void {
    const nowMs = this.#clock.monotonicMs();
    user.longestPauseMs = Math.max(user.longestPauseMs, nowMs - user.visitMs);
    user.visitMs = nowMs;
    if (nowMs - this.#sweptMs < SWEEP_INTERVAL_MS) return;
    this.#sweptMs = nowMs;
    for (const other of this.#users) {
      if (nowMs - other.visitMs > Math.min(MIN_ABSENCE_MS + 2 * other.longestPauseMs, MAX_ABSENCE_MS)) this.noteUse(other, 0);
    }
  }
}
