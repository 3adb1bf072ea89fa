/**
 * The interface through which an Iceberg table holds back retention and compaction for records that it does not have yet. `table/hold/`
 * implements it. DeleteRecords and the deletion of a topic ignore it.
 */
import type { TopicView } from "../metadata/cluster-metadata.ts";

/** "retention" moves the log start. These values are stored. */
export type Removal = "retention" | "compaction";

export interface RecordHold {
  /** False: nothing of the topic is held, and `findLimit` need not be asked. It is cheap. */
  covers(topic: TopicView): boolean;
  /**
   * Call it only when records below `wantedOffset` are due. Those below the result may be removed, and it may exceed `wantedOffset`. It
   * takes a few seconds at most, however many calls are open, and never rejects.
   */
  findLimit(topic: TopicView, partition: number, removal: Removal, wantedOffset: number): Promise<number>;
}
