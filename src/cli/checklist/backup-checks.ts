/** The rows of `weir cluster checklist` about the backup. Brokers do not know where the backup is, so the user passes its URL. */
import { showElapsed } from "../../base/text/elapsed.ts";
import type { StorePlace } from "../../objectstore/kinds/store-kind.ts";
import { type Check, failed, ok, unknown, warning } from "../doctor/doctor-rows.ts";
import { type BackupFacts, type ClusterFacts, findClusterStore, type NewestPoint, type Read, Unread } from "./facts.ts";
import { unread } from "./rows.ts";

/** The maximum age of the newest backup point. The alert WeirBackupOld uses the same value. */
export const OLDEST_POINT_MS = 2 * 3_600_000;
const [PLACE, AGE] = ["backup place", "backup age"];
const OTHER_BUCKET = "keep the backup in a bucket of its own";
const CREATE = "run `weir backup create` on a schedule (docs/production.md#7-back-up)";
const REPAIR = "stop whatever deletes or changes its objects, and run `weir backup create --repair`";

/** Returns the rows about the backup's location and age. `backup` is undefined if `--backup` was not given. */
export function checkBackup(facts: ClusterFacts, backup: BackupFacts | undefined): readonly Check[] {
  if (backup === undefined) return [PLACE, AGE].map((check) => unknown(check, "no backup was named", "add --backup URL"));
  const store = findClusterStore(facts);
  return [checkPlace(backup, store), checkAge(backup, facts.clusterId, store)];
}

/** Returns the bucket part of an object store's URI. For example, "s3://vault/weir" is in the bucket "s3://vault". */
const nameBucket = ({ uri }: StorePlace): string => uri.split("/", 3).join("/");

/**
 * Checks that the backup is in another bucket than the cluster. One bucket can have several host names, and an access point gives it
 * another name. So equal names prove that the buckets are the same, but different names prove nothing.
 */
function checkPlace({ place, hasCluster }: BackupFacts, store: Read<StorePlace>): Check {
  if (place.keptIn !== "region") return failed(PLACE, `${place.name} is not a bucket`, OTHER_BUCKET);
  if (store instanceof Unread) return unread(PLACE, store);
  const isNamedAlike = nameBucket(place) === nameBucket(store);
  if (isNamedAlike && place.server === store.server) return failed(PLACE, `${place.name} is in the cluster's bucket`, OTHER_BUCKET);
  if (hasCluster === false) return ok(PLACE, `${place.name} is not in the cluster's bucket`);
  if (hasCluster === true) return failed(PLACE, `${place.name} is in the cluster's bucket, or in a copy of it`, OTHER_BUCKET);
  const detail = `the cluster's objects cannot be looked for in the bucket of ${place.name}: ${hasCluster.reason}`;
  const remedy = `allow ${place.permissions.list} on that whole bucket, or make sure that it is not the cluster's`;
  return isNamedAlike ? unknown(PLACE, detail, remedy) : warning(PLACE, detail, remedy);
}

function checkAge({ place, newest }: BackupFacts, clusterId: Read<string>, store: Read<StorePlace>): Check {
  if (newest instanceof Unread) return unread(AGE, newest);
  if (newest === null) return failed(AGE, `${place.name} has no point`, CREATE);
  if (clusterId instanceof Unread) return unread(AGE, clusterId);
  const { number, ageMs, bucketNames } = newest;
  const ownUrl = "give this cluster a backup URL of its own";
  if (newest.clusterId !== clusterId) return failed(AGE, `${place.name} is the backup of cluster ${newest.clusterId}`, ownUrl);
  if (ageMs < -OLDEST_POINT_MS) return failed(AGE, `point ${number} is ${showElapsed(-ageMs)} ahead of the clock`, "run an NTP client");
  const detail = `point ${number} is ${showElapsed(Math.max(0, ageMs))} old`;
  if (ageMs > OLDEST_POINT_MS) return failed(AGE, detail, CREATE);
  if (newest.hasDamagedSuccessor) return failed(AGE, "the manifest of the newest point is damaged", REPAIR);
  if (bucketNames === undefined) return checkObjects(newest, detail);
  // The cluster id alone does not prove that the backup is of this cluster, because a copy of the cluster's bucket has the same id. So the
  // bucket that the backup was made from must be the cluster's `object.store` too. A store in a local directory is exempt, because its path
  // can differ between machines.
  if (store instanceof Unread) return unread(AGE, store);
  if (store.keptIn === "directory" || bucketNames.includes(store.name)) return checkObjects(newest, detail);
  return failed(AGE, `point ${number} is of ${bucketNames[0]}, and object.store is ${store.name}`, ownUrl);
}

function checkObjects({ number, objects, sample }: NewestPoint, age: string): Check {
  if (sample instanceof Unread) return unknown(AGE, `${age}, and its objects were not checked: ${sample.reason}`, null);
  if (sample.fault !== undefined) return failed(AGE, `point ${number} cannot be restored: ${sample.fault}`, REPAIR);
  if (sample.objects >= objects) return ok(AGE, `${age}, and no object of it is missing`);
  return ok(AGE, `${age}, and a sample of ${sample.objects} of its ${objects} objects is there`);
}
