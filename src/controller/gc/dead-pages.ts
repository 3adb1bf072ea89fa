/**
 * A *page* is an object that lists older objects, so that their metadata need not stay in memory. When nothing refers to a page any more,
 * this file loads the page's list back into the metadata. The listed objects can then be deleted (rule D1 of `metadata/pages/README.md`).
 * If a page cannot be read, it and all objects that it lists are kept, and the read is retried later.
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
   * A metadata page is an object that lists data objects, so that brokers need not keep their metadata in memory. These are the keys of the
   * pages that were loaded back into memory, and of the data objects that they list.
   */
  readonly keys: readonly string[];
  /**
   * The first object store error that occurred while metadata pages were read from the bucket. A metadata page is an object that lists data
   * objects, so that brokers need not keep their metadata in memory. A failed read is retried later.
   */
  readonly trouble: Trouble | undefined;
}

const READ_AGAIN_AFTER_MS = 600_000;

export class DeadPages {
  readonly #deps: DeadPagesDependencies;
  /**
   * When this broker last tried to read each missing or damaged metadata page, by the page's key. A metadata page is an object that lists
   * data objects, so that brokers need not keep their metadata in memory.
   */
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
   * Loads metadata pages back into the cluster's metadata. A metadata page is an object that lists data objects, so that brokers need not
   * keep their metadata in memory. The pages are read from the bucket in parallel, and their lists are sent to the controller. Rejects if
   * they cannot be sent.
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
   * Reads a metadata page, which is an object that lists data objects so that brokers need not keep their metadata in memory. Returns the
   * page's list, or undefined if the page is missing or damaged. Rejects if the object store fails.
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
      // A metadata page (an object that lists data objects) is missing or damaged. Another controller may have just deleted the page on
      // purpose. So this broker first catches up with the metadata log, and reports an error only if the metadata still refers to the page.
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
