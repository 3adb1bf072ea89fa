/**
 * The bucket as several processes see it: one shared MemoryStore, and per process a client whose requests travel, arrive (atomically) and are answered as
 * separate events. Requests in flight outlive the process that sent them. Faults: faults.ts; after a createOnce's deadline its outcome is not known.
 */

import { assert } from "../../../src/base/assert.ts";
import type { MemoryStore } from "../../../src/objectstore/memory-store.ts";
import {
  type FolderPage,
  type KeptObject,
  type ListPage,
  listFolderByKeys,
  type ObjectInfo,
  type ObjectStore,
  type PutResult,
  type StoreCallOptions,
} from "../../../src/objectstore/object-store.ts";
import { type StoreTroubleCode, storeTrouble } from "../../../src/objectstore/troubles.ts";
import { FastBucket } from "./fast-bucket.ts";
import type { Faults } from "./faults.ts";
import { SimTransfer } from "./network-limits.ts";
import { type SimProcess, WALL_BASE_MS } from "./process.ts";
import { PARCEL_FOLDER, type StoreFate } from "./store-rules.ts";

/** `table.store` in the cluster's bucket. The file `memory:/X` has the key `tables/X`. */
export const TABLES_FOLDER = "tables";
const DEFAULT_DEADLINE_MS = 30_000;
const TAIL_MS = 3_000;
export const DELAYED_MS = 20_000;
const SLOW_LIST_MS = 6_000;
/** Of a fast bucket. */
const LONGEST_SHORT_PAGE = 200;

interface Call<T> {
  readonly operation: string;
  readonly key: string;
  readonly bytes?: Uint8Array;
  readonly apply: () => Promise<T>;
  readonly options: StoreCallOptions | undefined;
}

interface Refusal {
  readonly code: StoreTroubleCode;
  readonly detail: string;
  readonly isLate: boolean;
}

export class SimStore implements ObjectStore {
  readonly description = "sim://bucket";
  clockSkewMs: number | undefined;
  /** As in `S3StoreOptions`. */
  onStoreTime: ((dateMs: number, sentMs: number) => void) | undefined;
  private readonly bucket: MemoryStore;
  private readonly process: SimProcess;
  private readonly faults: Faults;
  readonly #isClusterBucket: boolean;
  readonly #fast: FastBucket | undefined;

  constructor(bucket: MemoryStore, process: SimProcess, faults: Faults, isClusterBucket = true) {
    this.#isClusterBucket = isClusterBucket;
    this.#fast = bucket instanceof FastBucket ? bucket : undefined;
    this.bucket = bucket;
    this.process = process;
    this.faults = faults;
  }

  createOnce(key: string, bytes: Uint8Array, options?: StoreCallOptions): Promise<PutResult> {
    const sent = bytes.slice();
    const apply = async (): Promise<PutResult> => {
      const result = await this.bucket.createOnce(key, sent);
      if (result.outcome === "exists") this.faults.strikes.hit("store.412");
      return result;
    };
    return this.call({ operation: "createOnce", key, bytes: sent, apply, options });
  }

  put(key: string, bytes: Uint8Array, options?: StoreCallOptions): Promise<void> {
    const sent = bytes.slice();
    return this.call({ operation: "put", key, bytes: sent, apply: () => this.bucket.put(key, sent), options });
  }

  async get(key: string, range?: { start: number; end: number }, options?: StoreCallOptions): Promise<Uint8Array | undefined> {
    const bytes = await this.call({ operation: "get", key, apply: () => this.bucket.get(key, range), options });
    if (bytes !== undefined) this.flip(key, bytes);
    return bytes;
  }

  async getTail(
    key: string,
    lengthBytes: number,
    options?: StoreCallOptions,
  ): Promise<{ bytes: Uint8Array; sizeBytes: number } | undefined> {
    const tail = await this.call({ operation: "getTail", key, apply: () => this.bucket.getTail(key, lengthBytes), options });
    if (tail !== undefined) this.flip(key, tail.bytes);
    return tail;
  }

  head(key: string, options?: StoreCallOptions): Promise<ObjectInfo | undefined> {
    return this.call({ operation: "head", key, apply: () => this.bucket.head(key), options });
  }

  async list(prefix: string, after?: string, options?: StoreCallOptions): Promise<ListPage> {
    assert(this.#fast === undefined, "a directory bucket cannot list in order");
    const page = await this.call({ operation: "list", key: prefix, apply: () => this.bucket.list(prefix, after), options });
    if (page.objects.length < 2 || !this.strikes(this.faults.rates.storePartialList, "store.short-page")) return page;
    const objects = page.objects.slice(0, 1 + this.process.random.nextInt(page.objects.length - 1));
    return { objects, next: objects.at(-1)!.key };
  }

  listFolder(folder: string, token?: string, options?: StoreCallOptions): Promise<FolderPage> {
    const fast = this.#fast;
    if (fast === undefined) return listFolderByKeys(this, folder, token, options);
    const isShort = this.strikes(this.faults.rates.storePartialList, "store.short-page");
    const pageLength = isShort ? 1 + this.process.random.nextInt(LONGEST_SHORT_PAGE) : undefined;
    return this.call({ operation: "list", key: folder, apply: () => fast.listUnordered(folder, token, pageLength), options });
  }

  delete(keys: readonly string[], options?: StoreCallOptions): Promise<readonly KeptObject[]> {
    return this.call({ operation: "delete", key: keys[0] ?? "", apply: () => this.bucket.delete(keys), options });
  }

  async close(): Promise<void> {}

  private call<T>(call: Call<T>): Promise<T> {
    const { process } = this;
    const { operation, key, options } = call;
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    if (!process.effect(`store.${operation}`)) return promise;
    process.scheduler.note(operation, process.number, 0, key);
    let isSettled = false;
    const signal = options?.signal;
    /** True for the first outcome only. */
    const settle = (): boolean => {
      if (isSettled) return false;
      isSettled = true;
      deadline.run = undefined;
      endWatch?.();
      signal?.removeEventListener("abort", onAbort);
      return true;
    };
    const fail = (code: StoreTroubleCode, detail: string): void => {
      if (settle()) reject(storeTrouble(code, { store: this.description, operation, key, detail }));
    };
    const sentMs = process.clock.monotonicMs();
    let dateMs: number | undefined;
    const apply = (): Promise<T> => {
      dateMs ??= Math.floor((WALL_BASE_MS + process.scheduler.nowMs + this.faults.bucketClockOffsetMs) / 1_000) * 1_000;
      return call.apply();
    };
    const answer = (value: T): void => {
      if (!settle()) return;
      if (dateMs !== undefined) {
        this.clockSkewMs = dateMs - process.clock.wallMs();
        this.onStoreTime?.(dateMs, sentMs);
      }
      resolve(value);
    };
    const onAbort = (): void => {
      if (settle()) reject(signal?.reason);
    };
    const isCreate = operation === "createOnce";
    const [progress, deadlineMs] = [options?.progress?.beginAttempt(), options?.deadlineMs ?? DEFAULT_DEADLINE_MS];
    const expire = (): void => {
      const leftMs = progress === undefined ? 0 : deadlineMs - progress.silentMs;
      if (leftMs >= 1) deadline = process.post(leftMs, "store.deadline", expire);
      else fail(isCreate ? "store-outcome-unknown" : "store-timeout", "no answer in time");
    };
    let deadline = process.post(deadlineMs, "store.deadline", expire);
    signal?.addEventListener("abort", onAbort, { once: true });
    const transfer = new SimTransfer(process, this.faults.limits, () => isSettled);
    const endWatch = progress?.watch(transfer.read);
    const receive = (value: T): void => transfer.carry("in", countBytes(value), () => answer(value));
    transfer.carry("out", call.bytes?.length ?? 0, () => {
      const fate = this.#findFate(call);
      if (fate === undefined) this.send({ ...call, apply }, isCreate, receive, fail);
      else this.#meetFate({ ...call, apply }, fate, receive, fail);
    });
    return promise;
  }

  #findFate({ operation, key, bytes }: Call<unknown>): StoreFate | undefined {
    for (const rule of this.faults.storeRules) {
      const fate = rule({
        process: this.process,
        isClusterBucket: this.#isClusterBucket,
        bucketZone: this.#fast?.zone,
        operation,
        key,
        bytes,
      });
      if (fate !== undefined) return fate;
    }
    return undefined;
  }

  #meetFate<T>(call: Call<T>, fate: StoreFate, answer: (value: T) => void, fail: (code: StoreTroubleCode, detail: string) => void): void {
    const { process } = this;
    const latency = this.#makeLatency(call);
    if (fate.kind === "refuse") {
      process.post(latency(), "store.failed", () => fail("store-unavailable", "503"));
      return;
    }
    if (fate.kind === "reset") {
      const code = call.operation === "createOnce" ? "store-outcome-unknown" : "store-unavailable";
      process.scheduler.post(undefined, latency(), "store.arrives", () => {
        if (fate.isApplied) call.apply().catch(() => {});
        process.post(latency(), "store.failed", () => fail(code, "connection reset"));
      });
      return;
    }
    if (fate.kind === "missing") {
      process.post(latency(), "store.reply", () => answer(undefined as T));
      return;
    }
    const passes = Promise.resolve();
    const [arrival, reply] = fate.kind === "hold-request" ? [fate.until, passes] : [passes, fate.until];
    const arrive = (): void => {
      call.apply().then(
        (value) => reply?.then(() => process.post(latency(), "store.reply", () => answer(value))),
        (error: unknown) => process.post(latency(), "store.error", () => fail("store-object-short", String(error))),
      );
    };
    void arrival?.then(() => process.scheduler.post(undefined, latency(), "store.arrives", arrive));
  }

  private send<T>(
    call: Call<T>,
    isCreate: boolean,
    answer: (value: T) => void,
    fail: (code: StoreTroubleCode, detail: string) => void,
  ): void {
    const { process, faults } = this;
    const { rates } = faults;
    const { scheduler } = process;
    const latency = this.#makeLatency(call);
    const unknown = isCreate ? "store-outcome-unknown" : "store-unavailable";
    const refusal = this.pickRefusal(isCreate, unknown);
    if (refusal !== undefined) {
      if (refusal.isLate) {
        scheduler.post(undefined, process.random.nextFloat() * DELAYED_MS, "store.delayed", () => {
          call.apply().catch(() => {});
        });
      }
      process.post(latency(), "store.failed", () => fail(refusal.code, refusal.detail));
      return;
    }
    const loses = this.strikes(rates.storeLostReply, "store.lost-reply");
    if (this.strikes(rates.storeDuplicate, "store.duplicate")) {
      scheduler.post(undefined, latency() * 4, "store.duplicate", () => {
        call.apply().catch(() => {});
      });
    }
    const slowMs =
      call.operation === "list" && this.strikes(rates.storeSlowList, "store.slow-list") ? process.random.nextFloat() * SLOW_LIST_MS : 0;
    scheduler.post(undefined, latency() + slowMs, "store.arrives", () => {
      call.apply().then(
        (value) => {
          if (loses) process.post(latency(), "store.reply-lost", () => fail(unknown, "reply lost"));
          else process.post(latency(), "store.reply", () => answer(value));
        },
        (error: unknown) => process.post(latency(), "store.error", () => fail("store-object-short", String(error))),
      );
    });
  }

  /** How the request fails on its way, if it does; `isLate`: it arrives all the same, after the caller was told. */
  private pickRefusal(isCreate: boolean, unknown: StoreTroubleCode): Refusal | undefined {
    const { rates, isStoreDown, hostsWithoutStore } = this.faults;
    if ((isStoreDown && this.#isClusterBucket) || hostsWithoutStore.has(this.process.host))
      return { code: "store-unavailable", detail: "503 (outage)", isLate: false };
    if (isCreate && this.strikes(rates.storeConflict, "store.409")) return { code: "store-conflict", detail: "409", isLate: false };
    if (this.strikes(rates.storeUnavailable, "store.503")) return { code: "store-unavailable", detail: "503", isLate: false };
    if (this.strikes(rates.storeLostRequest, "store.lost-request")) return { code: unknown, detail: "request lost", isLate: false };
    if (this.strikes(rates.storeDelayed, "store.delayed"))
      return { code: unknown, detail: "the request is still on its way", isLate: true };
    return undefined;
  }

  /** The function gives the time of one way. */
  #makeLatency({ bytes }: Call<unknown>): () => number {
    const { random } = this.process;
    const bothWaysMs = this.#fast?.pickLatencyMs(bytes !== undefined, random);
    return () => {
      const typical = bothWaysMs === undefined ? this.faults.storeLatencyMs * (0.3 + random.nextFloat()) : bothWaysMs / 2;
      return this.strikes(this.faults.rates.storeTail, "store.slow") ? typical + random.nextFloat() ** 3 * TAIL_MS : typical;
    };
  }

  private flip(key: string, bytes: Uint8Array): void {
    const isChecked = (key.includes("/data/") && !key.startsWith(`${TABLES_FOLDER}/`)) || key.includes(PARCEL_FOLDER);
    if (!isChecked || bytes.length === 0 || !this.strikes(this.faults.rates.storeBitFlip, "store.bit-flip")) return;
    const at = this.process.random.nextInt(bytes.length);
    bytes[at]! ^= 1 << this.process.random.nextInt(8);
  }

  private strikes(rate: number, kind: string): boolean {
    if (rate === 0 || this.process.random.nextFloat() >= rate) return false;
    this.faults.strikes.hit(kind);
    return true;
  }
}

/** Of an object or a tail. */
function countBytes(answer: unknown): number {
  return answer instanceof Uint8Array ? answer.length : ((answer as { bytes?: Uint8Array } | undefined)?.bytes?.length ?? 0);
}
