/**
 * The mutable table of segment objects that is used while a metadata log entry is applied. It keeps each object's reference count, and
 * updates the checksum of the cluster's metadata.
 */
import { assert } from "../../base/assert.ts";
import type { CowMapEdit } from "../cow-map.ts";
import { ENTITY, type ObjectState, type PartitionState } from "../entities.ts";
import type { ImageParts } from "../image.ts";
import type { ImageHash } from "../image-hash.ts";
import type { SegmentObject } from "../range-run.ts";
import type { ObjectMapEdit } from "./object-map.ts";

export class ObjectEdits {
  readonly #hash: ImageHash;
  readonly #objects: ObjectMapEdit;
  readonly #garbage: CowMapEdit<ObjectState>;

  constructor({ objects, garbage }: Pick<ImageParts, "objects" | "garbage">, hash: ImageHash) {
    this.#hash = hash;
    this.#objects = objects.edit();
    this.#garbage = garbage.edit();
  }

  done(): Pick<ImageParts, "objects" | "garbage"> {
    return { objects: this.#objects.done(), garbage: this.#garbage.done() };
  }

  get(key: string): ObjectState | undefined {
    return this.#objects.get(key);
  }

  require(key: string): ObjectState {
    const state = this.#objects.get(key);
    assert(state !== undefined, "no object", key);
    return state;
  }

  /** Adds a new segment object to the metadata, with a reference count of 0. */
  add(object: SegmentObject): void {
    assert(this.#objects.get(object.key) === undefined, "an object enters the image twice", object.key);
    this.#hash.replace(ENTITY.page, undefined, pageEntityOf(object));
    this.#set({ object, references: 0 }, undefined);
  }

  remove(key: string): void {
    const state = this.#objects.get(key);
    assert(state !== undefined && state.references === 0, "an object is removed with references", key, state?.references);
    this.#hash.replace(ENTITY.object, state, undefined);
    this.#hash.replace(ENTITY.page, pageEntityOf(state.object), undefined);
    if (state.replacedAtMs !== undefined)
      this.#hash.replace(ENTITY.replaced, { objectNumber: state.object.number, replacedAtMs: state.replacedAtMs }, undefined);
    this.#objects.delete(key);
    this.#garbage.delete(key);
  }

  /** Adds `change` to the object's reference count. `change` may be negative. */
  refer(object: SegmentObject, change: number): void {
    if (change === 0) return;
    const before = this.#objects.get(object.key);
    assert(before !== undefined && before.references + change >= 0, "references to an object fall below zero", object.key, change);
    this.#set({ object, references: before.references + change }, before);
  }

  /**
   * Adds (`sign` 1) or removes (`sign` -1) one reference for each offset range and checkpoint of these partitions. The references are
   * summed first, so that an object with ranges of many partitions is updated once.
   */
  referAll(partitions: readonly PartitionState[], sign: 1 | -1): void {
    const references = new Map<SegmentObject, number>();
    const count = (object: SegmentObject): void => void references.set(object, (references.get(object) ?? 0) + 1);
    for (const { ranges, checkpoint } of partitions) {
      for (const { object } of ranges) count(object);
      if (checkpoint !== undefined) count(checkpoint.object);
    }
    for (const [object, all] of references) this.refer(object, sign * all);
  }

  /**
   * Removes `count` references from a segment object whose records were copied to a new object by merging or log compaction. If no
   * reference is left, the time `replacedAtMs` is stored with the old object, which is kept for a while from then on.
   */
  release(object: SegmentObject, count: number, replacedAtMs: number): void {
    this.refer(object, -count);
    const state = this.#objects.get(object.key)!;
    if (state.references > 0) return;
    this.#hash.replace(ENTITY.replaced, undefined, { objectNumber: object.number, replacedAtMs });
    this.#objects.set({ ...state, replacedAtMs });
    this.#garbage.set(object.key, { ...state, replacedAtMs });
  }

  #set(state: ObjectState, before: ObjectState | undefined): void {
    this.#hash.replace(ENTITY.object, before, state);
    this.#objects.set(state);
    if (state.references === 0) this.#garbage.set(state.object.key, state);
    else if (before?.references === 0) this.#garbage.delete(state.object.key);
  }
}

function pageEntityOf({ number, page }: SegmentObject) {
  return page && { objectNumber: number, note: page };
}
