/**
 * Lists the objects that one pass of the garbage collector deletes from the bucket.
 * Some are listed only in *pages*, which are objects that list other objects. Pages are loaded into the metadata depth first, and only when
 * the next delete request needs more keys. So deleting a topic of any size adds a bounded number of objects to the metadata in memory. A
 * new controller can continue from that metadata alone.
 */
import type { Trouble } from "../../base/trouble.ts";
import type { ObjectState } from "../../metadata/entities.ts";
import { depthOf } from "../../metadata/pages/page-members.ts";
import type { SegmentObject } from "../../metadata/range-run.ts";
import type { DeadPages } from "./dead-pages.ts";
import { MAX_KEYS_PER_REQUEST } from "./paced-deletion.ts";
import { REPLACED_PER_PAGE } from "./replaced-paging.ts";

/**
 * While this many objects wait for their deletion, no more are loaded from the lists of objects in the bucket (metadata pages). That limits
 * memory use if the store rejects deletions.
 */
const MAX_DUE_OBJECTS = 10_000;
const PAGES_AT_ONCE = 64;

export interface DueObjectsOptions {
  readonly pages: Pick<DeadPages, "pageIn" | "isPassedOver">;
  /** Looks up an object in the newest metadata. Returns undefined if it is unknown, still referenced, or not yet due for deletion. */
  readonly findDue: (key: string) => ObjectState | undefined;
  readonly mayPageIn: () => boolean;
}

export class DueObjects {
  /** How many objects this garbage collection has to delete, including those that are known only from lists in the bucket (pages). */
  readonly objectCount: number;
  /** The first error that occurred while a list of older objects (a metadata page) was read from the bucket. */
  trouble: Trouble | undefined;
  readonly #options: DueObjectsOptions;
  readonly #keys: string[] = [];
  /**
   * The stack of lists of older objects (metadata pages) that are still to be loaded. Lists can be nested, and those with the fewest levels
   * inside them are on top.
   */
  readonly #pages: SegmentObject[] = [];
  /** How many keys were handed out for deletion and are not yet confirmed as deleted. */
  #askedCount = 0;

  /**
   * Takes the keys of objects that have been unreferenced for the whole grace period. If such an object lists older objects (a page), those
   * can be deleted at once too. Readers could find them only through that list.
   */
  constructor(keys: Iterable<string>, options: DueObjectsOptions) {
    this.#options = options;
    this.#add(keys);
    this.objectCount = this.#pages.reduce((sum, { page }) => sum + 1 + page!.objectCount, this.#keys.length);
  }

  /**
   * The keys of the unreferenced metadata pages (lists of older objects) that are not loaded yet. The next garbage collection continues
   * with them.
   */
  get pageKeys(): readonly string[] {
    return this.#pages.map(({ key }) => key);
  }

  noteDeleted(count: number): void {
    this.#askedCount -= count;
  }

  /**
   * Yields the keys for one delete request at a time. Some are first read from objects that list other objects (metadata pages). Rejects if
   * such a list cannot be sent to the controller.
   */
  async *requests(): AsyncGenerator<readonly string[]> {
    for (let canPageIn = true; ; ) {
      while (canPageIn && this.#keys.length < MAX_KEYS_PER_REQUEST) canPageIn = await this.#pageIn();
      if (this.#keys.length === 0) return;
      const keys = this.#keys.splice(-MAX_KEYS_PER_REQUEST).filter((key) => this.#options.findDue(key) !== undefined);
      this.#askedCount += keys.length;
      if (keys.length > 0) yield keys;
    }
  }

  #add(keys: Iterable<string>): void {
    for (const key of keys) {
      const object = this.#options.findDue(key)?.object;
      if (object === undefined) continue;
      if (object.page === undefined) this.#keys.push(key);
      else if (!this.#options.pages.isPassedOver(key)) this.#pages.push(object);
    }
    this.#pages.sort((left, right) => depthOf(right) - depthOf(left));
  }

  /**
   * Finds more objects to delete, by loading the next lists of older objects (metadata pages) from the bucket. Returns false if this
   * garbage collection should load no more.
   */
  async #pageIn(): Promise<boolean> {
    const { pages, findDue, mayPageIn } = this.#options;
    if (!mayPageIn()) return false;
    const taken: SegmentObject[] = [];
    let dueCount = this.#keys.length + this.#askedCount;
    while (this.#pages.length > 0 && taken.length < PAGES_AT_ONCE && dueCount < MAX_DUE_OBJECTS) {
      const object = findDue(this.#pages.pop()!.key)?.object;
      if (object?.page === undefined) continue;
      taken.push(object);
      dueCount += Math.min(object.page.objectCount, REPLACED_PER_PAGE);
    }
    if (taken.length === 0) return false;
    const { keys, trouble } = await pages.pageIn(taken);
    this.trouble ??= trouble;
    this.#add(keys);
    return trouble === undefined || keys.length > 0;
  }
}
