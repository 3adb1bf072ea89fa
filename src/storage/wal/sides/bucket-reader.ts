/**
 * Reads a failed broker's WAL replica from a bucket, in bounded memory. It can have gigabytes if uploads were stuck.
 *
 * Whole objects stay in a cache, from which the oldest leave first. The scan reads them in order, and the next ones are fetched ahead of
 * it. Later reads of single batches use ranges, because they jump through the whole tail for each partition.
 */
import { drawPauseMs } from "../../../base/backoff.ts";
import type { Clock } from "../../../base/clock.ts";
import { findFirstIndex } from "../../../base/collections/lists.ts";
import type { Crc32c } from "../../../base/crc32c.ts";
import type { Random } from "../../../base/random.ts";
import { nonRetryable, Trouble } from "../../../base/trouble.ts";
import type { ObjectStore, StoreCallOptions } from "../../../objectstore/object-store.ts";
import { Semaphore } from "../../../objectstore/semaphore.ts";
import { WAL_BLOCK_BYTES } from "../wal-device.ts";
import { commitsKey } from "./bucket-keys.ts";
import { decodeObjectHead, listStoredCommits, OBJECT_HEAD_BYTES, type ObjectHead, type StoredCommit } from "./bucket-object.ts";

export interface BucketSidePlace {
  /** The cluster's folder in the side's bucket. */
  readonly store: ObjectStore;
  readonly walId: string;
  readonly sideNumber: number;
}

export interface BucketReaderOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly crc32c: Crc32c;
  /** Default 64 MiB. */
  readonly cacheBytes?: number;
}

/** An object with commits. */
export interface SideObject extends ObjectHead {
  readonly sizeBytes: number;
}

/** "damaged": it has no readable head, so the next key is unknown. */
export type FoundObject = SideObject | "fence" | "damaged" | "missing";

export const PARALLEL_REQUESTS = 48;
const CACHE_BYTES = 64 * 1024 * 1024;
/** A request without a response is repeated on another connection after this time, which doubles. */
const FIRST_DEADLINE_MS = 3_000;
const MAX_DEADLINE_MS = 30_000;
const SLOWEST_BYTES_PER_MS = 2_048;
const RETRY_FOR_MS = 120_000;
const BACKOFF = { firstPauseMs: 20, maxPauseMs: 1_000 };

export class BucketReader {
  readonly #place: BucketSidePlace;
  readonly #options: BucketReaderOptions;
  readonly #cacheBytes: number;
  readonly #closed = new AbortController();
  readonly #permits = new Semaphore(PARALLEL_REQUESTS);
  /** By LSN, oldest first. An object that is gone has no bytes. */
  readonly #cache = new Map<number, { readonly bytes: Promise<Uint8Array | undefined>; readonly sizeBytes: number }>();
  /** The commits of each object that the scan has read, by its LSN. */
  readonly #commits = new Map<number, readonly StoredCommit[]>();
  #cachedBytes = 0;

  constructor(place: BucketSidePlace, options: BucketReaderOptions) {
    this.#place = place;
    this.#options = options;
    this.#cacheBytes = options.cacheBytes ?? CACHE_BYTES;
  }

  /** Repeats a request whose failure may pass, for two minutes. Rejects with the last Trouble. */
  async ask<T>(request: (options: StoreCallOptions) => Promise<T>, sizeBytes = 0): Promise<T> {
    const { clock, random } = this.#options;
    const { signal } = this.#closed;
    await this.#permits.take(signal);
    try {
      const endMs = clock.monotonicMs() + RETRY_FOR_MS;
      for (let failures = 1; ; failures++) {
        const deadlineMs = Math.min(MAX_DEADLINE_MS, FIRST_DEADLINE_MS * 2 ** (failures - 1)) + sizeBytes / SLOWEST_BYTES_PER_MS;
        try {
          return await request({ signal, deadlineMs: Math.ceil(deadlineMs), isSingleAttempt: true });
        } catch (error) {
          if (!(error instanceof Trouble) || !error.retryable || clock.monotonicMs() >= endMs) throw error;
        }
        await clock.sleep(drawPauseMs(BACKOFF, failures, random), signal);
      }
    } finally {
      this.#permits.give();
    }
  }

  /** What the key holds. `listedBytes`: its size, if it is known. The whole object is read as long as the cache has room. */
  async find(lsn: number, listedBytes: number | undefined): Promise<FoundObject> {
    if (listedBytes === 0) return "fence";
    const isHeadOnly = listedBytes !== undefined && listedBytes > OBJECT_HEAD_BYTES && !this.#hasRoomFor(listedBytes);
    const loading = isHeadOnly ? this.#get(lsn, OBJECT_HEAD_BYTES, 0) : this.#get(lsn, listedBytes ?? 0);
    if (listedBytes !== undefined && !isHeadOnly) this.#keep(lsn, loading, listedBytes);
    const bytes = await loading;
    if (bytes === undefined) return "missing";
    if (bytes.length === 0) return "fence";
    if (listedBytes === undefined && this.#hasRoomFor(bytes.length)) this.#keep(lsn, loading, bytes.length);
    const head = decodeObjectHead(bytes, this.#options.crc32c);
    return head?.lsn === lsn ? { ...head, sizeBytes: listedBytes ?? bytes.length } : "damaged";
  }

  /**
   * Bytes of the WAL's endless space, in which LSN n begins at n * 4096. They are zero where `objects` have no commit.
   * `objects`: in LSN order, without overlaps.
   */
  async read(objects: readonly SideObject[], address: number, lengthBytes: number): Promise<Uint8Array> {
    const target = new Uint8Array(lengthBytes);
    const first = findFirstIndex(0, objects.length, (index) => objects[index]!.endLsn > Math.floor(address / WAL_BLOCK_BYTES));
    let end = first;
    while (end < objects.length && objects[end]!.lsn * WAL_BLOCK_BYTES < address + lengthBytes) end++;
    const wanted = objects.slice(first, end);
    const isScan = wanted.some(({ lsn }) => !this.#commits.has(lsn));
    const copies = wanted.map((object) => this.#copy(object, target, address));
    if (isScan) this.#prefetch(objects.slice(end, end + 4 * PARALLEL_REQUESTS));
    await Promise.all(copies);
    return target;
  }

  close(): void {
    this.#closed.abort(nonRetryable("wal-closed", "the sealed side is closed"));
    this.#cache.clear();
  }

  async #copy(object: SideObject, target: Uint8Array, address: number): Promise<void> {
    const known = this.#commits.get(object.lsn);
    const whole = known === undefined || this.#cache.has(object.lsn) ? await this.#load(object) : undefined;
    const commits = known ?? (whole === undefined ? [] : listStoredCommits(whole, object.lsn));
    this.#commits.set(object.lsn, commits);
    const pieces = commits.flatMap(({ lsn, at, usedBytes }) => {
      const to = lsn * WAL_BLOCK_BYTES - address;
      const [start, end] = [at + Math.max(0, -to), at + Math.min(usedBytes, target.length - to)];
      return start < end ? [{ start, end, to: Math.max(0, to) }] : [];
    });
    if (pieces.length === 0) return;
    const from = whole === undefined ? pieces[0]!.start : 0;
    const bytes = whole ?? (await this.#get(object.lsn, pieces.at(-1)!.end - from, from));
    if (bytes !== undefined) for (const { start, end, to } of pieces) target.set(bytes.subarray(start - from, end - from), to);
  }

  #prefetch(objects: readonly SideObject[]): void {
    let leftBytes = this.#cacheBytes / 2;
    for (const object of objects) {
      leftBytes -= object.sizeBytes;
      if (leftBytes < 0) return;
      if (!this.#commits.has(object.lsn)) void this.#load(object);
    }
  }

  #load({ lsn, sizeBytes }: SideObject): Promise<Uint8Array | undefined> {
    const cached = this.#cache.get(lsn)?.bytes;
    if (cached !== undefined) return cached;
    for (const oldest of this.#cache.keys()) {
      if (this.#hasRoomFor(sizeBytes)) break;
      this.#drop(oldest);
    }
    const bytes = this.#get(lsn, sizeBytes);
    this.#keep(lsn, bytes, sizeBytes);
    return bytes;
  }

  #hasRoomFor(sizeBytes: number): boolean {
    return this.#cachedBytes + sizeBytes <= this.#cacheBytes;
  }

  #keep(lsn: number, bytes: Promise<Uint8Array | undefined>, sizeBytes: number): void {
    this.#drop(lsn);
    this.#cache.set(lsn, { bytes, sizeBytes: Math.max(sizeBytes, WAL_BLOCK_BYTES) });
    this.#cachedBytes += Math.max(sizeBytes, WAL_BLOCK_BYTES);
    // Whoever waits for the bytes gets the error, and the next read asks again.
    bytes.catch(() => this.#drop(lsn));
  }

  #drop(lsn: number): void {
    this.#cachedBytes -= this.#cache.get(lsn)?.sizeBytes ?? 0;
    this.#cache.delete(lsn);
  }

  /** `start` undefined: the whole object. */
  #get(lsn: number, lengthBytes: number, start?: number): Promise<Uint8Array | undefined> {
    const { store, walId, sideNumber } = this.#place;
    const range = start === undefined ? undefined : { start, end: start + lengthBytes };
    return this.ask((options) => store.get(commitsKey(walId, sideNumber, lsn), range, options), lengthBytes);
  }
}
