/** The pages of one partition that has received many objects, as the broker's own planner and image make them. */
import { PAGE_WIDTH, planPageOuts } from "../../../src/maintenance/paging/page-plan.ts";
import type { ClusterImage } from "../../../src/metadata/image.ts";
import { ImageDraft } from "../../../src/metadata/image-draft.ts";
import { describePage } from "../../../src/metadata/pages/page-members.ts";
import type { RangeEntry } from "../../../src/metadata/range-run.ts";
import type { MetadataRecord } from "../../../src/metadata/records.ts";
import type { StreamId } from "../../../src/storage/types.ts";

export interface LogShape {
  /** Those of the image. Objects and pages are numbered together from `firstNumber` on. */
  readonly ranges: readonly RangeEntry[];
  readonly firstNumber: number;
  /** By the number of each page, in rising order. */
  readonly members: ReadonlyMap<number, readonly RangeEntry[]>;
}

/** `stream` is empty in `base`. `commit` makes the record of its next object. */
export function findLogShape(
  base: ClusterImage,
  stream: StreamId,
  objectCount: number,
  commit: (index: number) => MetadataRecord,
): LogShape {
  const members = new Map<number, readonly RangeEntry[]>();
  const plan = (image: ClusterImage) => planPageOuts(image, stream, { width: PAGE_WIDTH });
  let image = base;
  for (let done = 0; done < objectCount;) {
    const grown = new ImageDraft(image);
    for (const end = Math.min(objectCount, done + PAGE_WIDTH); done < end; done++) grown.apply(commit(done));
    for (image = grown.done(); plan(image).length > 0;) {
      const draft = new ImageDraft(image);
      for (const run of plan(image)) {
        const { nextObjectNumber } = draft.counters;
        members.set(nextObjectNumber, run);
        draft.apply(toPagedRecord(stream, `page-${nextObjectNumber}`, run));
      }
      image = draft.done();
    }
  }
  return { ranges: [...image.getPartitionState(stream.topicId, stream.partition)!.ranges], firstNumber: base.nextObjectNumber, members };
}

export function toPagedRecord({ topicId, partition }: StreamId, objectKey: string, run: readonly RangeEntry[]): MetadataRecord {
  const { nodeId, walId } = run[0]!.object;
  const offsets = { baseOffset: run[0]!.baseOffset, endOffset: run.at(-1)!.endOffset };
  return {
    type: "ranges-paged",
    objectKey,
    sizeBytes: 0,
    nodeId,
    walId,
    note: describePage(run),
    topicIds: [topicId],
    partition,
    ...offsets,
  };
}
