/**
 * Decides when the deletion of leftover objects (a sweep) skips a bucket that the metadata log names. An operator takes a dead bucket out
 * of the settings, and the sweeps must end then. Such a bucket may also be that of another broker's `wal`, and only be unavailable. So the
 * first sweep skips it, and the second one waits for it for 24 sweep intervals, unless it denies access. Nothing in it is deleted.
 */
import { keepTrouble } from "../../base/trouble.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { withFolder } from "../../objectstore/scoped-store.ts";
import { CLUSTER_STORE } from "../../storage/wal/sides/wal-side.ts";
import type { SweepDependencies } from "./sweep-times.ts";

export interface OtherBuckets {
  /** As in `World`. */
  readonly openSideStore: (store: string) => Promise<ObjectStore>;
  /** The buckets that this broker's settings name. A side that was begun in one of them may never have been listed. */
  readonly sideStores?: readonly string[] | undefined;
}

export interface BucketChore {
  /** What it would delete from. */
  readonly folder: string;
  /** The wall time of the first sweep. Undefined: this is the first one. */
  readonly firstAtMs: number | undefined;
}

const WAITED_INTERVALS = 24;

/** Undefined: the bucket must be swept, because the settings name it or it can be listed. Otherwise the chores that do without it. */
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
