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

/** No more pages are loaded while this many objects wait for their deletion. That limits memory use if the store rejects deletions. */
const MAX_DUE_OBJECTS = 10_000;
const PAGES_AT_ONCE = 64;

export interface DueObjectsOptions {
  readonly pages: Pick<DeadPages, "pageIn" | "isPassedOver">;
  /** Looks up an object in the newest metadata. Returns undefined if it is unknown, still referenced, or not yet due for deletion. */
  readonly findDue: (key: string) => ObjectState | undefined;
  readonly mayPageIn: () => boolean;
}

export class DueObjects {
  /** How many objects the pass has to delete, including all that the pages list. */
  readonly objectCount: number;
  /** The first error that occurred while a page was read. */
  trouble: Trouble | undefined;
  readonly #options: DueObjectsOptions;
  readonly #keys: string[] = [];
  /** The pages that are still to be loaded, as a stack. Those with the fewest levels of pages below them are on top. */
  readonly #pages: SegmentObject[] = [];
  /** How many keys were handed out for deletion and are not yet confirmed as deleted. */
  #askedCount = 0;

  /**
   * `keys` are unreferenced objects whose grace period has passed. The objects that a page lists need no grace period of their own, because
   * no reader can have found them since the page lost its last reference.
   */
  constructor(keys: Iterable<string>, options: DueObjectsOptions) {
    this.#options = options;
    this.#add(keys);
    this.objectCount = this.#pages.reduce((sum, { page }) => sum + 1 + page!.objectCount, this.#keys.length);
  }

  /** The keys of the pages that this pass has not loaded. The next pass continues with them. */
  get pageKeys(): readonly string[] {
    return this.#pages.map(({ key }) => key);
  }

  noteDeleted(count: number): void {
    this.#askedCount -= count;
  }

  /** Yields the keys for one delete request at a time. Rejects if a page's list cannot be sent to the controller. */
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

  /** Loads the next few pages into the metadata. Returns false if this pass should load no more. */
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
