/**
 * The set of segment objects that the metadata pages list, in four bytes each. A petabyte has 100 million, whose keys do not fit into
 * memory. A writer counts its keys, so the count is an object's place in a table. The entry has a hash of its key and size, and what it is
 * used for.
 */
import type { ObjectInfo } from "../objectstore/object-store.ts";
import type { PlacedRange } from "./page-walk.ts";

/** An entry stores the index into this list plus 1. An earlier use wins, because forks share pages that they use in part. */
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
  /** The number of referenced objects that the listing has not shown yet. */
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

  /** Returns undefined if the walk has found no object with this key and size. */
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

  /** Whether the object was referenced, and the listing lacks it or has another size. */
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
