/** What a `PartitionLog` is constructed with. */
import type { Crc32c } from "../base/crc32c.ts";
import type { Flows } from "./flows.ts";

export interface PartitionLogOptions {
  readonly topicId: string;
  readonly partition: number;
  /** The leader epoch under which this broker owns it. */
  readonly leaderEpoch: number;
  readonly logStartOffset: number;
  readonly crc32c: Crc32c;
  readonly flows?: Flows;
  /** As in `Traffic`. */
  readonly onBusy?: () => void;
  /** Default CHECKPOINT_BATCHES. */
  readonly checkpointBatches?: number | undefined;
  /** `transaction.partition.verification.enable`; default true. */
  readonly isVerificationEnabled?: () => boolean;
  /** What the topic stamps markers with; default: the time given. */
  readonly isLogAppendTime?: () => boolean;
  /** Log compaction cleans the partition; default: it does not. */
  readonly isCompacted?: () => boolean;
  readonly onFailedRead?: (offset: number) => void;
}
