/**
 * The interface through which partition leaders and the group coordinator reach the stored delivery state of share-partitions.
 * `share/state/` implements it. Each state is stored in one partition of `__share_group_state`, which may be on another broker. Concurrent
 * calls are combined into one request.
 *
 * The returned promises never reject. A change is durable once its call returns "done". Every state that a call returns is durable too.
 */

export interface SharePartitionKey {
  readonly groupId: string;
  readonly topicId: string;
  readonly partition: number;
}

/** The delivery states of records in a share group, with Kafka's numeric codes. ACQUIRED is never stored. */
export const DeliveryState = { AVAILABLE: 0, ACQUIRED: 1, ACKNOWLEDGED: 2, ARCHIVING: 3, ARCHIVED: 4 } as const;
export type DeliveryState = (typeof DeliveryState)[keyof typeof DeliveryState];

/** A range of offsets with the same state. Both `firstOffset` and `lastOffset` are inclusive. */
export interface StateRange {
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly state: DeliveryState;
  readonly deliveryCount: number;
}

/** The start offset of a share-partition whose leader has not yet chosen a start by `share.auto.offset.reset`. */
export const NO_START = -1;

/**
 * The version of a share-partition's state. It changes when the group's offsets are altered, and when the group is deleted and created
 * again.
 */
export interface StateVersion {
  readonly stateEpoch: number;
  readonly createdMs: number;
}

/**
 * Identifies the partition leader that holds a share-partition's in-flight records. A restart of the broker does not change the leader
 * epoch, so the broker epoch is needed too.
 */
export interface WindowHolder {
  readonly leaderEpoch: number;
  readonly brokerEpoch: number;
}

/**
 * An update of a share-partition's stored delivery state. It is merged into that state, so updates may be reordered or repeated. The stored
 * start offset never decreases.
 */
export interface StateChange {
  readonly startOffset: number;
  /** The ranges do not overlap, and are in ascending order. */
  readonly ranges: readonly StateRange[];
}

/** The stored state of a share-partition. An offset at or above the start offset that is in none of the ranges was never delivered. */
export interface ShareState extends StateChange, StateVersion {}

export interface ShareSummary extends StateVersion {
  readonly startOffset: number;
  readonly leaderEpoch: number;
  /** The number of offsets at or above the start offset that are acknowledged or archived. */
  readonly finishedCount: number;
}

export type ShareStateRefusal =
  /**
   * The partition of `__share_group_state` is loading, moving or unreachable. The change may have been applied anyway, and is safe to
   * retry.
   */
  | "not-now"
  /** The topic or the partition does not exist. */
  | "gone"
  /** The group has no state for this partition. */
  | "not-initialized"
  /** The caller is fenced, because a newer leader of the partition has read the state since. */
  | "holder-fenced"
  /** The stored state has a different `StateVersion` than the request expects. */
  | "version-fenced";

export interface ShareStatePort {
  /**
   * Initializes a share-partition's state at `startOffset`. It replaces a stored state with a lower state epoch, and changes nothing if the
   * epochs are equal.
   */
  initialize(key: SharePartitionKey, stateEpoch: number, startOffset: number): Promise<"done" | ShareStateRefusal>;
  /** Reads the state for the partition leader `holder`. It fences all earlier leaders, so that their writes are rejected. */
  read(key: SharePartitionKey, holder: WindowHolder): Promise<ShareState | ShareStateRefusal>;
  write(key: SharePartitionKey, holder: WindowHolder, version: StateVersion, change: StateChange): Promise<"done" | ShareStateRefusal>;
  /**
   * Deletes a share-partition's state. The result is "done" even if there is no state. If `createdMs` is given, state that was created at
   * another time is kept, so a delayed call cannot delete newer state.
   */
  delete(key: SharePartitionKey, createdMs?: number): Promise<"done" | ShareStateRefusal>;
  summarize(key: SharePartitionKey): Promise<ShareSummary | ShareStateRefusal>;
}

/**
 * The calls that the group coordinator makes for a share group to the leaders of its partitions, which may be on any broker. The returned
 * promises never reject.
 */
export interface ShareOwnersPort {
  /**
   * Makes the partition leader drop its in-flight records of a share-partition whose stored state was replaced or deleted. Returns false if
   * the leader was not reached. That leader learns of the change when its next write of the state is rejected.
   */
  dropWindow(key: SharePartitionKey): Promise<boolean>;
  /** Returns the high watermark, from which the lag is computed. It is undefined if the leader was not reached. */
  readEnd(topicId: string, partition: number): Promise<number | undefined>;
  /**
   * Makes the partition leader measure the age of the records that the share group has not finished, even if no member fetches. The group
   * coordinator repeats the call for as long as there are such records.
   */
  watch(key: SharePartitionKey): Promise<void>;
}
