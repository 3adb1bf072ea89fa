/**
 * The interface through which an Iceberg table delays retention and compaction until it has received the records. `table/hold/` implements
 * it. DeleteRecords and the deletion of a topic do not wait for the table.
 */
import type { TopicView } from "../metadata/cluster-metadata.ts";

/** The way in which records are removed. "retention" advances the log start offset. These strings are stored, so they must not change. */
export type Removal = "retention" | "compaction";

export interface RecordHold {
  /**
   * Returns whether an Iceberg table may delay the removal of this topic's records. The check is cheap. If it returns false, `findLimit`
   * need not be called.
   */
  covers(topic: TopicView): boolean;
  /**
   * Returns the offset below which retention or compaction may remove records, because the topic's Iceberg table already has them. That
   * offset may exceed `wantedOffset`. Call it only when the records below `wantedOffset` are due for removal. It takes a few seconds at
   * most, however many calls are in flight, and never rejects.
   */
  findLimit(topic: TopicView, partition: number, removal: Removal, wantedOffset: number): Promise<number>;
}
