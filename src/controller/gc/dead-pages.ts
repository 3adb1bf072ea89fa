/**
 * A *page* is an object that lists older objects, so that their metadata need not stay in memory. When nothing refers to a page any more,
 * this file loads its list back into the metadata, so that those objects can be deleted (rule D1 of `metadata/pages/README.md`).
 * A page that cannot be read is kept with all that it lists, and is read again later.
 */

import type { Crc32c } from "../../base/crc32c.ts";
import { keepTrouble, type Trouble } from "../../base/trouble.ts";
import type { PageMember } from "../../metadata/pages/page-members.ts";
import { PAGE_DAMAGED, PAGE_MISSING, pageMissing, readPage } from "../../metadata/pages/page-reader.ts";
import type { SegmentObject } from "../../metadata/range-run.ts";
import type { Metrics } from "../../telemetry/telemetry.ts";
import type { SweepDependencies } from "./sweep-times.ts";

export interface DeadPagesDependencies extends Pick<SweepDependencies, "log" | "store" | "channel" | "clock" | "logger"> {
  readonly metrics: Metrics;
  readonly crc32c: Crc32c;
  readonly isActiveController: () => boolean;
}

export interface PagedIn {
  /**
   * The keys of the lists of older objects (metadata pages) that were loaded, and of the objects on those lists. The metadata in memory now
   * has each of them as an ordinary object.
   */
  readonly keys: readonly string[];
  /** The first error of the object store while lists of older objects (metadata pages) were read. Such a list is read again later. */
  readonly trouble: Trouble | undefined;
}

const READ_AGAIN_AFTER_MS = 600_000;

export class DeadPages {
  readonly #deps: DeadPagesDependencies;
  /** Maps the key of each missing or damaged list of older objects (a metadata page) to the time of the last attempt to read it. */
  readonly #unreadable = new Map<string, number>();

  constructor(dependencies: DeadPagesDependencies) {
    this.#deps = dependencies;
    dependencies.metrics.observedGauge(
      "weir_undeletable_pages",
      "Metadata pages without references that are missing or damaged, so that the objects which they list cannot be deleted. Only the controller reports them.",
      () => (dependencies.isActiveController() ? this.#countUnreadable() : 0),
    );
  }

  isPassedOver(key: string): boolean {
    return this.#deps.clock.monotonicMs() - (this.#unreadable.get(key) ?? Number.NEGATIVE_INFINITY) < READ_AGAIN_AFTER_MS;
  }

  /**
   * Reads lists of older objects (metadata pages) from the bucket in parallel, and adds the listed objects to the metadata with one request
   * to the controller. Rejects if that request cannot be sent.
   */
  async pageIn(pages: readonly SegmentObject[]): Promise<PagedIn> {
    let trouble: Trouble | undefined;
    const tryRead = (page: SegmentObject) =>
      this.#read(page).catch((error: unknown) => {
        trouble ??= keepTrouble(error);
        return undefined;
      });
    const lists = await Promise.all(pages.map(tryRead));
    const keys = await Promise.all(pages.map(({ key }, index) => this.#submit(key, lists[index])));
    return { keys: keys.flat(), trouble };
  }

  async #submit(objectKey: string, members: readonly PageMember[] | undefined): Promise<readonly string[]> {
    if (members === undefined) return [];
    const outcome = await this.#deps.channel.submit({ kind: "page-in", objectKey, stream: undefined, members });
    return outcome.kind === "refused" ? [] : [objectKey, ...members.map(({ object }) => object.key)];
  }

  /**
   * Reads a list of older objects (a metadata page) from the bucket. Returns undefined if it is missing or damaged. Rejects if the object
   * store fails.
   */
  async #read({ key, page }: SegmentObject): Promise<readonly PageMember[] | undefined> {
    const { store, crc32c, log, logger, clock } = this.#deps;
    try {
      const members = await readPage(store, crc32c, key, page!.hash);
      if (members === undefined) throw pageMissing(key);
      this.#unreadable.delete(key);
      return members;
    } catch (error) {
      const { code, message } = keepTrouble(error);
      if (code !== PAGE_MISSING && code !== PAGE_DAMAGED) throw error;
      // Another controller may have just loaded and deleted this list of older objects (a page). So it counts as lost only if the newest
      // metadata still has it.
      await log.readToEnd();
      if (!this.#isPage(key)) return undefined;
      const fields = { objectKey: key, code, count: page!.objectCount };
      if (!this.#unreadable.has(key))
        logger.error("objects.page-unreadable", `${message}; the objects that it lists are not deleted`, fields);
      this.#unreadable.set(key, clock.monotonicMs());
      return undefined;
    }
  }

  #isPage(key: string): boolean {
    return this.#deps.log.image.getObject(key)?.object.page !== undefined;
  }

  #countUnreadable(): number {
    for (const key of this.#unreadable.keys()) if (!this.#isPage(key)) this.#unreadable.delete(key);
    return this.#unreadable.size;
  }
}
