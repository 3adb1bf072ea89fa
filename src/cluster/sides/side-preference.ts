/** The interface that says where `wal=` wants the WAL's remote replica: `peer-preference.ts`, `bucket-preference.ts`, or both in `auto-preference.ts`. */
import type { Trouble } from "../../base/trouble.ts";
import type { SidePlace } from "../../storage/wal/sides/wal-side.ts";

export interface BetterPlace {
  readonly place: SidePlace;
  readonly reason: string;
  /** True if producers wait anyway, so the move may delay their acknowledgements. */
  readonly mayPause: boolean;
}

/** Why a place that works should be left for one with a lower `rank`, or without a drawback. */
export interface Drawback {
  /** The severity, from 1 upwards. */
  readonly rank: number;
  readonly reason: string;
  /** The time of a write, if the drawback is a slow volume. */
  readonly slowWriteMs?: number;
}

export interface SidePreference {
  /** Returns false for the fallback, which is the cluster's bucket. */
  isPreferred(place: SidePlace): boolean;
  /**
   * Returns a preferred place that can take a new replica now, or the reason why there is none. The place has a drawback only if all have
   * one. `isUrgent` means that acknowledgements are waiting for it.
   */
  choose(isUrgent?: boolean): SidePlace | string;
  /** Why the side at a preferred place should be left, although none of its writes may have failed. */
  findFault(place: SidePlace, sinceAnswerMs: number): string | undefined;
  findDrawback?(place: SidePlace): Drawback | undefined;
  /** The listed side at a preferred place has failed or stalled. */
  noteLost(place: SidePlace): void;
  /** A change to a preferred place has not succeeded. */
  noteDeclined(place: SidePlace, trouble?: Trouble): void;
  /** Returns a message with the sizes if all peers have rejected the WAL as too large. */
  findMisfit?(): string | undefined;
  /**
   * Called at each poll while the replica works. If `mayMove` is true, it may return a better place and the reason for it. The caller then
   * tries that move.
   */
  takeBetter?(place: SidePlace, mayMove: boolean): BetterPlace | undefined;
  /** Why the side is at this preferred place and at no other. */
  explain?(place: SidePlace): string;
  /** True if the replica has long been unable to move to a better place. */
  readonly isStuck?: boolean;
  close(): void;
}
