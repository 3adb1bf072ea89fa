/** Counts the states of pages that a run has reached. A run without findings proves something only about these. */
import type { ClusterImage } from "../../../src/metadata/image.ts";
import type { MetadataRecord } from "../../../src/metadata/records.ts";
import type { BucketWatcher, Slot } from "../world/watched-bucket.ts";

export const PageTally = {
  WRITTEN: "page written",
  DEEP: "page of depth 3 or more",
  SHARED: "page written for forks",
  FORKED: "page inherited by a fork",
  CUT: "fork cut inside a page",
  OPENED: "paged in by an owner",
  OPENED_SHARED: "paged in for forks",
  OPENED_HIDDEN: "paged in for hidden fork",
  OPENED_COMPACTED: "paged in, compacted topic",
  COLLECTED: "paged in by the collector",
  REPLACED: "page of replaced objects",
  REPLACED_OPENED: "replaced objects paged in",
  RESTORED: "compaction undone",
  READ: "read through a page",
  LOOKED_UP: "time found in a page",
  UNDELETED: "topic undeleted",
  RETENTION_UNDONE: "retention undone",
  PURGED: "topic purged",
} as const;

export class PageTallies implements BucketWatcher {
  readonly #tally: (name: string) => void;

  constructor(tally: (name: string) => void) {
    this.#tally = tally;
  }

  onSlot(slot: Slot): void {
    for (const record of slot.records) for (const name of listTallies(record, slot)) if (name !== false) this.#tally(name);
  }
}

function listTallies(record: MetadataRecord, { before }: Slot): readonly (string | false)[] {
  switch (record.type) {
    case "ranges-paged":
      return [PageTally.WRITTEN, record.note.depth >= 3 && PageTally.DEEP, record.topicIds.length > 1 && PageTally.SHARED];
    case "replaced-paged":
      return [PageTally.REPLACED];
    case "paged-in": {
      if (record.topicIds.length === 0)
        return [record.members[0]!.replacedAtMs === undefined ? PageTally.COLLECTED : PageTally.REPLACED_OPENED];
      const topics = record.topicIds.flatMap((topicId) => before.getTopicOrHidden(topicId) ?? []);
      return [
        PageTally.OPENED,
        topics.length > 1 && PageTally.OPENED_SHARED,
        topics.some(({ hidden }) => hidden !== undefined) && PageTally.OPENED_HIDDEN,
        topics.some(({ configs }) => configs.get("cleanup.policy")?.includes("compact")) && PageTally.OPENED_COMPACTED,
      ];
    }
    case "topic-forked":
      return listForkTallies(before, record.sourceTopicId, record.endOffsets);
    case "topic-restored":
      return [PageTally.RESTORED];
    default:
      return [];
  }
}

function listForkTallies(image: ClusterImage, sourceTopicId: string, endOffsets: readonly number[]): readonly (string | false)[] {
  return (image.getTopicOrHidden(sourceTopicId)?.partitions ?? []).flatMap(({ ranges }, partition) => {
    const cut = endOffsets[partition]!;
    const pages = [...ranges].filter(({ object, baseOffset }) => object.page !== undefined && baseOffset < cut);
    return [pages.length > 0 && PageTally.FORKED, pages.some(({ endOffset }) => endOffset > cut) && PageTally.CUT];
  });
}
