/**
 * The offset map of log compaction, which has the newest offset of each key in a fixed amount of memory. An entry has 24 bytes, whatever
 * the key's length, because a key is identified by a 128-bit hash. If two keys had the same hash, the older one's record would be lost. So
 * the hash uses a random secret, which keeps clients from constructing such keys.
 *
 * The native addon processes a whole batch in one call (native/src/key_table.rs). A separate call for each record would cost ten times as
 * much, because it needs a view of the key and two large integers.
 */

import { freeNow } from "../../base/buffer-pool.ts";
import type { TimeSlices } from "../../base/time-slices.ts";
import { Trouble } from "../../base/trouble.ts";
import type { KeyTables, SiftedRecords } from "../../native/addon.ts";

export const SECRET_BYTES = 16;
const CELL_BYTES = 24;
const PAGE_BYTES = 4096;
const PAGES_AT_ONCE = 16;
/** The maximum load factor of the hash table. Above it, lookups become slow. */
const MAX_LOAD = 0.8;

/** Returns the memory of an offset map for `keyCount` keys. */
export const measureKeyMap = (keyCount: number): number => CELL_BYTES * (Math.ceil(keyCount / MAX_LOAD) + 1);

export class KeyMap {
  readonly #tables: KeyTables;
  readonly #secret: Uint8Array;
  readonly #table: Uint8Array;
  readonly #capacity: number;
  #size = 0;
  #keylessCount = 0;

  /**
   * Creates an offset map that is large enough for `keyCount` keys, but takes at most `maxBytes`. `secret` seeds the hash of the keys, and
   * must have `SECRET_BYTES` random bytes.
   */
  constructor(maxBytes: number, keyCount: number, secret: Uint8Array, tables: KeyTables) {
    const cellCount = Math.max(16, Math.floor(Math.min(maxBytes, measureKeyMap(keyCount)) / CELL_BYTES));
    this.#capacity = Math.floor(cellCount * MAX_LOAD);
    this.#table = new Uint8Array(cellCount * CELL_BYTES);
    this.#secret = secret;
    this.#tables = tables;
  }

  get size(): number {
    return this.#size;
  }

  /** The number of records that `sift` has removed because they have no key. */
  get keylessCount(): number {
    return this.#keylessCount;
  }

  /** The number of further keys that fit into this offset map. */
  get room(): number {
    return this.#capacity - this.#size;
  }

  get sizeBytes(): number {
    return this.#table.length;
  }

  /**
   * Touches every memory page of the offset map, and yields to the event loop in between. Otherwise the first batches would cause the page
   * faults all at once. Each of their keys lies in another page, and page faults for a thousand keys can take tens of milliseconds.
   */
  async prepare(slices: TimeSlices): Promise<void> {
    for (let at = 0; at < this.#table.length; at += PAGE_BYTES) {
      this.#table[at] = 0;
      if ((at / PAGE_BYTES) % PAGES_AT_ONCE === 0 && slices.isOver) await slices.next();
    }
  }

  /**
   * Adds the key and offset of each record of a batch to the map. `records` holds the `count` uncompressed records, whose offsets must
   * increase. Returns false if the map became full. In that case at least the first N records were added, where N is the value of `room`
   * before the call.
   */
  note(records: Uint8Array, count: number, baseOffset: number): boolean {
    const added = this.#tables.noteKeys(this.#table, this.#secret, records, count, baseOffset, this.room);
    if (typeof added !== "number") throw malformedRecords();
    this.#size = added < 0 ? this.#capacity : this.#size + added;
    return added >= 0;
  }

  /**
   * Filters a batch's uncompressed records for log compaction. It removes those that have no key, and those whose key has a newer offset in
   * this map. With `dropsTombstones`, it removes tombstones too.
   */
  sift(records: Uint8Array, count: number, baseOffset: number, dropsTombstones: boolean): SiftedRecords {
    const sifted = this.#tables.siftRecords(this.#table, this.#secret, records, count, baseOffset, dropsTombstones);
    if (sifted === null || sifted === undefined) throw malformedRecords();
    this.#keylessCount += sifted.keyless;
    return sifted;
  }

  /** Frees the memory of this offset map. The map must not be used afterwards. */
  free(): void {
    freeNow(this.#table);
  }
}

/**
 * Returns the error for a batch whose records cannot be parsed. Such a batch can exist, because a cluster link stores its source's batches
 * without reading their records.
 */
export function malformedRecords(): Trouble {
  const message = "a stored batch does not have the records that it counts, or their offsets do not rise";
  return new Trouble({ code: "batch-unreadable", message, retryable: true });
}
