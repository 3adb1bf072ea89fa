/** Finds the folders of clusters below a prefix that has no `weir.cluster`. An expiry rule deletes that object first, because it is the oldest. */
import { mayBeLate, mistake } from "../../base/trouble.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { BACKUP_KEY, RESTORE_KEY } from "./keys.ts";

const OF_A_CLUSTER = /^([\w-]{21}[AQgw])\/(?:meta\/(?:log|floor|snapshot)\/\d{16}|data\/\d+-)/;
/** A prefix may be shared with any number of other objects. */
const MAX_PAGES = 50;

/** The ids of those clusters. An empty prefix costs one listing, and no folder costs more than one. Rejects with Trouble "restore-unfinished", "store-is-backup", or the store's. */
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

/** A cluster's first key may be the last of a page, and may be one that proves nothing. */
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
