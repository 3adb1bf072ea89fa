/**
 * The offset map of log compaction: the newest offset of each key, in a fixed amount of memory. An entry has 24 bytes, whatever the key's
 * length. A key is identified by a 128-bit hash. The hash uses a random secret, so no client can construct two keys with the same hash, of
 * which the older would be lost.
 *
 * The native addon processes a whole batch in one call (native/src/key_table.rs). A call, a view and two large integers for each record
 * would cost ten times as much.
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

export class KeyMap {
  readonly #tables: KeyTables;
  readonly #secret: Uint8Array;
  readonly #table: Uint8Array;
  readonly #capacity: number;
  #size = 0;
  #keylessCount = 0;

  /** The map has at most `maxBytes`, and is no larger than `keyCount` keys need. `secret` has `SECRET_BYTES` random bytes. */
  constructor(maxBytes: number, keyCount: number, secret: Uint8Array, tables: KeyTables) {
    const cellCount = Math.max(16, Math.min(Math.floor(maxBytes / CELL_BYTES), Math.ceil(keyCount / MAX_LOAD) + 1));
    this.#capacity = Math.floor(cellCount * MAX_LOAD);
    this.#table = new Uint8Array(cellCount * CELL_BYTES);
    this.#secret = secret;
    this.#tables = tables;
  }

  get size(): number {
    return this.#size;
  }

  /** Records without a key that `sift` has taken out. */
  get keylessCount(): number {
    return this.#keylessCount;
  }

  /** The number of keys that still fit. */
  get room(): number {
    return this.#capacity - this.#size;
  }

  get sizeBytes(): number {
    return this.#table.length;
  }

  /**
   * Makes the memory resident, a little in each time slice. Otherwise the first batches would do it. Each of their keys lies in another
   * memory page, and page faults for a thousand keys can take tens of milliseconds.
   */
  async prepare(slices: TimeSlices): Promise<void> {
    for (let at = 0; at < this.#table.length; at += PAGE_BYTES) {
      this.#table[at] = 0;
      if ((at / PAGE_BYTES) % PAGES_AT_ONCE === 0 && slices.isOver) await slices.next();
    }
  }

  /**
   * Adds the keys of a batch's uncompressed records, whose offsets must increase. Returns false if the map is full. At least the first
   * `room` records were added then.
   */
  note(records: Uint8Array, count: number, baseOffset: number): boolean {
    const added = this.#tables.noteKeys(this.#table, this.#secret, records, count, baseOffset, this.room);
    if (typeof added !== "number") throw malformedRecords();
    this.#size = added < 0 ? this.#capacity : this.#size + added;
    return added >= 0;
  }

  /** Removes the records that have no key or whose key has a newer record, and also tombstones if `dropsTombstones` is set. */
  sift(records: Uint8Array, count: number, baseOffset: number, dropsTombstones: boolean): SiftedRecords {
    const sifted = this.#tables.siftRecords(this.#table, this.#secret, records, count, baseOffset, dropsTombstones);
    if (sifted === null || sifted === undefined) throw malformedRecords();
    this.#keylessCount += sifted.keyless;
    return sifted;
  }

  /** Gives the memory back. The map is not used any more. */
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
