/** Real pages for a stream of `FakeMetadata`. They are read by the broker's own `ImageCommittedRanges` and `PageReader`. */
import type { Clock } from "../../../src/base/clock.ts";
import { ImageCommittedRanges } from "../../../src/metadata/committed-ranges.ts";
import type { ClusterImage } from "../../../src/metadata/image.ts";
import { encodePage } from "../../../src/metadata/pages/page-format.ts";
import { describePage, spanMembers } from "../../../src/metadata/pages/page-members.ts";
import { PageReader } from "../../../src/metadata/pages/page-reader.ts";
import type { RangeEntry } from "../../../src/metadata/range-run.ts";
import type { ObjectStore } from "../../../src/objectstore/object-store.ts";
import type { CommittedRange } from "../../../src/storage/ports.ts";
import type { StreamId } from "../../../src/storage/types.ts";
import type { Metrics } from "../../../src/telemetry/telemetry.ts";
import { NO_METRICS } from "../support/recording-telemetry.ts";
import { crc32c, type FakeMetadata } from "./storage-harness.ts";

interface PagedWorld {
  readonly metadata: FakeMetadata;
  readonly store: ObjectStore;
  readonly clock: Clock;
}

/** Gives the metadata an empty cache of pages. */
export function readPagesFrom({ metadata, store, clock }: PagedWorld, metrics: Metrics = NO_METRICS): void {
  const image = { parts: { topicsById: { get: () => ({}) } } } as unknown as ClusterImage;
  const ranges = new ImageCommittedRanges({ image }, new PageReader(store, crc32c, { clock, metrics }));
  Object.assign(metadata, { readPage: ranges.readPage.bind(ranges), getCachedPage: ranges.getCachedPage.bind(ranges) });
}

/** Pages out all ranges of the stream, `depth` times. A page's key is `pages/PARTITION/DEPTH/NUMBER`. */
export async function pageOut({ metadata, store }: PagedWorld, id: StreamId, perPage: number, depth: number): Promise<void> {
  const partition = metadata.get(id);
  const writer = { number: 0, nodeId: 1, walId: "wal" };
  let entries: RangeEntry[] = partition.ranges.map(({ objectKey: key, baseOffset, endOffset, maxTimestampMs, sizeBytes }) => {
    const object = { ...writer, key, sizeBytes: metadata.describeObject(key)?.sizeBytes ?? 0 };
    return { baseOffset, endOffset, maxTimestampMs, sizeBytes, object };
  });
  for (let level = 1; level <= depth; level += 1) {
    const pages: RangeEntry[] = [];
    while (entries.length > 0) {
      const members = entries.splice(0, perPage);
      const [key, bytes] = [`pages/${id.partition}/${level}/${pages.length}`, encodePage(members, crc32c)];
      await store.put(key, bytes);
      pages.push(spanMembers(members, { ...writer, key, sizeBytes: bytes.length, page: describePage(members) }));
    }
    entries = pages;
  }
  partition.ranges = entries.map(({ object, ...range }): CommittedRange => ({ ...range, objectKey: object.key, page: object.page! }));
}
