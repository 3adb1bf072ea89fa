/**
 * How far the obsolete replicas (sides) of a WAL have been deleted from their buckets (`controller/gc/wal-sweep.ts`). It is in the log
 * because a broker may live for less time than lies between two sweeps.
 *
 * A note is stored as `BELOW_SIDE` after both sweeps, and as `BELOW_SIDE;FIRST_AT_MS` between them.
 */

import { type ConfigSource, MetadataMap } from "../maps/metadata-map.ts";
import { OwnResourceType } from "../own-resources.ts";
import type { RemoteWal } from "./takeover-state.ts";

export interface SweepNote {
  /** The sides with a lower number were swept. */
  readonly belowSide: number;
  /** The wall time of the first sweep. Undefined: the second one has run too. */
  readonly firstAtMs: number | undefined;
}

/** As `belowSide`, for a retired WAL. */
export const ALL_SIDES = Number.MAX_SAFE_INTEGER;

const NOTHING_TO_SWEEP: SweepNote = { belowSide: 1, firstAtMs: undefined };

/** The sides with a lower number are never needed again. A higher number than the listed one may be a side that the owner is filling. */
export function getDeadSideLimit({ side, retiredSlot }: RemoteWal): number {
  return retiredSlot === undefined ? side.number : ALL_SIDES;
}

/** By WAL id. */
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
