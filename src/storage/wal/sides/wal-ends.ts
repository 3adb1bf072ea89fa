/**
 * Records in the bucket at which position a recovery has ended a failed broker's WAL. A replica that turns up later is compared with that
 * end. If recovery ended at LSN 500 and the replica reaches LSN 520, the replica has records that recovery did not see.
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

/** Records in the bucket where a recovery has ended the WAL. `store` is the cluster's folder. Rejects with a Trouble if the PUT fails. */
export function noteWalEnd(store: ObjectStore, walId: string, { position, isKnown }: WalEnd): Promise<void> {
  const name = [position.lsn, position.predecessorChecksum, position.walEpoch, isKnown ? "known" : "assumed"].join(".");
  return store.put(`${PREFIX}${walId}/${name}`, new Uint8Array(0));
}

/**
 * Lists the positions that past recoveries took as the end of this WAL, lowest first. An end is only "assumed" if the recovery could not
 * read a replica that may be longer. At the same LSN, such an end is listed first. Rejects with a Trouble if the bucket cannot be listed.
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
