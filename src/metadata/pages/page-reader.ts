/** Reads pages on demand, into a cache with a limit. A page never changes, so nothing in the cache is ever stale. */
import { LruCache } from "../../base/collections/lru-cache.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { Trouble } from "../../base/trouble.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { DamagedBytes } from "../byte-codec.ts";
import { UnknownRecord } from "../records.ts";
import { decodePage } from "./page-format.ts";
import { hashMembers, type PageMember } from "./page-members.ts";

export const PAGE_DAMAGED = "page-damaged";
export const PAGE_MISSING = "page-missing";

/** About 2,000 pages. */
const CACHE_BYTES = 16 * 1024 * 1024;
const MEMBER_BYTES = 256;
/** Bytes that were changed on their way are no damage. */
const READ_ATTEMPTS = 3;
const REMEDY = "Restore the object from the bucket's versions or a backup. Otherwise run `weir audit`, which says how to repair it.";

export class PageReader {
  readonly #store: ObjectStore;
  readonly #crc32c: Crc32c;
  readonly #cache = new LruCache<readonly PageMember[]>(CACHE_BYTES);
  readonly #reading = new Map<string, Promise<readonly PageMember[] | undefined>>();

  constructor(store: ObjectStore, crc32c: Crc32c) {
    this.#store = store;
    this.#crc32c = crc32c;
  }

  getCached(key: string): readonly PageMember[] | undefined {
    return this.#cache.get(key);
  }

  /**
   * `hash` is that of the page's note. Undefined: the bucket has no such object, which never means that the page is empty. Rejects with
   * the store's Trouble, or with "page-damaged".
   */
  async read(key: string, hash: string): Promise<readonly PageMember[] | undefined> {
    const known = this.#cache.get(key) ?? this.#reading.get(key);
    if (known !== undefined) return known;
    const reading = readPage(this.#store, this.#crc32c, key, hash);
    this.#reading.set(key, reading);
    try {
      const members = await reading;
      if (members !== undefined) this.#cache.set(key, members, members.length * MEMBER_BYTES);
      return members;
    } finally {
      this.#reading.delete(key);
    }
  }
}

/** As `PageReader.read`, without a cache. */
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
      throw new Trouble({ code: PAGE_DAMAGED, message: `page ${key} is damaged: ${error.message}`, remedy: REMEDY, retryable: false });
    }
  }
}

/** For a page that the newest image still leads to. */
export function pageMissing(key: string): Trouble {
  const message = `page ${key} is not in the store, but the metadata log names it`;
  return new Trouble({ code: PAGE_MISSING, message, remedy: REMEDY, retryable: true });
}
