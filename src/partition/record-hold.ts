/**
 * The interface through which an Iceberg table holds back retention and compaction for records that it does not have yet. `table/hold/`
 * implements it. DeleteRecords and the deletion of a topic ignore it.
 */
import type { TopicView } from "../metadata/cluster-metadata.ts";

/** The way in which records are removed. "retention" advances the log start offset. These strings are stored, so they must not change. */
export type Removal = "retention" | "compaction";

export interface RecordHold {
  /**
   * Returns whether an Iceberg table may hold back records of the topic. It is cheap. If it returns false, `findLimit` need not be called.
   */
  covers(topic: TopicView): boolean;
  /**
   * Returns the offset below which retention or compaction may remove records, because the topic's Iceberg table already has them. That
   * offset may exceed `wantedOffset`. Call it only when the records below `wantedOffset` are due for removal. It takes a few seconds at
   * most, however many calls are in flight, and never rejects.
   */
  findLimit(topic: TopicView, partition: number, removal: Removal, wantedOffset: number): Promise<number>;
}
