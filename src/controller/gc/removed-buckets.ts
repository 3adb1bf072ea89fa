/**
 * Decides what garbage collection does with a bucket that is no longer in this broker's settings and cannot be listed. When an operator
 * takes a dead bucket out of the settings, the attempts to delete leftover objects there must stop. But the bucket may instead be in
 * another broker's `wal` setting, and be only temporarily unavailable.
 *
 * Each key prefix is normally searched for leftovers twice. The first search skips such a bucket. The second one keeps retrying for 24
 * sweep intervals (`sweep.interval.ms`), a day by default, and then gives up. It gives up at once if the error is permanent, such as denied
 * access. Nothing is deleted from a skipped bucket.
 */
import { keepTrouble } from "../../base/trouble.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { withFolder } from "../../objectstore/scoped-store.ts";
import { CLUSTER_STORE } from "../../storage/wal/sides/wal-side.ts";
import type { SweepDependencies } from "./sweep-times.ts";

export interface OtherBuckets {
  /** Opens a bucket other than the cluster's own, by the address that the metadata log or the settings have for it. */
  readonly openSideStore: (store: string) => Promise<ObjectStore>;
  /**
   * The buckets in this broker's settings, other than the cluster's main bucket. Garbage collection always searches them, because a broker
   * may have begun to write a WAL replica to one of them without recording that in the metadata log.
   */
  readonly sideStores?: readonly string[] | undefined;
}

export interface BucketChore {
  /** The key prefix under which garbage collection deletes objects that are no longer needed. */
  readonly folder: string;
  /**
   * Garbage collection searches the key prefix twice for objects to delete. This is the wall-clock time of the first search, or undefined
   * if that has not happened yet.
   */
  readonly firstAtMs: number | undefined;
}

const WAITED_INTERVALS = 24;

/**
 * Handles garbage collection for a bucket that was removed from this broker's settings and can no longer be listed. Each of `chores` is a
 * pending search of one key prefix for objects to delete. Returns the searches that are given up. The others must be retried later.
 *
 * Returns undefined if the bucket is still in the settings or can be listed. The caller then searches it as usual.
 */
export async function tryPassOver<Chore extends BucketChore>(
  place: string,
  chores: readonly Chore[],
  { log, openSideStore, sideStores = [], clock, logger, sweepIntervalMs }: SweepDependencies & OtherBuckets,
): Promise<readonly Chore[] | undefined> {
  if (place === CLUSTER_STORE || sideStores.includes(place)) return undefined;
  try {
    await withFolder(await openSideStore(place), log.image.clusterId, (store) => store.listFolder(chores[0]!.folder));
    return undefined;
  } catch (error) {
    const { code, message, retryable } = keepTrouble(error);
    if (code === "store-no-bucket") return chores;
    const dueMs = clock.earliestWallMs() - WAITED_INTERVALS * sweepIntervalMs;
    const passed = chores.filter(({ firstAtMs }) => firstAtMs === undefined || !retryable || firstAtMs <= dueMs);
    const folders = passed.filter(({ firstAtMs }) => firstAtMs !== undefined).map(({ folder }) => folder);
    const text = `a bucket that is no longer in this broker's settings cannot be listed, so its leftover objects are neither recovered nor deleted: ${message}`;
    if (folders.length > 0) logger.warn("objects.bucket-given-up", text, { code, folders: folders.join(",") });
    return passed;
  }
}
