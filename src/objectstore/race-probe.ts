/**
 * Checks that an object store evaluates `If-None-Match: *` atomically, by sending several creates of one key at the same time. A faulty
 * store may first check that the key is free, and write it later. Such a store passes the test in `probe-store.ts`, but lets two brokers
 * write the same metadata log entry. It can also pass this test by luck.
 */
import type { Random } from "../base/random.ts";
import { Trouble } from "../base/trouble.ts";
import type { ObjectStore, StoreCallOptions } from "./object-store.ts";
import { makeProbeKey, probeConditionalWrites } from "./probe-store.ts";
import { storeTrouble } from "./troubles.ts";

export const RACERS = 8;
/**
 * The size of each of the concurrent PUTs that race to create one key. A longer body gives a faulty store more time between its check that
 * the key is free and its write, so the fault is more likely to show.
 */
const BODY_BYTES = 16_384;
/**
 * If the store fails a test with concurrent creates of one key, the test is repeated this often to confirm the fault. One repetition is not
 * enough, because a faulty store can pass it by luck.
 */
const CONFIRMING_RACES = 4;

/**
 * Checks that only one of several simultaneous creates of a key succeeds. `store` must be scoped to the cluster's folder. Rejects with the
 * error code "store-no-conditional-writes" if the store fails the check, or with the store's error if every create has failed.
 */
export async function raceCreates(store: ObjectStore, random: Random, options?: StoreCallOptions): Promise<void> {
  try {
    await raceOnce(store, random, options);
  } catch (error) {
    if (!(error instanceof Trouble) || error.code !== "store-no-conditional-writes") throw error;
    // The failure may be a false alarm. A broker with a wrong clock may have deleted the winner's test object as abandoned, so that a
    // second create succeeded. So the race is repeated. A faulty store fails again.
    for (let race = 0; race < CONFIRMING_RACES; race++) await raceOnce(store, random, options);
  }
}

async function raceOnce(store: ObjectStore, random: Random, options?: StoreCallOptions): Promise<void> {
  const key = makeProbeKey(random);
  const create = (racer: number) => store.createOnce(key, new Uint8Array(BODY_BYTES).fill(racer), options);
  const results = await Promise.allSettled(Array.from({ length: RACERS }, (_, racer) => create(racer)));
  try {
    const errors = results.flatMap((result): unknown[] => (result.status === "rejected" ? [result.reason] : []));
    const fatal = errors.length === RACERS ? errors[0] : errors.find((error) => !(error instanceof Trouble));
    if (fatal !== undefined) throw fatal;
    const winners = results.flatMap((result, racer) =>
      result.status === "fulfilled" && result.value.outcome === "created" ? [racer] : [],
    );
    const detail = await findBreach(store, key, winners, options);
    if (detail !== undefined)
      throw storeTrouble("store-no-conditional-writes", { store: store.description, operation: "probe", key, detail });
  } finally {
    await store.delete([key], { ...options, waitsForKey: true }).catch(() => {});
  }
}

/**
 * Tests the store's create-if-absent PUT at startup in two ways at the same time: with consecutive writes to one key, and with concurrent
 * writes to another. It returns only when both tests have deleted their objects.
 */
export async function probeAndRace(store: ObjectStore, random: Random, options?: StoreCallOptions): Promise<void> {
  const results = await Promise.allSettled([probeConditionalWrites(store, random, options), raceCreates(store, random, options)]);
  for (const result of results) if (result.status === "rejected") throw result.reason;
}

async function findBreach(
  store: ObjectStore,
  key: string,
  winners: readonly number[],
  options?: StoreCallOptions,
): Promise<string | undefined> {
  if (winners.length > 1) return `${winners.length} of ${RACERS} simultaneous creates of one key succeeded`;
  if (winners.length === 0) return undefined;
  const found = await store.get(key, undefined, options);
  if (found === undefined || found.every((byte) => byte === winners[0])) return undefined;
  return `a create that was reported as failed has replaced the winner of ${RACERS} simultaneous ones`;
}
