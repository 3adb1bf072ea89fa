/**
 * The interface that chooses where the WAL's remote replica is stored, within what the setting `wal` allows. `peer-preference.ts` chooses a
 * broker, `bucket-preference.ts` chooses a bucket, and `auto-preference.ts` chooses between those two.
 */
import type { Trouble } from "../../base/trouble.ts";
import type { SidePlace } from "../../storage/wal/sides/wal-side.ts";

export interface BetterPlace {
  readonly place: SidePlace;
  readonly reason: string;
  /** True if the move of the WAL replica may pause produce acknowledgements, because the current replica already delays them. */
  readonly mayPause: boolean;
}

/**
 * The reason to move a working WAL replica elsewhere, such as a slow or cordoned broker. A place with a lower `rank`, or without a
 * drawback, is better.
 */
export interface Drawback {
  /** How severe the drawback is. The lowest value is 1. */
  readonly rank: number;
  readonly reason: string;
  /** The write latency of the volume, if the problem is that the broker at this place has a slow volume. */
  readonly slowWriteMs?: number;
}

export interface SidePreference {
  /**
   * Returns whether the setting `wal` asks for a replica in this place. It returns false for the cluster's bucket if that is only the
   * fallback.
   */
  isPreferred(place: SidePlace): boolean;
  /**
   * Returns a place that the setting `wal` allows and that can take a new replica now, or the reason why there is none. It returns a slow
   * or cordoned broker only if all candidates are. `isUrgent` means that produce acknowledgements are waiting for the replica.
   */
  choose(isUrgent?: boolean): SidePlace | string;
  /** Returns a reason why the WAL replica at `place` must be replaced, although none of its writes may have failed. */
  findFault(place: SidePlace, sinceAnswerMs: number): string | undefined;
  /** Returns how soon `findFault` and `takeBetter` must be called again, or Infinity if there is no hurry. */
  getCheckWithinMs?(place: SidePlace): number;
  findDrawback?(place: SidePlace): Drawback | undefined;
  /** Records that the WAL's current replica, which is at `place`, has failed or stalled. */
  noteLost(place: SidePlace): void;
  /** Records that an attempt to move the WAL's replica to `place` has failed. */
  noteDeclined(place: SidePlace, trouble?: Trouble): void;
  /** Returns a message with the sizes if every broker that could store the WAL's replica has rejected it as too large. */
  findMisfit?(): string | undefined;
  /**
   * Looks for a better place for the WAL's replica, which is healthy and now at `place`. It is called at each periodic check of the
   * replica. Returns the better place and the reason, and the caller must then try to move the replica there. Returns undefined if there is
   * no better place, or if `mayMove` is false.
   */
  takeBetter?(place: SidePlace, mayMove: boolean): BetterPlace | undefined;
  /** Returns why the WAL's replica is at `place` and not at another place that the setting `wal` allows. */
  explain?(place: SidePlace): string;
  /** True if the replica has long been unable to move to a better place. */
  readonly isStuck?: boolean;
  close(): void;
}
