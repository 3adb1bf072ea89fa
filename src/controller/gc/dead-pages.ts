/**
 * Loads the object lists of unreferenced metadata pages back into the image, so that those objects can be deleted (rule D1 of
 * `metadata/pages/README.md`). A page that cannot be read stays in the image with all that it lists, and is read again later.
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
  /** Now ordinary objects of the image: the members, and the pages that listed them. */
  readonly keys: readonly string[];
  /** The store's error for a page that is still to be paged in. */
  readonly trouble: Trouble | undefined;
}

const READ_AGAIN_AFTER_MS = 600_000;

export class DeadPages {
  readonly #deps: DeadPagesDependencies;
  /** Missing or damaged pages, with the time of the last attempt. */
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

  /** Reads them at once, and pages them in with one request. Rejects with the Trouble of the channel. */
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

  /** Undefined: it is missing or damaged. Rejects with the store's Trouble. */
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
      // Another controller may have paged it in and deleted it.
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
