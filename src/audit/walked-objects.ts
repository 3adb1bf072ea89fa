/**
 * A compact set of the segment objects that pages list. It takes four bytes for each object, because
 * a petabyte has 100 million objects, whose keys would not fit into memory. Each key contains a counter of the broker that wrote it. That
 * counter is the object's index in an array for that writer. The array entry holds a hash of the key and size, and what the object is used
 * for.
 */
import type { ObjectInfo } from "../objectstore/object-store.ts";
import type { PlacedRange } from "./page-walk.ts";

/**
 * What an object can be used for. A table entry stores the index into this list plus 1. An object can be found with several uses, because
 * forked topics may share a page and use only part of what it lists. The use that comes first in this list then wins.
 */
const USES = ["referenced", "keptAfterMerge", "garbage"] as const;
export type WalkedUse = (typeof USES)[number];

const USE_MASK = 3;
const LISTED = 4;
const HASH_MASK = ~(USE_MASK | LISTED);
const CHUNK_ENTRIES = 1_024;
const COUNTED_KEY = /^(.*)-(\d{1,16})-[0-9a-f]{16}(?:-[a-z]+)*$/;

type SizedKey = Pick<ObjectInfo, "key" | "sizeBytes">;

export function useOf({ range, log }: PlacedRange): WalkedUse {
  if (log !== undefined) return "referenced";
  return range.replacedAtMs === undefined ? "garbage" : "keptAfterMerge";
}

export class WalkedObjects {
  readonly #chunks = new Map<string, Int32Array>();
  /** The number of objects that partitions use, but that the listing of the bucket has not returned yet. */
  #unlistedCount = 0;

  get hasUnlisted(): boolean {
    return this.#unlistedCount > 0;
  }

  add(placed: PlacedRange): void {
    const { object } = placed.range;
    const { name, at, length } = locate(object.key);
    const chunk = this.#chunks.getOrInsertComputed(name, () => new Int32Array(length));
    const use = USES.indexOf(useOf(placed)) + 1;
    const before = chunk[at]! & USE_MASK;
    if (before !== 0 && before <= use) return;
    chunk[at] = hashOf(object) | use;
    if (use === 1) this.#unlistedCount += 1;
  }

  /** Returns what the object is used for, or undefined if no object with this key and size was added. */
  getUse(object: SizedKey): WalkedUse | undefined {
    return USES[(this.#get(object) & USE_MASK) - 1];
  }

  /** Marks an object as seen in the bucket's listing, and returns its use like `getUse`. */
  markListed(object: SizedKey): WalkedUse | undefined {
    if (this.isUnlisted(object)) {
      const { name, at } = locate(object.key);
      this.#chunks.get(name)![at]! |= LISTED;
      this.#unlistedCount -= 1;
    }
    return this.getUse(object);
  }

  /** Returns whether a partition uses the object, but the listing of the bucket has not returned it with the expected size. */
  isUnlisted(object: SizedKey): boolean {
    return (this.#get(object) & ~HASH_MASK) === 1;
  }

  #get(object: SizedKey): number {
    const { name, at } = locate(object.key);
    const entry = this.#chunks.get(name)?.[at] ?? 0;
    return (entry & HASH_MASK) === hashOf(object) ? entry : 0;
  }
}

function locate(key: string): { readonly name: string; readonly at: number; readonly length: number } {
  const [, writer, count] = COUNTED_KEY.exec(key) ?? [];
  if (count === undefined) return { name: key, at: 0, length: 1 };
  return { name: `${writer} ${Math.floor(Number(count) / CHUNK_ENTRIES)}`, at: Number(count) % CHUNK_ENTRIES, length: CHUNK_ENTRIES };
}

function hashOf({ key, sizeBytes }: SizedKey): number {
  return Bun.hash.xxHash32(`${key} ${sizeBytes}`) & HASH_MASK;
}
