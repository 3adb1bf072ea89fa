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
  /** Called at the partition's first append or fetch since the balancer last collected its traffic. */
  readonly onBusy?: () => void;
  /** The number of batches after which a checkpoint is due. The default is CHECKPOINT_BATCHES. */
  readonly checkpointBatches?: number | undefined;
  /** `transaction.partition.verification.enable`; default true. */
  readonly isVerificationEnabled?: () => boolean;
  /** Returns whether markers get the timestamp type LogAppendTime. The default is CreateTime. */
  readonly isLogAppendTime?: () => boolean;
  /** Returns whether the partition is compacted. The default is false. */
  readonly isCompacted?: () => boolean;
  readonly onFailedRead?: (offset: number) => void;
}
