/**
 * Stores in the bucket where the recovery of a failed broker has ended its WAL. A WAL replica that returns later learns from it whether it
 * has more records.
 *
 *   wal-ends/<WAL id>/<LSN>.<checksum of the commit before>.<WAL epoch>.<known|assumed>   an empty object
 *
 * "assumed": a side that may be longer was not read. Each attempt leaves its own object. None is deleted, because a volume may return
 * after any time.
 */
import { listWholeFolder, type ObjectStore } from "../../../objectstore/object-store.ts";
import type { Lsn, WalPosition } from "../../types.ts";

export interface WalEnd {
  readonly position: WalPosition;
  readonly isKnown: boolean;
}

const PREFIX = "wal-ends/";

/** `store`: the cluster's folder. Rejects with a Trouble. */
export function noteWalEnd(store: ObjectStore, walId: string, { position, isKnown }: WalEnd): Promise<void> {
  const name = [position.lsn, position.predecessorChecksum, position.walEpoch, isKnown ? "known" : "assumed"].join(".");
  return store.put(`${PREFIX}${walId}/${name}`, new Uint8Array(0));
}

/** The lowest first, and of two at one LSN the assumed one. Rejects with a Trouble. */
export async function listWalEnds(store: ObjectStore, walId: string): Promise<readonly WalEnd[]> {
  const ends: WalEnd[] = [];
  for await (const objects of listWholeFolder(store, `${PREFIX}${walId}/`)) {
    for (const { key } of objects) {
      const [, lsn, checksum, walEpoch, kind] = /\/(\d+)\.(\d+)\.(\d+)\.(known|assumed)$/.exec(key) ?? [];
      const position = { lsn: Number(lsn) as Lsn, predecessorChecksum: Number(checksum), walEpoch: Number(walEpoch) };
      if (kind !== undefined) ends.push({ position, isKnown: kind === "known" });
    }
  }
  return ends.sort((left, right) => left.position.lsn - right.position.lsn || Number(left.isKnown) - Number(right.isKnown));
}
