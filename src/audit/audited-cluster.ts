/** Opens the cluster in a bucket read-only, for commands such as `weir audit`. It follows the metadata log and writes nothing. */
import type { Clock } from "../base/clock.ts";
import type { Crc32c } from "../base/crc32c.ts";
import type { BlockJobs } from "../base/jobs.ts";
import type { Random } from "../base/random.ts";
import { mistake } from "../base/trouble.ts";
import { findClusterId, remainsTrouble } from "../metadata/log/cluster-id.ts";
import { listClusterRemains } from "../metadata/log/cluster-remains.ts";
import { refuseGap } from "../metadata/log/gaps.ts";
import { MetadataLog } from "../metadata/log/metadata-log.ts";
import type { PageMember } from "../metadata/pages/page-members.ts";
import { readPage } from "../metadata/pages/page-reader.ts";
import type { SegmentObject } from "../metadata/range-run.ts";
import type { ObjectStore } from "../objectstore/object-store.ts";
import { ScopedStore } from "../objectstore/scoped-store.ts";
import type { Logger } from "../telemetry/telemetry.ts";

export interface AuditWorld {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly crc32c: Crc32c;
  readonly jobs: BlockJobs;
}

export interface AuditedCluster {
  readonly clusterId: string;
  /** The object store, with keys relative to this cluster's folder in the bucket. */
  readonly store: ObjectStore;
  readonly log: MetadataLog;
  /**
   * Reads a metadata page, which is an object in the bucket that lists old segment objects. It works like `PageReader.read`, but without a
   * cache.
   */
  readPage(page: SegmentObject): Promise<readonly PageMember[] | undefined>;
}

/**
 * Opens the cluster in `bucket` for reading. Rejects with a Trouble, also if the metadata log cannot be read to its end, because nothing
 * can then be said about the objects.
 */
export async function openAuditedCluster(bucket: ObjectStore, world: AuditWorld): Promise<AuditedCluster> {
  const found = await findClusterId({ ...world, store: bucket });
  if (!found.exists) {
    const remains = await listClusterRemains(bucket);
    if (remains.length > 0) throw remainsTrouble(bucket, remains);
    throw mistake("cluster-missing", `${bucket.description} holds no cluster`, "check object.store");
  }
  const { clusterId } = found;
  const store = new ScopedStore(bucket, clusterId);
  const log = await MetadataLog.open(clusterId, false, { ...world, store });
  await refuseGap(store, log);
  return { clusterId, store, log, readPage: ({ key, page }) => readPage(store, world.crc32c, key, page!.hash) };
}
