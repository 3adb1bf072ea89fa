/**
 * Stores how far the former remote replicas (sides) of a WAL have been deleted from their buckets (`controller/gc/wal-sweep.ts`). Each
 * replica is deleted in two passes. The progress is in the metadata log, because the broker that made the first pass may be gone before the
 * second.
 *
 * Between the two passes, the stored text is `BELOW_SIDE;FIRST_AT_MS`, from the fields of `SweepNote`. After the second pass, it is
 * `BELOW_SIDE`.
 */

import { type ConfigSource, MetadataMap } from "../maps/metadata-map.ts";
import { OwnResourceType } from "../own-resources.ts";
import type { RemoteWal } from "./takeover-state.ts";

export interface SweepNote {
  /** A WAL's successive remote replicas are numbered 1, 2, 3 and so on. Those below this number have been deleted from the bucket. */
  readonly belowSide: number;
  /**
   * The objects of an obsolete WAL replica are deleted twice, because a late PUT can create one again. This is the wall-clock time of the
   * first deletion. It is undefined once the second deletion is done.
   */
  readonly firstAtMs: number | undefined;
}

/**
 * A WAL's remote replicas are numbered 1, 2, 3 and so on. Cleanup deletes those whose number is below a given bound. This is the bound that
 * deletes them all, for a WAL that is no longer in use.
 */
export const ALL_SIDES = Number.MAX_SAFE_INTEGER;

const NOTHING_TO_SWEEP: SweepNote = { belowSide: 1, firstAtMs: undefined };

/**
 * A WAL's successive remote replicas (sides) are numbered 1, 2, 3 and so on. Returns the number below which they may be deleted. If the
 * metadata log names replica 3, then 1 and 2 are obsolete. Replica 4 must stay, because the broker may be filling it right now. If the WAL
 * is no longer used (retired), all its replicas are obsolete.
 */
export function getDeadSideLimit({ side, retiredSlot }: RemoteWal): number {
  return retiredSlot === undefined ? side.number : ALL_SIDES;
}

/** Maps a WAL id to the progress of deleting that WAL's obsolete replicas. */
export const SWEEP_NOTES = new MetadataMap<string, SweepNote>({
  type: OwnResourceType.WAL_SWEEP,
  resource: String,
  name: () => "swept",
  codec: {
    format: ({ belowSide, firstAtMs }) => (firstAtMs === undefined ? `${belowSide}` : `${belowSide};${firstAtMs}`),
    parse(text) {
      const [belowSide = 1, firstAtMs] = text.split(";").map(Number);
      return { belowSide, firstAtMs };
    },
  },
});

export function readSweepNote(source: ConfigSource, walId: string): SweepNote {
  return SWEEP_NOTES.get(source, walId) ?? NOTHING_TO_SWEEP;
}
