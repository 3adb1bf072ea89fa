/**
 * Reads metadata pages on demand, and caches them in bounded memory. A page is an object in the bucket that lists old segment objects. It
 * never changes, so the cache is never stale.
 */
import type { Clock } from "../../base/clock.ts";
import { LruCache } from "../../base/collections/lru-cache.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { codeOf, Trouble } from "../../base/trouble.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { PAGE_REMEDY } from "../../storage/stream/paged-ranges.ts";
import type { Counter, Metrics } from "../../telemetry/telemetry.ts";
import { DamagedBytes } from "../byte-codec.ts";
import { UnknownRecord } from "../records.ts";
import { decodePage } from "./page-format.ts";
import { hashMembers, type PageMember } from "./page-members.ts";

export { PAGE_MISSING, pageMissing } from "../../storage/stream/paged-ranges.ts";

export const PAGE_DAMAGED = "page-damaged";

/** The size limit of the cache of metadata pages, which are S3 objects that list other objects. It is enough for about 2,000 pages. */
const CACHE_BYTES = 16 * 1024 * 1024;
const MEMBER_BYTES = 256;
/**
 * A metadata page (an S3 object that lists other objects) is fetched up to this many times if it looks damaged. It may only have been
 * corrupted in transit.
 */
const READ_ATTEMPTS = 3;
/**
 * Concurrent readers of the same metadata page (an S3 object that lists other objects) share one GET for this long. A slower GET may be
 * hanging, so later readers send their own.
 */
const SHARED_FOR_MS = 2_000;

type Outcome = "read" | "missing" | "damaged" | "failed";

interface Reading {
  readonly members: Promise<readonly PageMember[] | undefined>;
  readonly startMs: number;
}

export class PageReader {
  readonly #store: ObjectStore;
  readonly #crc32c: Crc32c;
  readonly #cache = new LruCache<readonly PageMember[]>(CACHE_BYTES);
  readonly #reading = new Map<string, Reading>();
  readonly #clock: Clock | undefined;
  readonly #reads: Readonly<Record<Outcome, Counter>> | undefined;

  /** `broker` supplies a clock and a metrics registry. Without it, as in a short-lived CLI command, the reader reports no metrics. */
  constructor(store: ObjectStore, crc32c: Crc32c, broker?: { readonly clock: Clock; readonly metrics: Metrics }) {
    this.#store = store;
    this.#crc32c = crc32c;
    if (broker === undefined) return;
    const { clock, metrics } = broker;
    this.#clock = clock;
    const count = (outcome: Outcome): Counter =>
      metrics.counter(
        "weir_page_reads_total",
        "Reads of metadata pages, which list old objects, from the object store. The outcome is read, missing, damaged or failed.",
        { outcome },
      );
    this.#reads = { read: count("read"), missing: count("missing"), damaged: count("damaged"), failed: count("failed") };
    metrics.observedGauge("weir_page_cache_bytes", "Estimated memory of cached metadata pages.", () => this.#cache.usedBytes);
  }

  getCached(key: string): readonly PageMember[] | undefined {
    return this.#cache.get(key);
  }

  /**
   * Reads the metadata page `key`, an S3 object that lists other objects, and returns its list. The list must match `hash`, the checksum
   * that the metadata log has for it. Returns undefined if the bucket lacks the page, which a caller must never treat as an empty list.
   * Rejects with the object store's error, or with the code "page-damaged".
   */
  async read(key: string, hash: string): Promise<readonly PageMember[] | undefined> {
    const cached = this.#cache.get(key);
    if (cached !== undefined) return cached;
    const nowMs = this.#clock?.monotonicMs() ?? 0;
    const shared = this.#reading.get(key);
    if (shared !== undefined && nowMs - shared.startMs < SHARED_FOR_MS) return shared.members;
    const reading = { members: readPage(this.#store, this.#crc32c, key, hash), startMs: nowMs };
    this.#reading.set(key, reading);
    try {
      const members = await reading.members;
      this.#reads?.[members === undefined ? "missing" : "read"].add(1);
      if (members !== undefined) this.#cache.set(key, members, members.length * MEMBER_BYTES);
      return members;
    } catch (error) {
      this.#reads?.[codeOf(error) === PAGE_DAMAGED ? "damaged" : "failed"].add(1);
      throw error;
    } finally {
      if (this.#reading.get(key) === reading) this.#reading.delete(key);
    }
  }
}

/**
 * Reads a metadata page, an S3 object that lists other objects, without a cache. The list must match `hash`, the checksum that the metadata
 * log has for it. Returns undefined if the bucket does not have the page.
 */
export async function readPage(store: ObjectStore, crc32c: Crc32c, key: string, hash: string): Promise<readonly PageMember[] | undefined> {
  for (let attempt = 1; ; attempt++) {
    const bytes = await store.get(key);
    if (bytes === undefined) return undefined;
    try {
      const members = decodePage(bytes, crc32c);
      if (hashMembers(members) !== hash) throw new DamagedBytes("its list is not the one that the metadata log knows");
      return members;
    } catch (error) {
      if (!(error instanceof DamagedBytes || error instanceof UnknownRecord)) throw error;
      if (attempt < READ_ATTEMPTS) continue;
      throw new Trouble({ code: PAGE_DAMAGED, message: `page ${key} is damaged: ${error.message}`, remedy: PAGE_REMEDY, retryable: false });
    }
  }
}
