/** The hash of a metadata image while it changes: the sum of its entities' hashes, so that a change costs what it touches. */
import { type Entity, hashEntity } from "./entities.ts";

export class ImageHash {
  /** It is cut to 64 bits when it is read. */
  #value: bigint;

  constructor(value: bigint) {
    this.#value = value;
  }

  get value(): bigint {
    return BigInt.asUintN(64, this.#value);
  }

  /** Undefined: there is no such entity. */
  replace<Value>(entity: Entity<Value>, before: NoInfer<Value> | undefined, after: NoInfer<Value> | undefined): void {
    if (before !== undefined) this.#value -= hashEntity(entity, before);
    if (after !== undefined) this.#value += hashEntity(entity, after);
  }
}
