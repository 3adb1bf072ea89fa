/**
 * Tests a bucket with requests (probes) that resemble the broker's real ones. They go to the same folders, because bucket policies and
 * request limits apply by key prefix. They have the same size, because some proxies and networks lose only large requests. A healthy broker
 * probes only once, when it joins other brokers.
 */
import type { Clock } from "../../base/clock.ts";
import { keepTrouble, Trouble } from "../../base/trouble.ts";
import { CallTimeout } from "../../base/waits/call-timeout.ts";
import type { Bandwidth } from "../../flow/network/bandwidth.ts";
import { probeKey } from "../../metadata/log/keys.ts";
import type { ObjectStore, StoreCallOptions } from "../../objectstore/object-store.ts";
import type { StoreRequest, Work } from "./store-work.ts";

export interface StoreProbeOptions {
  /**
   * Returns an object store that is scoped to the cluster's prefix in a bucket. `place` names the bucket in the format of
   * `SidePlace.store`, or is undefined for the cluster's main bucket. Rejects with a Trouble.
   */
  readonly getFolder: (place: string | undefined) => Promise<ObjectStore>;
  readonly nodeId: number;
  readonly bandwidth: Bandwidth;
  readonly clock: Clock;
}

export interface ProbeFailure {
  readonly work: Work;
  readonly trouble: Trouble;
}

const MAX_BYTES = 8 * 1024 * 1024;
/**
 * The timeouts for a test request (probe) to the object store. A broker uses `own` to test itself, and `forOther` when another broker asks
 * it for a comparison. A broker counts as faulty only if its own probe fails while the comparison succeeds. `forOther` is shorter, so a
 * bucket that is slow for everybody fails the comparison first, and no broker is blamed.
 */
export const PROBE_MS = { own: 4_000, forOther: 1_000 };
const SLOWEST_BYTES_PER_MS = 1_000;

/** Returns how long to wait for another broker to probe the object store with an object of `bytes` bytes. */
export function getProbeLimitMs(bytes: number): number {
  return Math.ceil(2 * PROBE_MS.forOther + limitSize(bytes) / SLOWEST_BYTES_PER_MS);
}

export class StoreProbe {
  readonly #options: StoreProbeOptions;
  #writeCount = 0;

  constructor(options: StoreProbeOptions) {
    this.#options = options;
  }

  /**
   * Writes a test object for each kind of write that a broker needs: WAL, segment objects and metadata log. `side` names the bucket that
   * holds the broker's WAL replica, and without it the WAL write is skipped. Returns the first failure, or undefined if all have succeeded.
   */
  async write(side: string | undefined, bytes: number, withinMs = PROBE_MS.forOther): Promise<ProbeFailure | undefined> {
    // The key changes with each probe, because some object stores accept only one write a second for each key.
    const number = this.#options.nodeId + this.#writeCount++;
    const create = (work: Work, place: string | undefined, key: string, length: number) =>
      this.#try(work, place, length, withinMs, (store, options) => createAndDelete(store, key, length, options));
    const failures = await Promise.all([
      side === undefined ? undefined : create("wal", side, probeKey("wal", number), bytes),
      create("uploads", undefined, probeKey("data", number), bytes),
      create("log", undefined, probeKey("meta", number), 0),
    ]);
    return failures.find((failure) => failure !== undefined);
  }

  /** Probes a read. A missing object counts as a success too. */
  read({ key, bytes }: StoreRequest, withinMs = PROBE_MS.forOther): Promise<ProbeFailure | undefined> {
    return this.#try("reads", undefined, bytes, withinMs, (store, options) => store.getTail(key, limitSize(bytes), options));
  }

  async #try(
    work: Work,
    place: string | undefined,
    bytes: number,
    withinMs: number,
    call: (store: ObjectStore, options: StoreCallOptions) => Promise<unknown>,
  ): Promise<ProbeFailure | undefined> {
    const { getFolder, bandwidth, clock } = this.#options;
    const progress = bandwidth.watch("metadata", limitSize(bytes));
    const timeout = new CallTimeout(clock, withinMs, undefined, () => noAnswer(withinMs), progress);
    try {
      // A probe is not retried, so that the probes of different brokers are comparable. An idle broker could retry, while a busy one has
      // used up its retry budget.
      await call(await getFolder(place), { signal: timeout.signal, priority: "metadata", progress, isSingleAttempt: true });
      return undefined;
    } catch (error) {
      return { work, trouble: keepTrouble(error) };
    } finally {
      timeout.dispose();
    }
  }
}

/**
 * Creates an object of `bytes` bytes (at most `MAX_BYTES`) and deletes it again, to test write access. If an earlier probe has left an
 * object with this key, that one is deleted. A failed delete is ignored. Rejects with a Trouble if the write fails.
 */
export async function createAndDelete(store: ObjectStore, key: string, bytes: number, options?: StoreCallOptions): Promise<void> {
  await store.createOnce(key, new Uint8Array(limitSize(bytes)), options);
  await store.delete([key], { ...options, isSingleAttempt: false }).catch(() => {});
}

function limitSize(bytes: number): number {
  return Math.min(MAX_BYTES, Math.max(1, bytes));
}

function noAnswer(withinMs: number): Trouble {
  const remedy = "Check the network between this machine and the object store.";
  return new Trouble({ code: "store-timeout", message: `no byte of a probe has moved for ${withinMs} ms`, remedy, retryable: true });
}
