/**
 * Finds the partitions in which a key still has a value, so that deleting the key can write a tombstone to each. Its input is the records
 * that a search for the key has found. The console's browser code imports this file, so it may import only code that runs in a browser too.
 */
import { includesCompact } from "../../config/topics/cleanup-policy.ts";
import type { SCHEMA_ID_HEADERS } from "../../schema/wire-format.ts";

const KEY_ID_HEADER: (typeof SCHEMA_ID_HEADERS)["key"] = "__key_schema_id";

export interface HeldKey {
  readonly partition: number;
  /** The key's bytes. A key with a schema has different bytes for each schema id, so one partition can have several. */
  readonly keyBase64: string;
  /** The header with the id of the key's schema. Without it, consumers and tables cannot decode the key of the tombstone. */
  readonly headers?: readonly { readonly key: string; readonly valueBase64: string }[];
}

/**
 * Picks the header with the id of the key's schema from a record's headers, so that the tombstone for that key can carry it too. Returns {}
 * if the record has no such header.
 */
export function pickKeyHeaders<Value>(
  headers: readonly { readonly key: string; readonly value: Value | null }[],
  toBase64: (value: Value) => string,
): Pick<HeldKey, "headers"> {
  const header = headers.findLast(({ key }) => key === KEY_ID_HEADER);
  return header === undefined || header.value === null ? {} : { headers: [{ key: header.key, valueBase64: toBase64(header.value) }] };
}

export class KeyHolders {
  readonly #held = new Map<string, HeldKey>();
  /** Whether any record with the searched key was found, even if it was only a tombstone. */
  isSeen = false;

  /**
   * Adds a record that the search has found. The records of each partition must be added in offset order. `isStable` means that the record
   * is committed, and precedes all open transactions.
   */
  add(key: HeldKey, isTombstone: boolean, isStable: boolean): void {
    const id = `${key.partition} ${key.keyBase64}`;
    this.isSeen = true;
    if (!isTombstone) this.#held.set(id, key);
    // A tombstone counts only if it is committed and below the last stable offset (`isStable`). Any other may still be aborted, and the key
    // would then keep its value.
    else if (isStable) this.#held.delete(id);
  }

  /** Returns the keys that still have a value, sorted by partition. Each of them needs a tombstone. */
  list(): HeldKey[] {
    return [...this.#held.values()].sort((left, right) => left.partition - right.partition);
  }
}

/**
 * Returns a warning that a tombstone may remove nothing, or undefined if the topic is compacted. `cleanupPolicy` is null if the user may
 * not describe it.
 */
export function explainUncompacted(topic: string, cleanupPolicy: string | null): string | undefined {
  if (cleanupPolicy === null)
    return `the cleanup.policy of topic ${topic} is not known, and a tombstone removes records only if it includes compact`;
  if (includesCompact(cleanupPolicy)) return undefined;
  return `topic ${topic} is not compacted, so a tombstone removes nothing, and the key's records stay readable until retention deletes them`;
}
