/**
 * Divides the block cache among all sequential consumers of a broker. If they asked for more than it holds, it would drop their blocks
 * unread, and each block would be fetched several times.
 *
 * A consumer may have most of what the others leave. So many consumers get equal parts, and some room is left for a new one.
 * No consumer says that it has left: it stops counting when it is idle much longer than it did before.
 */
import type { Clock } from "../../base/clock.ts";

/** A consumer's share of what the other consumers leave. */
const OWN_PART = 3 / 4;
/** A share of the cache's space for read-ahead. Announced reads leave it free, because they would take all that a window gives back. */
const UNANNOUNCED_PART = 1 / 8;
const MIN_ABSENCE_MS = 3_000;
const MAX_ABSENCE_MS = 600_000;
const SWEEP_INTERVAL_MS = 1_000;

/** Only the room changes it. */
export interface RoomUser {
  countedBytes: number;
  visitMs: number;
  longestPauseMs: number;
}

export class ReadAheadRoom {
  readonly #clock: Clock;
  readonly #capacityBytes: number;
  /** Those with counted bytes. */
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

  /** How many bytes `user` may have asked for ahead. The streams of one consumer get equal parts, and leave room for announced reads. */
  getShare(user: RoomUser, streamsInTurn: number): number {
    const leftBytes = this.#getLeftBytes(user);
    if (streamsInTurn === 1) return Math.floor(OWN_PART * leftBytes);
    const commonBytes = OWN_PART * this.#capacityBytes;
    return Math.floor(Math.max(Math.min(commonBytes / streamsInTurn, leftBytes - (this.#capacityBytes - commonBytes)), 0));
  }

  /** `bytes` for an announced read, or 0 if there is no room for them. */
  getAnnouncedShare(user: RoomUser, bytes: number): number {
    return this.#getLeftBytes(user) - bytes >= UNANNOUNCED_PART * this.#capacityBytes ? bytes : 0;
  }

  #getLeftBytes({ countedBytes }: RoomUser): number {
    return Math.max(this.#capacityBytes - this.#usedBytes + countedBytes, 0);
  }

  /** `user` has `bytes` ahead now. */
  noteUse(user: RoomUser, bytes: number): void {
    this.#usedBytes += bytes - user.countedBytes;
    user.countedBytes = bytes;
    if (bytes > 0) this.#users.add(user);
    else this.#users.delete(user);
  }

  /** The consumer is still there. */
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
