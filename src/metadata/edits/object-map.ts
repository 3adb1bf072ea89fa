/**
 * The segment objects of a metadata image, by key. Most objects have exactly one reference. To save memory, those are stored without the
 * wrapper that holds the reference count.
 */
import { CowMap, type CowMapEdit } from "../cow-map.ts";
import type { ObjectState } from "../entities.ts";
import type { SegmentObject } from "../range-run.ts";

type Stored = ObjectState | SegmentObject;

export class ObjectMap {
  static readonly EMPTY = new ObjectMap(CowMap.empty());

  readonly #map: CowMap<Stored>;

  constructor(map: CowMap<Stored>) {
    this.#map = map;
  }

  get size(): number {
    return this.#map.size;
  }

  get(key: string): ObjectState | undefined {
    const stored = this.#map.get(key);
    return stored && toState(stored);
  }

  keys(): Generator<string> {
    return this.#map.keys();
  }

  *values(): Generator<ObjectState> {
    for (const stored of this.#map.values()) yield toState(stored);
  }

  edit(): ObjectMapEdit {
    return new ObjectMapEdit(this.#map.edit());
  }
}

export class ObjectMapEdit {
  readonly #map: CowMapEdit<Stored>;

  constructor(map: CowMapEdit<Stored>) {
    this.#map = map;
  }

  get(key: string): ObjectState | undefined {
    const stored = this.#map.get(key);
    return stored && toState(stored);
  }

  set(state: ObjectState): void {
    const { object, references, replacedAtMs } = state;
    this.#map.set(object.key, references === 1 && replacedAtMs === undefined ? object : state);
  }

  delete(key: string): void {
    this.#map.delete(key);
  }

  /**
   * Finishes an edit of the copy-on-write map that describes the bucket's objects, and returns the changed map. No method may be called
   * afterwards.
   */
  done(): ObjectMap {
    return new ObjectMap(this.#map.done());
  }
}

function toState(stored: Stored): ObjectState {
  return "object" in stored ? stored : { object: stored, references: 1 };
}
