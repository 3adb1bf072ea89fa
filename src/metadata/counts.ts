/** Adds `change` to the count of `key`. A key whose count reaches 0 is removed from the map. */
import { assert } from "../base/assert.ts";

export function addCount<Key>(counts: Map<Key, number>, key: Key, change: number): void {
  const count = (counts.get(key) ?? 0) + change;
  assert(count >= 0, "a count fell below zero", typeof key === "string" ? key : undefined);
  if (count === 0) counts.delete(key);
  else counts.set(key, count);
}
