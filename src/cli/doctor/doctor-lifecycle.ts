/**
 * `weir doctor`: checks a bucket's lifecycle rules and versioning. A rule that expires or archives objects below Weir's prefix removes
 * records. It also removes the fence objects below `wal/`, which keep a fenced broker from acknowledging writes. Versioning keeps every WAL
 * object and relay object that a broker has deleted.
 *
 * A broker never reads these settings, so it needs no permission for that. If `weir doctor` lacks the permission too, the verdict is
 * "unknown", which does not fail the command.
 */
import { messageOf } from "../../base/trouble.ts";
import type { Config, ZoneBucket } from "../../config/config.ts";
import { parseObjectStore } from "../../config/storage-urls.ts";
import type { BucketRules, LifecycleRule, RuleReader } from "../../objectstore/kinds/store-kind.ts";
import { type Check, failed, ok, unknown, warning } from "./doctor-rows.ts";

type OpenRules = (rules: BucketRules) => Promise<RuleReader>;

const folderOf = (prefix: string): string => (prefix === "" ? "" : `${prefix}/`);

/** Fails if an enabled lifecycle rule of the bucket expires or archives objects below `prefix`. An empty prefix means the whole bucket. */
export function judgeLifecycle(rules: readonly LifecycleRule[], prefix: string, holdsWal = false): Check {
  const ours = folderOf(prefix);
  const harmful = rules.filter((rule) => rule.isEnabled && rule.harms && (ours.startsWith(rule.prefix) || rule.prefix.startsWith(ours)));
  if (harmful.length === 0) return ok("lifecycle rules", `none of ${rules.length} expires or archives objects below "${ours}"`);
  const names = harmful.map(({ id }) => id).join(", ");
  const wal = holdsWal ? "; the folders wal/ there hold acknowledged records, and fence objects that must never be deleted" : "";
  return failed(
    "lifecycle rules",
    `${names} expires or archives objects below "${ours}"${wal}`,
    "exclude this prefix from the rules; Weir deletes its own objects",
  );
}

/**
 * Warns if bucket versioning keeps deleted objects for more than a day. `what` names the short-lived objects in the bucket, such as "WAL
 * objects". `rules` are the lifecycle rules, or undefined if they cannot be read.
 */
export function judgeVersioning(isVersioned: boolean, rules: readonly LifecycleRule[] | undefined, prefix: string, what: string): Check {
  if (!isVersioned) return ok("versioning", `deleted ${what} are not kept`);
  const ours = folderOf(prefix);
  const covering = (rules ?? []).filter((rule) => rule.isEnabled && ours.startsWith(rule.prefix));
  const days = Math.min(...covering.flatMap(({ keepsVersionsDays }) => keepsVersionsDays ?? []));
  if (days <= 1) return ok("versioning", `a lifecycle rule removes deleted ${what} after a day`);
  const unbounded = rules === undefined ? "unless a lifecycle rule removes them" : "for ever";
  return warning(
    "versioning",
    `the bucket keeps deleted ${what} ${Number.isFinite(days) ? `for ${days} days` : unbounded}, so every produced byte is stored once more`,
    `suspend versioning, or add a lifecycle rule for "${ours}" that removes noncurrent versions after 1 day and expired delete markers`,
  );
}

/**
 * Checks the lifecycle rules and the versioning of the cluster's bucket, and of the WAL's own bucket if it has one. With any kind of remote
 * WAL replica, the cluster's bucket may hold WAL objects too. They are written there while the usual replica is unavailable.
 */
export async function checkBucketRules(
  { objectStore, walRemote }: Pick<Config, "objectStore" | "walRemote">,
  open: OpenRules,
  isRelaying = false,
): Promise<readonly Check[]> {
  const ofCluster = await checkBucket(objectStore.rules, walRemote !== undefined, isRelaying, open);
  const side = walRemote?.kind === "bucket" && walRemote.store !== "" ? parseObjectStore(walRemote.store, "wal") : undefined;
  const ofSide = await checkBucket(side?.rules, true, false, open);
  return [...ofCluster, ...ofSide.map((row) => ({ ...row, check: `WAL bucket ${row.check}` }))];
}

/**
 * Checks the lifecycle rules and the versioning of each bucket in `zone.buckets`. Each is checked as a bucket with WAL objects, whatever
 * this broker's `wal` setting is, because another broker may keep its WAL replica there.
 */
export async function checkZoneBucketRules({ zoneBuckets }: Pick<Config, "zoneBuckets">, open: OpenRules): Promise<readonly Check[]> {
  const check = async ({ zone, store }: ZoneBucket): Promise<Check[]> => {
    const rows = await checkBucket(parseObjectStore(store, "zone.buckets").rules, true, true, open);
    return rows.map((row) => ({ ...row, check: `zone bucket ${zone} ${row.check}` }));
  };
  return (await Promise.all(zoneBuckets.map(check))).flat();
}

async function checkBucket(bucket: BucketRules | undefined, holdsWal: boolean, holdsParcels: boolean, open: OpenRules): Promise<Check[]> {
  if (bucket === undefined) return [];
  const reader = await open(bucket);
  const rows: Check[] = [];
  let rules: readonly LifecycleRule[] | undefined;
  try {
    rules = await reader.readLifecycleRules();
    rows.push(judgeLifecycle(rules, bucket.prefix, holdsWal));
  } catch (error) {
    rows.push(
      unknown(
        "lifecycle rules",
        `cannot read them: ${messageOf(error)}`,
        `allow ${bucket.lifecyclePermission} so that they can be checked`,
      ),
    );
  }
  if (!(holdsWal || holdsParcels) || bucket.versioningPermission === undefined) return rows;
  const what = [...(holdsWal ? ["WAL objects"] : []), ...(holdsParcels ? ["parcels"] : [])].join(" and ");
  try {
    rows.push(judgeVersioning(await reader.readIsVersioned(), rules, bucket.prefix, what));
  } catch (error) {
    rows.push(
      unknown("versioning", `cannot read its state: ${messageOf(error)}`, `allow ${bucket.versioningPermission} so that it can be checked`),
    );
  }
  return rows;
}
