/**
 * Finds leftover cluster folders under a bucket prefix whose `weir.cluster` is missing. That object stores the cluster id. An S3 lifecycle
 * rule can remove it and leave the rest, because it is the oldest object and so expires first.
 */
import { mayBeLate, mistake } from "../../base/trouble.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { BACKUP_KEY, RESTORE_KEY } from "./keys.ts";

const OF_A_CLUSTER = /^([\w-]{21}[AQgw])\/(?:meta\/(?:log|floor|snapshot)\/\d{16}|data\/\d+-)/;
/**
 * The search for a cluster's leftover objects sends at most this many LIST requests, because the prefix may also hold any number of
 * unrelated objects.
 */
const MAX_PAGES = 50;

/**
 * Returns the ids of the clusters that have left objects under the object store's prefix. An empty prefix costs one LIST request, and large
 * folders are not listed in full. Rejects if the prefix holds a backup or an unfinished restore, or if the object store fails.
 */
export async function listClusterRemains(store: ObjectStore): Promise<readonly string[]> {
  const ids = new Set<string>();
  let after: string | undefined;
  for (let pages = 0; pages < MAX_PAGES; pages++) {
    const { objects, next } = await store.list("", after);
    for (const { key } of objects) {
      refuseOtherUse(store, key);
      const id = OF_A_CLUSTER.exec(key)?.[1];
      if (id !== undefined) ids.add(id);
    }
    if (next === undefined) break;
    after = skipFolder(next, ids);
  }
  return [...ids];
}

/**
 * Returns the key after which the search for clusters in the bucket continues its listing. Normally that skips the rest of the top-level
 * folder of `key`. A folder that is named like a cluster id is listed further, until its keys show whether it holds a cluster.
 */
function skipFolder(key: string, ids: ReadonlySet<string>): string {
  const folder = key.slice(0, Math.max(0, key.indexOf("/")));
  const mayBeCluster = !ids.has(folder) && OF_A_CLUSTER.test(`${folder}/data/1-`) && key < `${folder}/meta/t`;
  const end = `${folder}/~`;
  return folder === "" || mayBeCluster || end < key ? key : end;
}

function refuseOtherUse({ description }: ObjectStore, key: string): void {
  if (key === RESTORE_KEY)
    throw mayBeLate(
      mistake("restore-unfinished", `${description} has an unfinished restore`, "wait for `weir restore --from`, or repeat it"),
    );
  if (key === BACKUP_KEY)
    throw mistake("store-is-backup", `${description} is a backup`, "restore it to an empty object.store with `weir restore --from`");
}
