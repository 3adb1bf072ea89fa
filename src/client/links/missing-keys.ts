/**
 * Compares a compacted partition on a link's two clusters, and tracks the records that only one of them has. Such a record is forgotten
 * when a later record has the same key, because log compaction then explains its absence.
 *
 * To bound memory, one pass over the log tracks a limited number of keys. If there are more, it drops half of the keys, chosen by hash, and
 * leaves those to a later pass.
 */
import type { WhichCluster } from "./cluster-view.ts";

export interface MissingRecord {
  readonly offset: number;
  readonly lacking: WhichCluster;
}

/** A subset of all record keys: those whose hash modulo `divisor` equals `remainder`. */
export interface KeySlice {
  readonly divisor: number;
  readonly remainder: number;
}

export const ALL_KEYS: KeySlice = { divisor: 1, remainder: 0 };

const hashOf = (key: Uint8Array): number => Number(Bun.hash.wyhash(key) >> 11n);

export class MissingKeys {
  /** The sets of key hashes that this pass has dropped. Later passes must check them. */
  readonly laterSlices: KeySlice[] = [];
  readonly #maxKeys: number;
  /** The missing records, keyed by the hash of the record's key. The map is in offset order. */
  readonly #records = new Map<number, MissingRecord>();
  #slice: KeySlice;

  constructor(slice: KeySlice, maxKeys: number) {
    this.#slice = slice;
    this.#maxKeys = maxKeys;
  }

  get first(): MissingRecord | undefined {
    return this.#records.values().next().value;
  }

  get isEmpty(): boolean {
    return this.#records.size === 0;
  }

  /** Forgets the missing record with this key, if there is one. A later record has the same key, so log compaction may have removed it. */
  supersede(key: Uint8Array | null): void {
    if (key !== null && !this.isEmpty) this.#records.delete(hashOf(key));
  }

  add(key: Uint8Array, record: MissingRecord): void {
    const hash = hashOf(key);
    if (hash % this.#slice.divisor !== this.#slice.remainder) return;
    this.#records.set(hash, record);
    while (this.#records.size > this.#maxKeys) this.#halve();
  }

  #halve(): void {
    const { divisor, remainder } = this.#slice;
    this.#slice = { divisor: 2 * divisor, remainder };
    this.laterSlices.push({ divisor: 2 * divisor, remainder: remainder + divisor });
    for (const hash of this.#records.keys()) if (hash % (2 * divisor) !== remainder) this.#records.delete(hash);
  }
}
