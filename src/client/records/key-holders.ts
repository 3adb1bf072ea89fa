/** Finds the partitions in which a key has a value, from the records that a search has found. The pages import this file, so it imports only code that they may share. */
import { includesCompact } from "../../config/topics/cleanup-policy.ts";
import type { SCHEMA_ID_HEADERS } from "../../schema/wire-format.ts";

const KEY_ID_HEADER: (typeof SCHEMA_ID_HEADERS)["key"] = "__key_schema_id";

export interface HeldKey {
  readonly partition: number;
  /** A key with a schema has other bytes for each schema id. */
  readonly keyBase64: string;
  /** The header with the id of the key's schema. Without it, consumers and tables cannot decode the key of the tombstone. */
  readonly headers?: readonly { readonly key: string; readonly valueBase64: string }[];
}

/** The part of a `HeldKey` that comes from the headers of its record. */
export function pickKeyHeaders<Value>(
  headers: readonly { readonly key: string; readonly value: Value | null }[],
  toBase64: (value: Value) => string,
): Pick<HeldKey, "headers"> {
  const header = headers.findLast(({ key }) => key === KEY_ID_HEADER);
  return header === undefined || header.value === null ? {} : { headers: [{ key: header.key, valueBase64: toBase64(header.value) }] };
}

export class KeyHolders {
  readonly #held = new Map<string, HeldKey>();
  /** Whether any record has the key, also a tombstone. */
  isSeen = false;

  /** Takes the records of a partition in order. `isStable`: it is committed, and before all open transactions. */
  add(key: HeldKey, isTombstone: boolean, isStable: boolean): void {
    const id = `${key.partition} ${key.keyBase64}`;
    this.isSeen = true;
    if (!isTombstone) this.#held.set(id, key);
    // Any other tombstone may be aborted.
    else if (isStable) this.#held.delete(id);
  }

  /** The tombstones to write, by partition. */
  list(): HeldKey[] {
    return [...this.#held.values()].sort((left, right) => left.partition - right.partition);
  }
}

/** Returns undefined if the policy compacts. Null stands for a policy that the user may not describe. */
export function explainUncompacted(topic: string, cleanupPolicy: string | null): string | undefined {
  if (cleanupPolicy === null)
    return `the cleanup.policy of topic ${topic} is not known, and a tombstone removes records only if it includes compact`;
  if (includesCompact(cleanupPolicy)) return undefined;
  return `topic ${topic} is not compacted, so a tombstone removes nothing, and the key's records stay readable until retention deletes them`;
}
