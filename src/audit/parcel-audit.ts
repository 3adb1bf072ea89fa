/**
 * Audits the objects below `parcels/`, which are temporary objects that relay records between zones. Nothing durable refers to one, so none
 * can be missing or corrupt. Those of a running broker are temporary. Those of a broker that has stopped or restarted are orphans. They lie
 * in the cluster's bucket, and in the zone buckets that the metadata log names.
 */
import { keepTrouble, nonRetryable } from "../base/trouble.ts";
import { allows } from "../metadata/cluster-format.ts";
import type { ClusterImage } from "../metadata/image.ts";
import { PARCEL_PREFIX, parseParcelKey } from "../metadata/log/keys.ts";
import { hasEnded, isAwaitingSweep } from "../metadata/maps/ended-epochs.ts";
import { PARCEL_BUCKETS, readParcelBuckets } from "../metadata/maps/parcel-buckets.ts";
import { listPages, listWholeFolder, type ObjectInfo } from "../objectstore/object-store.ts";
import { withFolder } from "../objectstore/scoped-store.ts";
import type { AuditedCluster } from "./audited-cluster.ts";
import { countObject, type ObjectCount, type ReportFinding, SHARED_BUCKET_ADVICE } from "./findings.ts";
import { refuseOtherCluster } from "./object-report.ts";
import type { WalAuditOptions } from "./wal-audit.ts";

export interface ParcelReport {
  readonly key: string;
  readonly sizeBytes: number;
  /** When the object was written, by the store's clock. */
  readonly writtenMs: number;
  readonly kind: "parcel";
  readonly brokerEpoch: number;
  /** The node id of the broker that wrote the object, or null if that broker no longer runs. */
  readonly nodeId: number | null;
  readonly use: "temporary" | "orphaned";
  /**
   * Always empty, because a relay object (parcel) cannot be checked for damage. Brokers send its checksums to each other, but do not store
   * them.
   */
  readonly damage: readonly string[];
}

/**
 * The number and size of the relay objects (parcels) that belong to running brokers. Orphaned ones are reported separately, and are not
 * counted.
 */
export interface ParcelSummary extends ObjectCount {
  /** The error message for each zone bucket that could not be listed. */
  readonly unlisted: string[];
}

type OpenSideStore = WalAuditOptions["openSideStore"];

/**
 * Lists the temporary objects that relay records between zones (parcels). It reports each orphaned one, and counts those of running
 * brokers. Returns undefined if it has counted none and could list every bucket. Rejects with a `Trouble` error if the cluster's own bucket
 * cannot be read.
 */
export async function auditParcels(
  cluster: AuditedCluster,
  report: ReportFinding,
  openSideStore: OpenSideStore,
): Promise<ParcelSummary | undefined> {
  const { store, log } = cluster;
  const before = log.image;
  if (!allows(before, "zones")) return undefined;
  const summary: ParcelSummary = { objects: 0, bytes: 0, unlisted: [] };
  const listed: { objects: readonly ObjectInfo[]; where: string; isSwept: (epoch: number) => boolean }[] = [];
  for await (const objects of listPages(store, PARCEL_PREFIX)) {
    listed.push({ objects, where: "", isSwept: (epoch) => isAwaitingSweep(epoch, before) });
  }
  for (const place of new Set(readParcelBuckets(before).values())) {
    const isSwept = (epoch: number): boolean => PARCEL_BUCKETS.get(before, epoch) === place;
    try {
      await withFolder(await openSideStore(place), cluster.clusterId, async (bucket) => {
        for await (const objects of listWholeFolder(bucket, PARCEL_PREFIX))
          listed.push({ objects, where: `in ${bucket.description}, `, isSwept });
      });
    } catch (error) {
      summary.unlisted.push(keepTrouble(error).message);
    }
  }
  // Read the metadata log again. A broker may have registered during the listing, and written one of the listed objects.
  if (listed.length > 0) await log.readToEnd();
  for (const { objects, where, isSwept } of listed) {
    for (const { key, sizeBytes } of objects) {
      const isUnknown = where !== "" && (parseParcelKey(key)?.brokerEpoch ?? 0) > log.image.slot;
      const detail = isUnknown
        ? `this metadata log does not know its writer; ${SHARED_BUCKET_ADVICE}`
        : explainOrphan(key, before, log.image, isSwept);
      if (detail === undefined) countObject(summary, sizeBytes);
      else report({ finding: "orphaned", key, sizeBytes, detail: where + detail, unreadable: [] });
    }
  }
  return summary.objects + summary.unlisted.length === 0 ? undefined : summary;
}

/**
 * Explains why a relay object (parcel) is an orphan, or returns undefined if it is not one. An object does not count as an orphan if its
 * writer stopped during the listing, because the writer may have deleted it since.
 */
function explainOrphan(key: string, before: ClusterImage, after: ClusterImage, isSwept: (epoch: number) => boolean): string | undefined {
  const epoch = parseParcelKey(key)?.brokerEpoch;
  if (epoch === undefined || epoch > after.slot) return "no broker of this cluster wrote it; it can be deleted";
  if (!hasEnded(epoch, before)) return undefined;
  const end = isSwept(epoch) ? "a running broker deletes it within about an hour" : "it can be deleted";
  return `it is a relay object (parcel) of a broker that has stopped; ${end}`;
}

/**
 * Converts a URL or path of a relay object (parcel) to its key in the cluster's folder. Returns undefined if the text names no such object.
 * Throws a `Trouble` error if the object belongs to another cluster.
 */
export function tryParseParcelPath(text: string, clusterId: string): string | undefined {
  const [, folder = "", key] = /^(?:(?:.*\/)?([^/]+)\/)?(parcels\/\d+\/\d+)$/.exec(text.trim()) ?? [];
  if (key === undefined || parseParcelKey(key) === undefined) return undefined;
  refuseOtherCluster(folder, clusterId);
  return key;
}

/**
 * Describes the relay object (parcel) with the key `key`. Rejects with a `Trouble` error, whose code is "object-missing" if the object does
 * not exist.
 */
export async function reportParcel(key: string, cluster: AuditedCluster, openSideStore: OpenSideStore): Promise<ParcelReport> {
  const { image } = cluster.log;
  const { brokerEpoch } = parseParcelKey(key)!;
  const place = PARCEL_BUCKETS.get(image, brokerEpoch);
  let info = await cluster.store.head(key);
  if (place !== undefined) info ??= await withFolder(await openSideStore(place), cluster.clusterId, (bucket) => bucket.head(key));
  if (info === undefined) {
    const message = `${key} is not in the bucket. Brokers delete their relay objects (parcels) after a minute`;
    throw nonRetryable("object-missing", message);
  }
  const writer = hasEnded(brokerEpoch, image) ? undefined : image.brokers().find((broker) => broker.brokerEpoch === brokerEpoch);
  const { sizeBytes, lastModifiedMs: writtenMs } = info;
  const use = writer === undefined ? "orphaned" : "temporary";
  return { key, sizeBytes, writtenMs, kind: "parcel", brokerEpoch, nodeId: writer?.nodeId ?? null, use, damage: [] };
}
