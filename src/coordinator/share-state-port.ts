/**
 * The interface to the stored delivery state of share-partitions, for partition leaders and the group coordinator. Each state is in one
 * partition of `__share_group_state`, maybe on another broker. `share/state/` implements it. Concurrent calls share a request.
 *
 * No call rejects. A change is durable when "done" is returned, and so is every state that is returned.
 */

export interface SharePartitionKey {
  readonly groupId: string;
  readonly topicId: string;
  readonly partition: number;
}

/** The delivery states, with Kafka's numbers. ACQUIRED is never stored. */
export const DeliveryState = { AVAILABLE: 0, ACQUIRED: 1, ACKNOWLEDGED: 2, ARCHIVING: 3, ARCHIVED: 4 } as const;
export type DeliveryState = (typeof DeliveryState)[keyof typeof DeliveryState];

/** A range of offsets with the same state. Both `firstOffset` and `lastOffset` are inclusive. */
export interface StateRange {
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly state: DeliveryState;
  readonly deliveryCount: number;
}

/** The start offset of a state whose owner has yet to apply `share.auto.offset.reset`. */
export const NO_START = -1;

/** The version changes when the group's offsets are altered, and when the group is created again. */
export interface StateVersion {
  readonly stateEpoch: number;
  readonly createdMs: number;
}

/** Identifies the partition leader that holds the in-flight records. A restart keeps the leader epoch, so the broker epoch counts too. */
export interface WindowHolder {
  readonly leaderEpoch: number;
  readonly brokerEpoch: number;
}

/** A change is merged into the stored state, so changes may be reordered or repeated. The start offset never decreases. */
export interface StateChange {
  readonly startOffset: number;
  /** The ranges do not overlap, and are in ascending order. */
  readonly ranges: readonly StateRange[];
}

/** An offset at or above the start offset that is in no range was never delivered. */
export interface ShareState extends StateChange, StateVersion {}

export interface ShareSummary extends StateVersion {
  readonly startOffset: number;
  readonly leaderEpoch: number;
  /** The number of offsets at or above the start offset that are acknowledged or archived. */
  readonly finishedCount: number;
}

export type ShareStateRefusal =
  /** The shard is loading, moving or unreachable. The change may have been applied anyway, and is safe to retry. */
  | "not-now"
  /** The topic or the partition does not exist. */
  | "gone"
  /** The group has no state for this partition. */
  | "not-initialized"
  /** A newer leader of the partition has read the state. */
  | "holder-fenced"
  /** The state has another version. */
  | "version-fenced";

export interface ShareStatePort {
  /** Replaces a state that has a lower state epoch. It changes nothing if the epoch is equal. */
  initialize(key: SharePartitionKey, stateEpoch: number, startOffset: number): Promise<"done" | ShareStateRefusal>;
  /** Reads the state, and fences all earlier holders. */
  read(key: SharePartitionKey, holder: WindowHolder): Promise<ShareState | ShareStateRefusal>;
  write(key: SharePartitionKey, holder: WindowHolder, version: StateVersion, change: StateChange): Promise<"done" | ShareStateRefusal>;
  /**
   * The result is "done" even if there is no state. With `createdMs`, state that was created at another time stays, so a late call does no
   * harm.
   */
  delete(key: SharePartitionKey, createdMs?: number): Promise<"done" | ShareStateRefusal>;
  summarize(key: SharePartitionKey): Promise<ShareSummary | ShareStateRefusal>;
}

/** The group coordinator's calls to the leaders of partitions, which may be on any broker. No call rejects. */
export interface ShareOwnersPort {
  /**
   * Makes the leader drop its in-flight records, after the state was replaced or deleted. Returns false if the leader was not reached. Its
   * next write is then rejected.
   */
  dropWindow(key: SharePartitionKey): Promise<boolean>;
  /** Returns the high watermark, from which the lag is computed. It is undefined if the leader was not reached. */
  readEnd(topicId: string, partition: number): Promise<number | undefined>;
  /**
   * Makes the leader measure the age of the group's unfinished records, even if no member fetches. The call is repeated while there are
   * such records.
   */
  watch(key: SharePartitionKey): Promise<void>;
}
