/** What a `PartitionLog` is constructed with. */
import type { Crc32c } from "../base/crc32c.ts";
import type { Flows } from "./flows.ts";
import type { ProducerMemory } from "./producers/producer-table.ts";
import type { StateTallies } from "./state-tallies.ts";

export interface PartitionLogOptions {
  readonly topicId: string;
  readonly partition: number;
  /** The leader epoch in which this broker leads the partition. */
  readonly leaderEpoch: number;
  readonly logStartOffset: number;
  readonly crc32c: Crc32c;
  readonly flows?: Flows;
  /** Called at the first append or fetch after each time that the balancer has collected the partition's traffic counters. */
  readonly onBusy?: () => void;
  /** A checkpoint of the partition's producer state is due after this many batches. The default is CHECKPOINT_BATCHES. */
  readonly checkpointBatches?: number | undefined;
  /** Returns the setting `transaction.partition.verification.enable`. The default is true. */
  readonly isVerificationEnabled?: () => boolean;
  /** Returns whether markers get the timestamp type LogAppendTime. The default is CreateTime. */
  readonly isLogAppendTime?: () => boolean;
  /** Returns whether the partition is compacted. The default is false. */
  readonly isCompacted?: () => boolean;
  readonly onFailedRead?: (offset: number) => void;
}

/** Where a broker counts the state of the logs that it serves. */
export interface PartitionMemory extends ProducerMemory {
  readonly tallies: StateTallies;
}
