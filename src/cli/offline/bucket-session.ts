/** What the verbs get that read a cluster's bucket without a broker: the bucket of the configuration that `weir start` uses, opened to read. */
import { type AuditedCluster, type AuditWorld, openAuditedCluster } from "../../audit/audited-cluster.ts";
import { SystemClock } from "../../base/system/system-clock.ts";
import { SystemRandom } from "../../base/system/system-random.ts";
import { mistake } from "../../base/trouble.ts";
import { parseObjectStore } from "../../config/places.ts";
import { loadAddon } from "../../native/load-addon.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { openObjectStore, openSideStore } from "../../objectstore/open-store.ts";
import { StructuredLogger } from "../../telemetry/logger.ts";
import { PrometheusMetrics } from "../../telemetry/prometheus-metrics.ts";
import { readConfig, type StartOptions } from "../read-config.ts";
import { writeLine } from "../terminal.ts";

export interface BucketSession {
  readonly cluster: AuditedCluster;
  readonly world: AuditWorld;
  /** Another bucket that holds a side of a WAL. `store`: in the syntax of `object.store`. */
  readonly openSideStore: (store: string) => Promise<ObjectStore>;
}

/** Gives what `body` gives. Rejects with a Trouble. */
export async function withBucket<T>(options: StartOptions, body: (session: BucketSession) => Promise<T>): Promise<T> {
  const { objectStore } = readConfig(options).config;
  if (objectStore.keptIn === "memory") {
    throw mistake(
      "bucket-not-readable",
      "object.store=memory: the objects are in the memory of the broker, where no other process can read them",
      "name the configuration of a broker that uses a bucket or a directory",
    );
  }
  const addon = loadAddon();
  const { crc32c } = addon;
  // A pause between two tries must not be taken for the end of the program.
  const clock = new SystemClock({ holdsProcess: true });
  const logger = new StructuredLogger({ clock, level: "warn", format: "text", write: (line) => writeLine(2, line) });
  const world = { clock, random: new SystemRandom(), logger, crc32c, jobs: addon };
  const parts = { ...world, metrics: new PrometheusMetrics(), isReadOnly: true };
  const bucket = await openObjectStore(objectStore, parts);
  try {
    return await body({
      cluster: await openAuditedCluster(bucket, world),
      world,
      openSideStore: (store) => openSideStore(parseObjectStore(store, "wal"), parts),
    });
  } finally {
    await bucket.close();
    logger.flush();
  }
}
