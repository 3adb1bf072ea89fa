/** Opens a cluster's bucket, from a broker's configuration, for the subcommands that read it without a running broker. */
import { type AuditedCluster, type AuditWorld, openAuditedCluster } from "../../audit/audited-cluster.ts";
import { SystemClock } from "../../base/system/system-clock.ts";
import { SystemRandom } from "../../base/system/system-random.ts";
import { mistake } from "../../base/trouble.ts";
import { isSideSdkOnly } from "../../config/sdk-only.ts";
import { addSideHeaders } from "../../config/side-headers.ts";
import { parseObjectStore } from "../../config/storage-urls.ts";
import { loadAddon } from "../../native/load-addon.ts";
import { CredentialWatch } from "../../objectstore/credential-watch.ts";
import type { BodyParts, StorePlace } from "../../objectstore/kinds/store-kind.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { openObjectStore, openSideStore } from "../../objectstore/open-store.ts";
import type { BlockCodecs } from "../../protocol/compression.ts";
import { StructuredLogger } from "../../telemetry/logger.ts";
import { PrometheusMetrics } from "../../telemetry/prometheus-metrics.ts";
import { readConfig, type StartOptions } from "../read-config.ts";
import { writeLine } from "../terminal.ts";

export interface BucketSession {
  readonly cluster: AuditedCluster;
  readonly world: AuditWorld;
  /** Opens another bucket that holds a WAL replica. `store` has the syntax of `object.store`. */
  readonly openSideStore: (store: string) => Promise<ObjectStore>;
}

export type OpenStore = (place: StorePlace, parts: Pick<BodyParts, "isReadOnly" | "s3Access" | "isForCopies">) => Promise<ObjectStore>;

interface Stores {
  readonly world: AuditWorld & { readonly blockCodecs: BlockCodecs };
  /** Opens an object store, which is closed at the end of the session. */
  readonly open: OpenStore;
}

/** Opens the cluster in the configured bucket read-only, and runs `body` with it. Rejects with a `Trouble` error. */
export function withBucket<T>(options: StartOptions, body: (session: BucketSession) => Promise<T>): Promise<T> {
  const { config } = readConfig(options);
  const { objectStore } = config;
  refuseMemory(objectStore);
  return withStores(async ({ world, open }) => {
    const parts = { ...world, metrics: new PrometheusMetrics(), isReadOnly: true };
    return body({
      cluster: await openAuditedCluster(await open(objectStore, { isReadOnly: true }), world),
      world,
      openSideStore: (store) =>
        openSideStore(parseObjectStore(addSideHeaders(config, store), "wal"), { ...parts, sdkOnly: isSideSdkOnly(config, store) }),
    });
  });
}

export function refuseMemory({ keptIn }: StorePlace): void {
  if (keptIn !== "memory") return;
  throw mistake(
    "bucket-not-readable",
    "object.store=memory: the objects are in the memory of the broker, where no other process can read them",
    "name the configuration of a broker that uses a bucket or a directory",
  );
}

export async function withStores<T>(body: (stores: Stores) => Promise<T>): Promise<T> {
  const addon = loadAddon();
  // `holdsProcess` makes pending timers keep the process alive. Otherwise it could exit while an object store request waits to be retried.
  const clock = new SystemClock({ holdsProcess: true });
  const logger = new StructuredLogger({ clock, level: "warn", format: "text", write: (line, level) => writeLine(2, line, level) });
  const world = { clock, random: new SystemRandom(), logger, crc32c: addon.crc32c, jobs: addon, blockCodecs: addon };
  const credentialWatch = new CredentialWatch(clock, logger, new PrometheusMetrics());
  const opened: ObjectStore[] = [];
  const open: OpenStore = async (place, parts) => {
    const store = await openObjectStore(place, { ...world, ...parts, credentialWatch, metrics: new PrometheusMetrics() });
    opened.push(store);
    return store;
  };
  try {
    return await body({ world, open });
  } finally {
    for (const store of opened) await store.close();
    logger.flush();
  }
}
