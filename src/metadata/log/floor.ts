/**
 * The floor of the metadata log is the number of its first valid entry (slot). Entries below it are obsolete, even if their objects exist.
 *
 * The floor is needed because a conditional PUT succeeds again once the object was deleted:
 * 1. A controller has applied entry 40, and is then paused for a long time.
 * 2. A new controller writes the entries 41 to 500, and snapshots. It raises the floor to 301, and only then deletes the entries up to 300.
 * 3. The old controller wakes up. Its conditional PUT of entry 41 succeeds, because that object no longer exists.
 * 4. The old controller reads the floor, sees that 41 is below 301, and treats its write as lost.
 *
 * So a writer reads the floor after its PUT, and a reader reads it before applying the entries that it has fetched.
 *
 * The floor is stored as a chain of objects `meta/floor/1, 2, ...`, called steps. Each step is created once, is never deleted, and has a
 * higher floor than the one before. A single overwritten object would not be safe, because a delayed PUT of an earlier controller could
 * lower it. The usual check is one GET of the next step, which returns 404. Each snapshot adds at most one step and names the newest step
 * that it knew, so a reader need not follow the chain from its start.
 *
 * | offset | bytes | field                        |
 * |--------|-------|------------------------------|
 * | 0      | 8     | magic "WEIRFLOR"             |
 * | 8      | 4     | format version, 1            |
 * | 12     | 4     | CRC32C of the rest           |
 * | 16     | 8     | step                         |
 * | 24     | 8     | floor: the first live slot   |
 */
import { assert } from "../../base/assert.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import type { StoreCallOptions } from "../../objectstore/object-store.ts";
import { DamagedBytes } from "../byte-codec.ts";
import type { ImpatientStore } from "./impatient-store.ts";
import { floorKey } from "./keys.ts";
import { beginChecked, mayReadAgain, openChecked, sealChecked, troubleOf } from "./log-batch.ts";

const MAGIC = "WEIRFLOR";
const VERSION = 1;

export class Floor {
  readonly #store: Pick<ImpatientStore, "get" | "createOnce">;
  readonly #crc32c: Crc32c;
  #step = 0;
  #value = 0;

  constructor(store: Pick<ImpatientStore, "get" | "createOnce">, crc32c: Crc32c) {
    this.#store = store;
    this.#crc32c = crc32c;
  }

  /**
   * The metadata log's entries below a certain number are obsolete. Each increase of that number is stored in a new object in
   * `meta/floor/`, and those objects are numbered 1, 2, 3 and so on. This is the number of the newest such object that this broker knows,
   * or 0 if it knows none.
   */
  get step(): number {
    return this.#step;
  }

  /** The number of the first metadata log entry that is not obsolete. The value is cached, so the bucket may already state a higher one. */
  get value(): number {
    return this.#value;
  }

  /**
   * Remembers that the metadata log entries below number `value` are obsolete. The bucket records each increase of this limit in a new,
   * numbered object in `meta/floor/`. `step` is the number of the object that states `value`, so only later objects remain to be read. The
   * call does nothing if this broker already knows that object or a later one.
   */
  startFrom(step: number, value: number): void {
    if (step <= this.#step) return;
    assert(value >= this.#value, `floor ${value} of step ${step} after ${this.#value}`);
    this.#step = step;
    this.#value = value;
  }

  /**
   * Returns the number of the first metadata log entry that is not obsolete, as the bucket's `meta/floor/` objects state it now. Rejects
   * with a Trouble.
   */
  async read(options?: StoreCallOptions): Promise<number> {
    for (let failures = 0; ;) {
      const step = this.#step + 1;
      const key = floorKey(step);
      const bytes = await this.#store.get(key, undefined, { ...options, isAwaited: true });
      if (bytes === undefined) return this.#value;
      // A concurrent call may already have read and applied this `meta/floor/` object while the GET was in flight. The loop then continues
      // with the first object that is still unread.
      if (step <= this.#step) continue;
      try {
        this.startFrom(step, this.#decode(bytes, key, step));
      } catch (error) {
        if (!mayReadAgain(error, ++failures)) throw error;
      }
    }
  }

  /** Declares the metadata log entries below number `value` obsolete. Resolves once the bucket records that limit or a higher one. */
  async raise(value: number, options?: StoreCallOptions): Promise<void> {
    while ((await this.read(options)) < value) {
      const step = this.#step + 1;
      const writer = beginChecked(MAGIC, VERSION);
      writer.i64(step);
      writer.i64(value);
      // This conditional PUT declares the metadata log entries below `value` obsolete. Another broker may create the same object first, so
      // the PUT's result is ignored and the loop reads the object back. If that object holds a number below `value`, the loop tries again
      // with the next object key.
      await this.#store.createOnce(floorKey(step), sealChecked(writer, this.#crc32c), options);
    }
  }

  #decode(bytes: Uint8Array, key: string, step: number): number {
    try {
      const reader = openChecked(bytes, MAGIC, VERSION, this.#crc32c);
      const found = reader.i64();
      const value = reader.i64();
      reader.expectEnd();
      if (found !== step || value < this.#value) throw new DamagedBytes(`step ${found} with floor ${value} after floor ${this.#value}`);
      return value;
    } catch (error) {
      throw troubleOf(error, key);
    }
  }
}
