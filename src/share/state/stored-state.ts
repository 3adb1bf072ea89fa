/** The stored delivery state of one share-partition, and the epochs that fence its writers. */
import type { SharePartitionKey, StateVersion, WindowHolder } from "../../coordinator/share-state-port.ts";
import { StoredRanges } from "./stored-ranges.ts";

/**
 * The placeholder for the broker epoch of a partition leader that has sent only its leader epoch, as it does in Kafka's share state
 * requests.
 */
export const NO_BROKER_EPOCH = -1;
export const FIRST_HOLDER: WindowHolder = { leaderEpoch: 0, brokerEpoch: NO_BROKER_EPOCH };

/** Returns Kafka's coordinator key for a share-partition. Its hash decides which partition of __share_group_state stores the state. */
export function nameState({ groupId, topicId, partition }: SharePartitionKey): string {
  return `${groupId}:${topicId}:${partition}`;
}

/**
 * The stored state of a share-partition, for one state epoch and creation time. When the group's offsets are reset, a new object replaces
 * this one.
 */
export class StoredState implements StateVersion {
  readonly key: SharePartitionKey;
  readonly stateEpoch: number;
  readonly createdMs: number;
  readonly ranges = new StoredRanges();
  snapshotEpoch = 0;
  /** The wall-clock time at which a partition leader last wrote this state at this coordinator, or 0. */
  writtenMs = 0;
  holder = FIRST_HOLDER;
  /** The encoded key of this state's ShareUpdate records. It is computed on first use, and then cached. */
  updateKey: Uint8Array | undefined;

  constructor({ groupId, topicId, partition }: SharePartitionKey, { stateEpoch, createdMs }: StateVersion) {
    this.key = { groupId, topicId, partition };
    this.stateEpoch = stateEpoch;
    this.createdMs = createdMs;
  }

  hasVersion({ stateEpoch, createdMs }: StateVersion): boolean {
    return stateEpoch === this.stateEpoch && createdMs === this.createdMs;
  }

  isFenced({ leaderEpoch, brokerEpoch }: WindowHolder): boolean {
    if (leaderEpoch !== this.holder.leaderEpoch) return leaderEpoch < this.holder.leaderEpoch;
    return brokerEpoch !== NO_BROKER_EPOCH && brokerEpoch < this.holder.brokerEpoch;
  }

  /**
   * Stores the leader epoch and broker epoch of the partition leader that uses this state. Returns false, and changes nothing, unless they
   * are newer than the stored ones.
   */
  raiseHolder({ leaderEpoch, brokerEpoch }: WindowHolder): boolean {
    if ((leaderEpoch - this.holder.leaderEpoch || brokerEpoch - this.holder.brokerEpoch) <= 0) return false;
    this.holder = { leaderEpoch, brokerEpoch };
    return true;
  }
}
