/**
 * Lists the objects that one pass of the garbage collector deletes from the bucket. Pages are paged in depth first, and only when their
 * members are needed for the next request. So a deleted topic of any size adds a bounded number of objects to the image, and the image is
 * all that the next controller needs to go on.
 */
import type { Trouble } from "../../base/trouble.ts";
import type { ObjectState } from "../../metadata/entities.ts";
import { depthOf } from "../../metadata/pages/page-members.ts";
import type { SegmentObject } from "../../metadata/range-run.ts";
import type { DeadPages } from "./dead-pages.ts";
import { MAX_KEYS_PER_REQUEST } from "./paced-deletion.ts";
import { REPLACED_PER_PAGE } from "./replaced-paging.ts";

/** No page is paged in while so many objects wait for their deletion, which the store may refuse. */
const MAX_DUE_OBJECTS = 10_000;
const PAGES_AT_ONCE = 64;

export interface DueObjectsOptions {
  readonly pages: Pick<DeadPages, "pageIn" | "isPassedOver">;
  /** By the newest image. Undefined: it has references, is kept, or is not there. */
  readonly findDue: (key: string) => ObjectState | undefined;
  readonly mayPageIn: () => boolean;
}

export class DueObjects {
  /** With all that the pages list. */
  readonly objectCount: number;
  /** The first one of reading a page. */
  trouble: Trouble | undefined;
  readonly #options: DueObjectsOptions;
  readonly #keys: string[] = [];
  /** A stack, with the shallowest on top. */
  readonly #pages: SegmentObject[] = [];
  /** Handed out, and not confirmed as deleted. */
  #askedCount = 0;

  /** The grace period of `keys` has passed. That holds for their members too, which no reader can have found since. */
  constructor(keys: Iterable<string>, options: DueObjectsOptions) {
    this.#options = options;
    this.#add(keys);
    this.objectCount = this.#pages.reduce((sum, { page }) => sum + 1 + page!.objectCount, this.#keys.length);
  }

  /** The pages that are left when the pass has ended. */
  get pageKeys(): readonly string[] {
    return this.#pages.map(({ key }) => key);
  }

  noteDeleted(count: number): void {
    this.#askedCount -= count;
  }

  /** The keys for one request at a time. Rejects with the Trouble of the channel. */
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

  /** False: this pass pages in no more. */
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
