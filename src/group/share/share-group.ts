/**
 * The state of one share group, built from its records in the log. It has the members, their partitions, and the list of partitions that
 * have delivery state. A share group has no committed offsets, and never expires.
 */
import { SmallMap } from "../../base/collections/small-map.ts";
import { NO_ASSIGNMENT } from "../consumer/consumer-group-types.ts";
import type { GroupError, GroupRecord } from "../group-types.ts";
import { FIRST_EPOCH, MemberGroup } from "../members/member-group.ts";
import { count } from "../members/member-plans.ts";
import { encodeShareChange } from "./share-group-records.ts";
import type { ShareChange, ShareGroupDescription, ShareProgress, ShareSubscription, ShareWords, StateIndex } from "./share-group-types.ts";
import { SIMPLE_ASSIGNOR } from "./simple-assignor.ts";
import { NO_STATES } from "./state-index.ts";

export const NO_SHARE_PROGRESS: ShareProgress = { epoch: 0, previousEpoch: 0, assigned: NO_ASSIGNMENT };

const BLANKS = {
  subscription: { rackId: undefined, clientId: "", clientHost: "", topics: [] },
  target: NO_ASSIGNMENT,
  progress: NO_SHARE_PROGRESS,
  epoch: { epoch: FIRST_EPOCH, metadataHash: 0n },
};

export class ShareGroup extends MemberGroup<ShareWords> {
  readonly kind = "share";
  readonly protocolType = "share";
  readonly #topicCounts = new SmallMap<string, number>();
  #index = NO_STATES;
  #stateCount = 0;

  constructor(groupId: string) {
    super(groupId, BLANKS);
  }

  get state(): "Empty" | "Stable" {
    return this.size === 0 ? "Empty" : "Stable";
  }

  /** True if every member has its assignment. It compares epochs, because a share group's state is Stable during a rebalance too. */
  override get isSettled(): boolean {
    for (const { progress } of this.members()) if (progress.epoch !== this.epoch) return false;
    return true;
  }

  /**
   * Lists which of the group's partitions have delivery state in __share_group_state. It is the shared empty object NO_STATES until the
   * group's first ShareGroupStatePartitionMetadata record has been written.
   */
  get index(): StateIndex {
    return this.#index;
  }

  /** The number of the group's partitions whose delivery state in __share_group_state is initialized or being initialized. */
  get stateCount(): number {
    return this.#stateCount;
  }

  /** Returns the number of members that subscribe to each topic. */
  topicCounts(): ReadonlyMap<string, number> {
    return this.#topicCounts;
  }

  isSubscribedTo(topic: string): boolean {
    return this.#topicCounts.has(topic);
  }

  findCommitError(): GroupError {
    return "group-not-found";
  }

  /** OffsetFetch is never rejected for a share group. As in Kafka, it finds no offsets. */
  findFetchError(): undefined {
    return undefined;
  }

  describe(): ShareGroupDescription {
    const { state, epoch, targetEpoch } = this;
    return { state, groupEpoch: epoch, assignmentEpoch: targetEpoch, assignor: SIMPLE_ASSIGNOR, members: [...this.members()] };
  }

  encode(change: ShareChange): GroupRecord {
    return encodeShareChange(this.groupId, change);
  }

  protected applyOwn({ value }: ShareWords["own"]): void {
    this.#index = value ?? NO_STATES;
    const topics = [...this.#index.initialized.values(), ...this.#index.initializing.values()];
    this.#stateCount = topics.reduce((sum, { partitions }) => sum + partitions.length, 0);
    this.isMetadataStale = true;
  }

  protected *ownChanges(): Generator<ShareWords["own"], void> {
    if (this.#index !== NO_STATES) yield { kind: "state-index", value: this.#index };
  }

  protected ownTombstones(): ShareWords["own"][] {
    return [{ kind: "state-index", value: undefined }];
  }

  protected countSubscription(_memberId: string, { topics }: ShareSubscription, change: 1 | -1): void {
    for (const topic of topics) count(this.#topicCounts, topic, change);
  }

  /** Does nothing. A share group does not track the owners of partitions, because members share them. */
  protected countProgress(): void {}
}
