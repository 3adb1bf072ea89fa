/** The cluster in a bucket as its readers see it: its metadata log is followed, and nothing is written. */
import type { Clock } from "../base/clock.ts";
import type { Crc32c } from "../base/crc32c.ts";
import type { Jobs } from "../base/jobs.ts";
import type { Random } from "../base/random.ts";
import { Trouble } from "../base/trouble.ts";
import { findClusterId } from "../metadata/log/cluster-id.ts";
import { LOG_PREFIX, slotKey } from "../metadata/log/keys.ts";
import { MetadataLog } from "../metadata/log/metadata-log.ts";
import type { ListPage, ObjectInfo, ObjectStore } from "../objectstore/object-store.ts";
import { ScopedStore } from "../objectstore/scoped-store.ts";
import type { Logger } from "../telemetry/telemetry.ts";

export interface AuditWorld {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly crc32c: Crc32c;
  readonly jobs: Jobs;
}

export interface AuditedCluster {
  readonly clusterId: string;
  /** Scoped to the cluster's folder. */
  readonly store: ObjectStore;
  readonly log: MetadataLog;
}

/** Rejects with a Trouble, also when the metadata cannot be followed: then nothing can be said of the objects. */
export async function openAuditedCluster(bucket: ObjectStore, world: AuditWorld): Promise<AuditedCluster> {
  const found = await findClusterId({ ...world, store: bucket });
  if (!found.exists) {
    throw new Trouble({
      code: "cluster-missing",
      message: `${bucket.description} holds no cluster`,
      remedy: "check object.store",
      retryable: false,
      exitCode: 2,
    });
  }
  const { clusterId } = found;
  const store = new ScopedStore(bucket, clusterId);
  const log = await MetadataLog.open(clusterId, false, { ...world, store });
  await refuseGap(store, log);
  return { clusterId, store, log };
}

/** Objects whose keys begin with `prefix`, a page at a time. */
export async function* listPages(store: ObjectStore, prefix: string, after?: string): AsyncGenerator<readonly ObjectInfo[]> {
  for (let next = after; ; ) {
    const page: ListPage = await store.list(prefix, next);
    yield page.objects;
    next = page.next;
    if (next === undefined) return;
  }
}

/** A reader takes the first missing slot for the end of the log. If there are slots behind it, the image is old. */
async function refuseGap(store: ObjectStore, log: MetadataLog): Promise<void> {
  const { objects } = await store.list(LOG_PREFIX, slotKey(log.image.slot));
  const last = objects.at(-1);
  if (last === undefined) return;
  await log.readToEnd();
  const missing = slotKey(log.image.slot + 1);
  if (last.key < missing) return;
  throw new Trouble({
    code: "metadata-slot-missing",
    message: `the metadata log has no slot ${missing}, but later ones: brokers that start now see an old state of the cluster`,
    remedy: "restore this object from a backup or an earlier version of it before a broker starts",
    retryable: false,
  });
}
