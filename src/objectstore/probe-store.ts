/**
 * Checks that an object store supports conditional writes. The check runs at startup and in `maintenance/store-checks.ts`.
 *
 * The store must honour `If-None-Match: *`. A store that ignores it would let two brokers write the same entry of the metadata log. The
 * probe creates a random key twice, reads it and deletes it, in four consecutive requests.
 *
 * The store must also list keys in byte order, starting at a given key. A store that is known not to do so sets
 * `StorePlace.unfitForCluster`.
 */
import type { Clock } from "../base/clock.ts";
import type { Random } from "../base/random.ts";
import { Trouble } from "../base/trouble.ts";
import { listWholeFolder, type ObjectStore, type StoreCallOptions } from "./object-store.ts";
import { storeTrouble } from "./troubles.ts";

export const PROBE_PREFIX = "probe/";
/**
 * The age at which the test object of a conditional-write check (a probe) counts as abandoned and may be deleted. It is half of
 * `sweep.interval.ms`, but at least 30 s. A running probe seldom takes that long.
 */
const LEFT_AFTER = { shareOfSweeps: 0.5, leastMs: 30_000 };

/**
 * Checks that a second create of a key fails and leaves the object unchanged. `store` must be scoped to the cluster's folder. Rejects with
 * the Trouble "store-no-conditional-writes", or with the store's own error.
 */
export async function probeConditionalWrites(store: ObjectStore, random: Random, options?: StoreCallOptions): Promise<void> {
  try {
    await probeOnce(store, random, options);
  } catch (error) {
    if (!(error instanceof Trouble) || error.code !== "store-no-conditional-writes") throw error;
    // The failure may be a false alarm. If the probe stalled, the periodic cleanup may have deleted its test object, so that the second
    // create succeeded. So the probe runs once more. A store that really ignores `If-None-Match` fails again.
    await probeOnce(store, random, options);
  }
}

export function makeProbeKey(random: Random): string {
  return PROBE_PREFIX + Buffer.from(random.fillBytes(new Uint8Array(16))).toString("hex");
}

async function probeOnce(store: ObjectStore, random: Random, options?: StoreCallOptions): Promise<void> {
  const key = makeProbeKey(random);
  const bytes = Buffer.from(`conditional write ${key}\n`);
  const other = Buffer.from(`this must not replace ${key}\n`);
  try {
    // The first write creates the test object. If its outcome is unknown, `createMaybe` repeats it, so the object exists before the second
    // write tries to replace it.
    await createMaybe(store, key, bytes, options);
    const replaced = await store.createOnce(key, other, { ...options, waitsForKey: true });
    const found = await store.get(key, undefined, options);
    const kept = found !== undefined && Buffer.compare(found, bytes) === 0;
    if (replaced.outcome === "exists" && kept) return;
    throw storeTrouble("store-no-conditional-writes", {
      store: store.description,
      operation: "probe",
      key,
      detail: kept ? "a second create of one key succeeded" : "a second create of one key replaced the first",
    });
  } finally {
    await store.delete([key], { ...options, waitsForKey: true }).catch(() => {});
  }
}

/**
 * Lists the test objects that conditional-write checks (probes) have left behind, because their process ended before deleting them. An
 * object counts as left behind when it is older than half of `sweep.interval.ms`, and at least 30 s old. Rejects with a store Trouble.
 */
export async function* listLeftProbes(store: ObjectStore, clock: Clock, sweepIntervalMs: number): AsyncGenerator<string> {
  const leftAfterMs = Math.max(LEFT_AFTER.leastMs, LEFT_AFTER.shareOfSweeps * sweepIntervalMs);
  for await (const objects of listWholeFolder(store, PROBE_PREFIX)) {
    const storeNowMs = clock.wallMs() + (store.clockSkewMs ?? 0);
    // An object without a modification time is skipped, because its probe may still be running.
    for (const { key, lastModifiedMs } of objects) if (lastModifiedMs > 0 && storeNowMs - lastModifiedMs >= leftAfterMs) yield key;
  }
}

async function createMaybe(store: ObjectStore, key: string, bytes: Uint8Array, options?: StoreCallOptions): Promise<void> {
  try {
    await store.createOnce(key, bytes, options);
  } catch (error) {
    if (!(error instanceof Trouble) || error.code !== "store-outcome-unknown") throw error;
    await store.createOnce(key, bytes, options);
  }
}
