/**
 * Stores in the bucket how far a failed broker's WAL was recovered. A replica that turns up later is compared with that position. If
 * recovery ended at log sequence number (LSN) 500 and the replica reaches LSN 520, the replica has records that recovery did not see.
 *
 *   wal-ends/<WAL id>/<LSN>.<checksum of the commit before>.<WAL epoch>.<known|assumed>   an empty object
 *
 * "assumed" means that recovery could not read a replica that may be longer. Each attempt at recovery leaves its own object. These objects
 * are never deleted, because a lost volume may return at any time.
 */
import { listWholeFolder, type ObjectStore } from "../../../objectstore/object-store.ts";
import type { Lsn, WalPosition } from "../../types.ts";

export interface WalEnd {
  readonly position: WalPosition;
  readonly isKnown: boolean;
}

const PREFIX = "wal-ends/";

/**
 * Writes a marker object with the position up to which a failed broker's WAL was recovered. A replica of the WAL that is found later is
 * compared with it, to detect records that the recovery missed. `store` must be scoped to the cluster's key prefix.
 */
export function noteWalEnd(store: ObjectStore, walId: string, { position, isKnown }: WalEnd): Promise<void> {
  const name = [position.lsn, position.predecessorChecksum, position.walEpoch, isKnown ? "known" : "assumed"].join(".");
  return store.put(`${PREFIX}${walId}/${name}`, new Uint8Array(0));
}

/**
 * Lists the positions up to which a failed broker's WAL was recovered, one for each attempt at recovery, lowest first. A position has
 * `isKnown` false if the attempt could not read a replica of the WAL that may hold more records. Among equal LSNs, those positions come
 * first. Rejects if the bucket cannot be listed.
 */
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
