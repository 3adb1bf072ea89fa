/**
 * Reads a failed broker's WAL replica from a bucket, in bounded memory. The replica can have gigabytes if uploads were stuck.
 *
 * The recovery scan reads whole objects in order, so the next objects are prefetched into a cache that evicts the oldest first. The upload
 * of a backlog reads them in order once more. So an object costs at most two GETs. Only short reads of scattered batches use ranged GETs.
 */
import { drawPauseMs, longestPauseMs } from "../../../base/backoff.ts";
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
  /** The cluster's folder in the bucket that stores the WAL replica. */
  readonly store: ObjectStore;
  readonly walId: string;
  readonly sideNumber: number;
}

export interface BucketReaderOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly crc32c: Crc32c;
  /** The size of the cache for whole WAL objects. The default is 64 MiB. */
  readonly sideCacheBytes?: number;
}

/** Describes one object with WAL data of a replica in a bucket: the range of WAL positions (LSNs) that it holds, and its size. */
export interface SideObject extends ObjectHead {
  /**
   * True if the object's head has not been read, and `endLsn` is only the next key of a listing. The object may end earlier, if the listing
   * has missed the next object, or if somebody has deleted that.
   */
  readonly isUnread?: true;
  readonly sizeBytes: number;
}

/**
 * The result of reading one object of a WAL replica in a bucket. "fence" is an empty object that a failover has written to block the failed
 * broker's next write. "damaged" means that the object's header is unreadable. The next object then cannot be located, because its key
 * follows from that header.
 */
export type FoundObject = SideObject | "fence" | "damaged" | "missing";

export const PARALLEL_REQUESTS = 48;
const CACHE_BYTES = 64 * 1024 * 1024;
/** A read of at least this many bytes downloads whole objects, because the reads beside it will need their rest. */
const LONG_READ_BYTES = 64 * 1024;
/** The timeout of the first attempt of a request that reads a WAL replica from a bucket. It doubles with each retry, up to 30 s. */
const DEADLINES = { firstPauseMs: 3_000, maxPauseMs: 30_000 };
const SLOWEST_BYTES_PER_MS = 2_048;
const RETRY_FOR_MS = 120_000;
const BACKOFF = { firstPauseMs: 20, maxPauseMs: 1_000 };

export class BucketReader {
  readonly #place: BucketSidePlace;
  readonly #options: BucketReaderOptions;
  readonly #cacheBytes: number;
  readonly #closed = new AbortController();
  readonly #permits = new Semaphore(PARALLEL_REQUESTS);
  /**
   * The cached objects of the WAL replica, oldest first. The key is the WAL position (LSN) at which an object begins. `bytes` resolves to
   * undefined if the object is missing from the bucket.
   */
  readonly #cache = new Map<number, { readonly bytes: Promise<Uint8Array | undefined>; readonly sizeBytes: number }>();
  /**
   * The positions of the commits inside each WAL object that has been downloaded before. The key is the object's first log sequence number.
   * Later reads use the positions to fetch a byte range instead of the whole object.
   */
  readonly #commits = new Map<number, readonly StoredCommit[]>();
  /** For an object that `isUnread`, the next object if the listing has missed it. */
  readonly #unlisted = new Map<number, SideObject>();
  #cachedBytes = 0;

  constructor(place: BucketSidePlace, options: BucketReaderOptions) {
    this.#place = place;
    this.#options = options;
    this.#cacheBytes = options.sideCacheBytes ?? CACHE_BYTES;
  }

  /** Sends a request to the bucket, and retries it after retriable errors for up to two minutes. Rejects with the last error. */
  async ask<T>(request: (options: StoreCallOptions) => Promise<T>, sizeBytes = 0): Promise<T> {
    const { clock, random } = this.#options;
    const { signal } = this.#closed;
    await this.#permits.take(signal);
    try {
      const endMs = clock.monotonicMs() + RETRY_FOR_MS;
      for (let failures = 1; ; failures++) {
        const deadlineMs = longestPauseMs(DEADLINES, failures) + sizeBytes / SLOWEST_BYTES_PER_MS;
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

  /**
   * Finds out whether the WAL object at `lsn` has commits, is missing, is damaged, or is an empty object that fences the old broker.
   * `listedBytes` is the object's size if a listing has shown it. If that size does not fit into the cache, only the object's header is
   * read.
   */
  async find(lsn: number, listedBytes: number | undefined): Promise<FoundObject> {
    if (listedBytes === 0) return "fence";
    const isHeadOnly = listedBytes !== undefined && listedBytes > OBJECT_HEAD_BYTES && !this.hasRoomFor(listedBytes);
    const loading = isHeadOnly ? this.#get(lsn, OBJECT_HEAD_BYTES, 0) : this.#get(lsn, listedBytes ?? 0);
    if (listedBytes !== undefined && !isHeadOnly) this.#keep(lsn, loading, listedBytes);
    const bytes = await loading;
    if (bytes === undefined) return "missing";
    if (bytes.length === 0) return "fence";
    if (listedBytes === undefined && this.hasRoomFor(bytes.length)) this.#keep(lsn, loading, bytes.length);
    const head = decodeObjectHead(bytes, this.#options.crc32c);
    return head?.lsn === lsn ? { ...head, sizeBytes: listedBytes ?? bytes.length } : "damaged";
  }

  /**
   * Reads `lengthBytes` of the WAL from the bucket, beginning at `address`. An address counts bytes since the start of the WAL, so block
   * (LSN) 10 begins at 40,960. `objects` must be in WAL order and must not overlap. Bytes that no object contains are returned as zeros.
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
    const needsWhole = known === undefined || target.length >= LONG_READ_BYTES || this.#cache.has(object.lsn);
    const whole = needsWhole ? await this.#load(object) : undefined;
    const commits = known ?? (whole === undefined ? [] : listStoredCommits(whole, object.lsn));
    if (known === undefined && whole !== undefined && object.isUnread) await this.#findUnlisted(object, whole);
    this.#commits.set(object.lsn, commits);
    const unlisted = this.#unlisted.get(object.lsn);
    if (unlisted !== undefined) await this.#copy(unlisted, target, address);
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

  /** Looks for an object at the key that the head of `object` names, unless the listing had that key. */
  async #findUnlisted(object: SideObject, bytes: Uint8Array): Promise<void> {
    const head = decodeObjectHead(bytes, this.#options.crc32c);
    if (head?.lsn !== object.lsn || head.endLsn >= object.endLsn) return;
    const next = await this.find(head.endLsn, undefined);
    if (typeof next === "object") this.#unlisted.set(object.lsn, { ...next, endLsn: object.endLsn, isUnread: true });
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
      if (this.hasRoomFor(sizeBytes)) break;
      this.#drop(oldest);
    }
    const bytes = this.#get(lsn, sizeBytes);
    this.#keep(lsn, bytes, sizeBytes);
    return bytes;
  }

  hasRoomFor(sizeBytes: number): boolean {
    return this.#cachedBytes + sizeBytes <= this.#cacheBytes;
  }

  #keep(lsn: number, bytes: Promise<Uint8Array | undefined>, sizeBytes: number): void {
    this.#drop(lsn);
    this.#cache.set(lsn, { bytes, sizeBytes: Math.max(sizeBytes, WAL_BLOCK_BYTES) });
    this.#cachedBytes += Math.max(sizeBytes, WAL_BLOCK_BYTES);
    // If the download of a WAL object fails, it is removed from the cache. Waiting readers get the error, and the next read tries again.
    bytes.catch(() => this.#drop(lsn));
  }

  #drop(lsn: number): void {
    this.#cachedBytes -= this.#cache.get(lsn)?.sizeBytes ?? 0;
    this.#cache.delete(lsn);
  }

  /** Downloads `lengthBytes` bytes of the WAL object at `lsn`, from byte `start` on. Without `start`, it downloads the whole object. */
  #get(lsn: number, lengthBytes: number, start?: number): Promise<Uint8Array | undefined> {
    const { store, walId, sideNumber } = this.#place;
    const range = start === undefined ? undefined : { start, end: start + lengthBytes };
    return this.ask((options) => store.get(commitsKey(walId, sideNumber, lsn), range, options), lengthBytes);
  }
}
