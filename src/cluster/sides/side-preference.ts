/** The interface that says where `wal=` wants the WAL's remote replica: `peer-preference.ts`, `bucket-preference.ts`, or both in `auto-preference.ts`. */
import type { Trouble } from "../../base/trouble.ts";
import type { SidePlace } from "../../storage/wal/sides/wal-side.ts";

export interface BetterPlace {
  readonly place: SidePlace;
  readonly reason: string;
  /** Producers wait anyway, so the move may hold their acknowledgements up. */
  readonly mayPause: boolean;
}

/** Why a place that works should be left for one with a lower `rank`, or without a drawback. */
export interface Drawback {
  /** From 1. */
  readonly rank: number;
  readonly reason: string;
  /** The time of a write, if the drawback is a slow volume. */
  readonly slowWriteMs?: number;
}

export interface SidePreference {
  /** False for the place that only stands in, which is the cluster's bucket. */
  isPreferred(place: SidePlace): boolean;
  /**
   * A preferred place that can take a new side now, or the reason why there is none. It has a drawback only if all have one.
   * `isUrgent`: acknowledgements wait for it.
   */
  choose(isUrgent?: boolean): SidePlace | string;
  /** Why the side at a preferred place should be left, although none of its writes may have failed. */
  findFault(place: SidePlace, sinceAnswerMs: number): string | undefined;
  findDrawback?(place: SidePlace): Drawback | undefined;
  /** The listed side at a preferred place has failed or stalled. */
  noteLost(place: SidePlace): void;
  /** A change to a preferred place has not succeeded. */
  noteDeclined(place: SidePlace, trouble?: Trouble): void;
  /** Says so, with the sizes, if all peers have rejected the WAL as too large. */
  findMisfit?(): string | undefined;
  /** Called at each look while the side works. With `mayMove`, a place to which it should move all the same, and why. The caller then tries that. */
  takeBetter?(place: SidePlace, mayMove: boolean): BetterPlace | undefined;
  /** Why the side is at this preferred place and at no other. */
  explain?(place: SidePlace): string;
  /** The side has been unable to move to a better place for long. */
  readonly isStuck?: boolean;
  close(): void;
}
