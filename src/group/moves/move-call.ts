/**
 * The request that brings members' session timers and leaves to the new coordinator after a partition of __consumer_offsets has moved.
 * Nothing of it is stored.
 */
import { peerCall } from "../../peer/peer-call.ts";
import type { GroupType } from "../group-types.ts";

export interface TimeLeft {
  readonly leftMs: number;
  /** Set if an earlier move has already added MOVE_GRACE_MS. */
  readonly hasGrace?: true | undefined;
}

export interface MemberTimes {
  readonly memberId: string;
  /** Undefined if the member was waiting for a response. It then gets a full session timeout. */
  readonly session?: TimeLeft | undefined;
  /** The time left to rejoin, or to revoke partitions or tasks. */
  readonly rebalance?: TimeLeft | undefined;
}

export interface GroupTimes {
  readonly groupId: string;
  /** The last generation that has ended. It is set only for a classic group that was rebalancing. */
  readonly endedGeneration?: number | undefined;
  readonly members: readonly MemberTimes[];
}

/** The timers of all members of a shard, at the moment when it closed. */
export interface ShardTimes {
  /**
   * The end offset of the partition of __consumer_offsets when the shard closed. The timers are restored only if the new coordinator has
   * loaded exactly up to it.
   */
  readonly endOffset: number;
  /** The time since the shard closed, without the time that messages have spent on the network. */
  readonly ageMs: number;
  readonly groups: readonly GroupTimes[];
}

export interface MemberName {
  readonly groupId: string;
  readonly memberId: string;
}

export interface Leave extends MemberName {
  /** The protocol of the request. "classic" is LeaveGroup. */
  readonly type: GroupType;
  readonly instanceId?: string | undefined;
  /** True for a static member that will return. */
  readonly isTemporary?: boolean | undefined;
  /** True if the member asks the whole Kafka Streams application to shut down. */
  readonly asksForShutdown?: boolean | undefined;
}

export interface MoveNews {
  /** The slot of the metadata log in which the sender sees the receiver as the partition's leader. */
  readonly slot: number;
  readonly partition: number;
  readonly times?: ShardTimes | undefined;
  /** Members whose request was refused because of the move. They are alive. */
  readonly heard: readonly MemberName[];
  /** The leaves that were rejected because of the move. The broker that received them has checked the clients' permissions. */
  readonly leaves: readonly Leave[];
}

/** A successful response means that the receiver is now responsible for the updates. */
export const GROUP_MOVE = peerCall<MoveNews, void>("group-move");
