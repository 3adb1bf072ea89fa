/**
 * Checks that an object store has conditional writes and ordered listings, at a start and in `maintenance/store-checks.ts`.
 *
 * It must honour If-None-Match: *: the metadata log's safety rests on it. A store that ignores it would let two brokers write one slot. The
 * probe uses a random key and removes it: four requests, one after another.
 *
 * It must list keys in byte order and from a key on. A store that is known not to says so in `StorePlace.unfitForCluster`.
 */
import type { Clock } from "../base/clock.ts";
import type { Random } from "../base/random.ts";
import { Trouble } from "../base/trouble.ts";
import { listWholeFolder, type ObjectStore, type StoreCallOptions } from "./object-store.ts";
import { storeTrouble } from "./troubles.ts";

export const PROBE_PREFIX = "probe/";
/**
 * The age from which a probe's object counts as left over: a share of the sweep interval, but at least `leastMs`. A probe seldom takes that
 * long.
 */
const LEFT_AFTER = { shareOfSweeps: 0.5, leastMs: 30_000 };

/**
 * `store`: the cluster's folder, to which every key belongs. Rejects with Trouble "store-no-conditional-writes", or with whatever the store
 * itself answers.
 */
export async function probeConditionalWrites(store: ObjectStore, random: Random, options?: StoreCallOptions): Promise<void> {
  try {
    await probeOnce(store, random, options);
  } catch (error) {
    if (!(error instanceof Trouble) || error.code !== "store-no-conditional-writes") throw error;
    // The sweep may have deleted the object of a stalled probe. A store that ignores the condition fails again.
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
    // An unknown outcome is fine here: either way the object is there before the next step, or that step creates it.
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

/** The keys of probes whose process ended before it deleted them, by half of `sweep.interval.ms`. Rejects with a store Trouble. */
export async function* listLeftProbes(store: ObjectStore, clock: Clock, sweepIntervalMs: number): AsyncGenerator<string> {
  const leftAfterMs = Math.max(LEFT_AFTER.leastMs, LEFT_AFTER.shareOfSweeps * sweepIntervalMs);
  for await (const objects of listWholeFolder(store, PROBE_PREFIX)) {
    const storeNowMs = clock.wallMs() + (store.clockSkewMs ?? 0);
    // A store that lists no times does not say which probes have ended.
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
