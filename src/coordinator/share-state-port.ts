/**
 * The interface to the stored delivery state of share-partitions, for partition leaders and the group coordinator. Each state is in one
 * partition of `__share_group_state`, maybe on another broker. `share/state/` implements it. Concurrent calls share a request.
 *
 * No call rejects. "done" and every state that is answered are durable.
 */

export interface SharePartitionKey {
  readonly groupId: string;
  readonly topicId: string;
  readonly partition: number;
}

/** Kafka's numbers. ACQUIRED is never stored. */
export const DeliveryState = { AVAILABLE: 0, ACQUIRED: 1, ACKNOWLEDGED: 2, ARCHIVING: 3, ARCHIVED: 4 } as const;
export type DeliveryState = (typeof DeliveryState)[keyof typeof DeliveryState];

/** Both ends are included. */
export interface StateRange {
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly state: DeliveryState;
  readonly deliveryCount: number;
}

/** The start offset of a state whose owner has yet to apply `share.auto.offset.reset`. */
export const NO_START = -1;

/** Changes when the group's offsets are altered, and when the group is created again. */
export interface StateVersion {
  readonly stateEpoch: number;
  readonly createdMs: number;
}

/** The owner that holds the window. A restart keeps the leader epoch, so the broker epoch counts too. */
export interface WindowHolder {
  readonly leaderEpoch: number;
  readonly brokerEpoch: number;
}

/** It is merged into the stored state, so order and repetition do not matter. The start offset only rises. */
export interface StateChange {
  readonly startOffset: number;
  /** Disjoint, in rising order. */
  readonly ranges: readonly StateRange[];
}

/** Offsets from the start on that no range has were never delivered. */
export interface ShareState extends StateChange, StateVersion {}

export interface ShareSummary extends StateVersion {
  readonly startOffset: number;
  readonly leaderEpoch: number;
  /** Offsets from the start on that are acknowledged or archived. */
  readonly finishedCount: number;
}

export type ShareStateRefusal =
  /** The shard is loading, moving or out of reach. A change may have been made all the same, and can be repeated. */
  | "not-now"
  /** The topic or the partition does not exist. */
  | "gone"
  /** The group has no state for this partition. */
  | "not-initialized"
  /** A later owner has read the state. */
  | "holder-fenced"
  /** The state has another version. */
  | "version-fenced";

export interface ShareStatePort {
  /** Replaces the state of a lower epoch, and changes nothing under an equal one. */
  initialize(key: SharePartitionKey, stateEpoch: number, startOffset: number): Promise<"done" | ShareStateRefusal>;
  /** From then on, earlier holders are refused. */
  read(key: SharePartitionKey, holder: WindowHolder): Promise<ShareState | ShareStateRefusal>;
  write(key: SharePartitionKey, holder: WindowHolder, version: StateVersion, change: StateChange): Promise<"done" | ShareStateRefusal>;
  /** "done" also if there is no state. With `createdMs`, state that was created at another time stays, so a late call does no harm. */
  delete(key: SharePartitionKey, createdMs?: number): Promise<"done" | ShareStateRefusal>;
  summarize(key: SharePartitionKey): Promise<ShareSummary | ShareStateRefusal>;
}

/** What the group coordinator asks of the owners of partitions, on whichever broker. No call rejects. */
export interface ShareOwnersPort {
  /** After the state was replaced or deleted. False: the owner was not reached. Its next write is refused then. */
  dropWindow(key: SharePartitionKey): Promise<boolean>;
  /** The high watermark, for the lag. Undefined: the owner was not reached. */
  readEnd(topicId: string, partition: number): Promise<number | undefined>;
  /** The group has unfinished records, so the owner measures their age, also if no member fetches. Repeated while that is so. */
  watch(key: SharePartitionKey): Promise<void>;
}
