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
import { MAX_KEYS_PER_REQUEST } from "./limited-deletion.ts";
import { REPLACED_PER_PAGE } from "./replaced-paging.ts";

/**
 * Limits how many objects may wait for their deletion during a garbage collection. At this number, the collector stops finding more by
 * reading metadata pages, which are S3 objects that list other objects. That bounds memory use if the store rejects deletions.
 */
const MAX_DUE_OBJECTS = 10_000;
const PAGES_AT_ONCE = 64;

export interface DueObjectsOptions {
  readonly pages: Pick<DeadPages, "pageIn" | "isPassedOver">;
  /**
   * Returns the current metadata of the S3 object `key` if garbage collection may delete it now. Returns undefined if the object is
   * unknown, still referenced, or not yet due for deletion.
   */
  readonly findDue: (key: string) => ObjectState | undefined;
  readonly mayPageIn: () => boolean;
}

export class DueObjects {
  /**
   * How many objects this garbage collection has to delete. It includes those that are listed only in metadata pages, which are S3 objects
   * that list other objects.
   */
  readonly objectCount: number;
  /** The first error that this garbage collection met while it read a metadata page, which is an S3 object that lists other objects. */
  trouble: Trouble | undefined;
  readonly #options: DueObjectsOptions;
  readonly #keys: string[] = [];
  /**
   * The unreferenced metadata pages that garbage collection still has to read. A page is an S3 object that lists data objects or other
   * pages. The array is a stack: pages that list only data objects are taken first, then pages that list such pages, and so on.
   */
  readonly #pages: SegmentObject[] = [];
  /** How many objects the caller was told to delete from the bucket, and has not yet reported as deleted. */
  #askedCount = 0;

  /**
   * `keys` are the objects that have been unreferenced for long enough to be deleted. Some may be metadata pages, which are S3 objects that
   * list other objects. The listed objects need no waiting period of their own, because readers could find them only through the page.
   */
  constructor(keys: Iterable<string>, options: DueObjectsOptions) {
    this.#options = options;
    this.#add(keys);
    this.objectCount = this.#pages.reduce((sum, { page }) => sum + 1 + page!.objectCount, this.#keys.length);
  }

  /**
   * The keys of the unreferenced metadata pages (S3 objects that list other objects) that this garbage collection has not read. The next
   * garbage collection continues with them.
   */
  get pageKeys(): readonly string[] {
    return this.#pages.map(({ key }) => key);
  }

  noteDeleted(count: number): void {
    this.#askedCount -= count;
  }

  /**
   * Yields the keys of the objects to delete, one S3 delete request at a time. Some keys must first be read from metadata pages, which are
   * S3 objects that list other objects. Rejects if the list in a page cannot be sent to the controller.
   */
  async *requests(): AsyncGenerator<readonly string[]> {
    for (let canPageIn = true; ;) {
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
   * Finds more objects to delete, by reading the next unreferenced metadata pages. A page is an S3 object that lists other objects. Returns
   * false if this garbage collection should read no more pages.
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
