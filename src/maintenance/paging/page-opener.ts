/**
 * The metadata of old offset ranges is moved from memory to pages in the bucket. This class loads it back. That is
 * needed before those ranges can be rewritten, and when a page may list deleted records (rule I4 in `metadata/pages/README.md`).
 */
import { assert } from "../../base/assert.ts";
import { Trouble } from "../../base/trouble.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import type { PageMember } from "../../metadata/pages/page-members.ts";
import { type PageReader, pageMissing } from "../../metadata/pages/page-reader.ts";
import type { RangeEntry } from "../../metadata/range-run.ts";
import type { StreamId } from "../../storage/types.ts";
import type { Counter, Metrics } from "../../telemetry/telemetry.ts";

export interface PageOpenerOptions {
  readonly metadata: {
    readonly image: ClusterImage;
    readonly pages: Pick<PageReader, "read">;
    pageIn(objectKey: string, stream: StreamId, members: readonly PageMember[]): Promise<string | undefined>;
  };
  readonly metrics: Metrics;
}

export class PageOpener {
  readonly #metadata: PageOpenerOptions["metadata"];
  readonly #pagedIn: Counter;

  constructor({ metadata, metrics }: PageOpenerOptions) {
    this.#metadata = metadata;
    this.#pagedIn = metrics.counter("weir_pages_paged_in_total", "Metadata pages that this broker has loaded back into memory.");
  }

  /**
   * Reads a page, and has the controller put the offset ranges that it lists back into the in-memory
   * metadata. Returns false if somebody else has already done so. Rejects with a Trouble.
   */
  async pageIn(stream: StreamId, { object, baseOffset }: RangeEntry): Promise<boolean> {
    const isNamed = (): boolean => this.#find(stream, baseOffset)?.object.key === object.key;
    const members = await this.#metadata.pages.read(object.key, object.page!.hash);
    if (!isNamed()) return false;
    if (members === undefined) throw pageMissing(object.key);
    const refusal = await this.#metadata.pageIn(object.key, stream, members);
    if (refusal === undefined) this.#pagedIn.add(1);
    else if (isNamed()) throw new Trouble({ code: "page-refused", message: refusal, remedy: "It is tried again.", retryable: true });
    assert(!isNamed(), "I4: a log has no range in a page that was paged in", object.key);
    return refusal === undefined;
  }

  /**
   * Makes sure that the metadata of a partition's offsets [baseOffset, endOffset) is in memory. It loads the pages that list any of them,
   * one at a time. Rejects with a Trouble.
   */
  async uncover(stream: StreamId, baseOffset: number, endOffset: number): Promise<void> {
    for (let offset = baseOffset; offset < endOffset;) {
      const range = this.#find(stream, offset);
      if (range === undefined || range.baseOffset >= endOffset) return;
      if (range.object.page === undefined) offset = range.endOffset;
      else await this.pageIn(stream, range);
    }
  }

  #find({ topicId, partition }: StreamId, offset: number): RangeEntry | undefined {
    return this.#metadata.image.getPartitionState(topicId, partition)?.ranges.find(offset);
  }
}
