/**
 * The checksum of the cluster's metadata while a metadata log entry is being applied. It is the sum of the hashes of all items, such as
 * topics and objects. So a change subtracts the old item's hash and adds the new one's, and need not visit the rest.
 */
import { type Entity, hashEntity } from "./entities.ts";

export class ImageHash {
  /** The sum of the hashes of all topics, objects and other items in the metadata. It is truncated to 64 bits only when it is read. */
  #value: bigint;

  constructor(value: bigint) {
    this.#value = value;
  }

  get value(): bigint {
    return BigInt.asUintN(64, this.#value);
  }

  /**
   * Updates the hash of the whole metadata after one item, such as a topic, has changed. `before` is undefined for a new item, and `after`
   * is undefined for a removed one.
   */
  replace<Value>(entity: Entity<Value>, before: NoInfer<Value> | undefined, after: NoInfer<Value> | undefined): void {
    if (before !== undefined) this.#value -= hashEntity(entity, before);
    if (after !== undefined) this.#value += hashEntity(entity, after);
  }
}
