/** The requests with which `store-checks.ts` detects a broken bucket, such as one that was emptied or that ignores conditional writes. */
import type { Crc32c } from "../base/crc32c.ts";
import type { Random } from "../base/random.ts";
import { nonRetryable, Trouble } from "../base/trouble.ts";
import { findClusterId } from "../metadata/log/cluster-id.ts";
import { CLUSTER_KEY } from "../metadata/log/keys.ts";
import type { MetadataLog } from "../metadata/log/metadata-log.ts";
import type { ObjectStore } from "../objectstore/object-store.ts";
import type { FindFault } from "./store-checks.ts";

const RESTORE = "Stop whatever deletes objects there, such as a lifecycle rule, and restore them.";
/**
 * The bucket's support for conditional writes is probed regularly. One probe in this many also tests concurrent creates of the same key,
 * which costs four times as much.
 */
const RACE_EVERY = 15;
/**
 * After the bucket has failed a probe of conditional writes, this many probes in a row must pass before it is trusted again. One is not
 * enough, because a faulty store can pass the test of concurrent creates by luck.
 */
const PASSES_AFTER_FAILURE = 10;

/**
 * Returns a check that the object `weir.cluster` still exists and names this cluster. It costs one GET. `store` is the whole of
 * `object.store`, not only the cluster's folder.
 */
export function findLostClusterObject(clusterId: string, parts: { store: ObjectStore; random: Random; crc32c: Crc32c }): FindFault {
  return async () => {
    const found = await findClusterId(parts).catch((error: unknown) => {
      if (error instanceof Trouble && error.code === "metadata-damaged") return error;
      throw error;
    });
    if (found instanceof Trouble) return found;
    if (found.exists && found.clusterId === clusterId) return undefined;
    const what = found.exists ? `names the cluster ${found.clusterId}, and this one is ${clusterId}` : "is gone";
    const message = `the object ${CLUSTER_KEY} in ${parts.store.description} ${what}`;
    const remedy = `${RESTORE} If it is missing, a broker that starts with cluster.id=${clusterId} creates it again.`;
    return nonRetryable("cluster-object-missing", message, remedy);
  };
}

/**
 * Returns a function that checks whether the bucket still has the metadata log. A check usually costs one request, for the log entry that
 * was the newest at the previous check. A newer entry would prove nothing, because it may have been written after the bucket was emptied.
 */
export function findLostSlot(log: Pick<MetadataLog, "mark" | "findLoss">, storeDescription: string): FindFault {
  let { mark } = log;
  return async () => {
    const next = log.mark;
    // If an object of the metadata log seems to be missing, check a second time. One wrong response from the store must not stop the
    // broker's writes.
    const key = (await log.findLoss(mark)) && (await log.findLoss(mark));
    if (key === undefined) {
      mark = next;
      return undefined;
    }
    const message = `${storeDescription} has lost the metadata log: ${key} is gone, so the bucket was emptied or replaced by an older copy`;
    const remedy = `${RESTORE} Do not stop the brokers before that, because they may have the only copy of the metadata.`;
    return nonRetryable("metadata-lost", message, remedy);
  };
}

/**
 * Returns a function that checks whether the bucket still enforces conditional writes. `probe` runs one test, and must reject with the
 * Trouble "store-no-conditional-writes" if the test fails. If its argument `races` is true, it also tests concurrent creates of one key.
 */
export function findIgnoredCondition(probe: (signal: AbortSignal, races: boolean) => Promise<void>): FindFault {
  let [count, hasFailed] = [0, false];
  return async (signal) => {
    try {
      const races = hasFailed || ++count % RACE_EVERY === 0;
      for (let left = hasFailed ? PASSES_AFTER_FAILURE : 1; left > 0; left--) await probe(signal, races);
      hasFailed = false;
      return undefined;
    } catch (error) {
      if (!(error instanceof Trouble) || error.code !== "store-no-conditional-writes") throw error;
      hasFailed = true;
      return error;
    }
  };
}
