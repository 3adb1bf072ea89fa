/**
 * Proves, without the metadata log, that no failover had fenced (*sealed*) a WAL replica in a bucket when the check began. So a broker
 * keeps serving while only the cluster's main bucket is unavailable. `docs/decisions/0017-sides-and-takeovers-between-machines.md` has the
 * proof.
 *
 * For example, the broker has sent the objects 10 and 11, and its next key is 12. A failover creates its fence, an empty object, at the
 * first missing key. The check succeeds if all of these hold:
 * 1. The PUTs of 10 and 11 succeed. So neither key has a fence.
 * 2. Key 12 has no fence. No later key could have one when the check began, because key 12 was missing then.
 * 3. The key for HIGHEST_LSN has no fence. A fence there means that a failover has begun, but has not caught up with this broker's PUTs
 * yet.
 * 4. After that, the replica's header object is still there. So the bucket has not lost a fence together with the other objects.
 */
import { Trouble } from "../../../base/trouble.ts";
import type { ObjectStore } from "../../../objectstore/object-store.ts";
import { commitsKey, HIGHEST_LSN, isFence, sideHeaderKey } from "./bucket-keys.ts";
import type { BucketSidePlace } from "./bucket-reader.ts";
import { sealedTrouble } from "./wal-side.ts";

export interface SealCheck extends BucketSidePlace {
  /** The name of the WAL replica in error messages. */
  readonly description: string;
  /** The WAL position (LSN) at which the replica's next object in the bucket will begin. */
  readonly nextLsn: number;
  /**
   * The pending PUTs of the replica's earlier objects. A failover fences the replica by creating an empty object at one of its keys. A PUT
   * that finds such an object rejects with the code SIDE_SEALED.
   */
  readonly openPuts: readonly Promise<unknown>[];
}

const CALL = { deadlineMs: 5_000, isSingleAttempt: true };

/**
 * Checks that no failover has fenced a WAL replica in a bucket. Rejects with the code SIDE_SEALED if a failover has begun, and with a
 * retryable error if the check is inconclusive.
 */
export async function checkUnsealed({ store, walId, sideNumber, description, nextLsn, openPuts }: SealCheck): Promise<void> {
  const refuseFence = async (lsn: number): Promise<void> => {
    const key = commitsKey(walId, sideNumber, lsn);
    if (await hasFence(store, key)) throw sealedTrouble(description, key);
  };
  await Promise.all([...openPuts, refuseFence(nextLsn), refuseFence(HIGHEST_LSN)]);
  if ((await store.head(sideHeaderKey(walId, sideNumber), CALL)) !== undefined) return;
  throw new Trouble({ code: "wal-side-lost", message: `${description} has lost its header`, retryable: true });
}

async function hasFence(store: ObjectStore, key: string): Promise<boolean> {
  const object = await store.head(key, CALL);
  return object !== undefined && isFence({ key, sizeBytes: object.sizeBytes });
}
