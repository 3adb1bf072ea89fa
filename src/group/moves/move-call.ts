/**
 * The request that passes members' session timers and leave requests to the new coordinator after a partition of __consumer_offsets has
 * moved. Its contents are never persisted.
 */
import { peerCall } from "../../peer/peer-call.ts";
import type { GroupType } from "../group-types.ts";

export interface TimeLeft {
  readonly leftMs: number;
  /** Set if an earlier move of the coordinator has already extended this timer by MOVE_GRACE_MS. The timer is then not extended again. */
  readonly hasGrace?: true | undefined;
}

export interface MemberTimes {
  readonly memberId: string;
  /**
   * The time left in the member's session. It is undefined if the member was waiting for a response. The member then gets a full session
   * timeout.
   */
  readonly session?: TimeLeft | undefined;
  /** The time that the member has left to rejoin the group, or to revoke partitions or tasks. */
  readonly rebalance?: TimeLeft | undefined;
}

export interface GroupTimes {
  readonly groupId: string;
  /** The last generation that has ended. It is set only for a classic group that was rebalancing. */
  readonly endedGeneration?: number | undefined;
  readonly members: readonly MemberTimes[];
}

/** The remaining times of all group members in one partition of __consumer_offsets, at the moment when the old coordinator unloaded it. */
export interface ShardTimes {
  /**
   * The end offset of the partition of __consumer_offsets when the old coordinator unloaded it. The timers are restored only if the new
   * coordinator has loaded exactly up to this offset.
   */
  readonly endOffset: number;
  /** The time since the old coordinator unloaded the partition, without the time that this message has spent on the network. */
  readonly ageMs: number;
  readonly groups: readonly GroupTimes[];
}

export interface MemberName {
  readonly groupId: string;
  readonly memberId: string;
}

export interface Leave extends MemberName {
  /**
   * The group protocol that the member used to leave. "classic" means that it sent LeaveGroup. With the other protocols, it sent a
   * heartbeat.
   */
  readonly type: GroupType;
  readonly instanceId?: string | undefined;
  /** True for a static member that will return. */
  readonly isTemporary?: boolean | undefined;
  /** True if the member asks the whole Kafka Streams application to shut down. */
  readonly asksForShutdown?: boolean | undefined;
}

export interface MoveNews {
  /**
   * The sender's position in the cluster's metadata log. As of that position, the receiver leads the __consumer_offsets partition
   * `partition`.
   */
  readonly slot: number;
  readonly partition: number;
  readonly times?: ShardTimes | undefined;
  /** The members whose requests were rejected because the coordinator was moving. Those requests show that the members are alive. */
  readonly heard: readonly MemberName[];
  /**
   * The members' requests to leave that were rejected because the coordinator was moving. The broker that received them has checked the
   * clients' permissions.
   */
  readonly leaves: readonly Leave[];
}

/**
 * The request between brokers that carries group members' timers, heartbeats and leave requests. After a successful response, the receiver
 * must apply them, or forward them if the coordinator has moved again.
 */
export const GROUP_MOVE = peerCall<MoveNews, void>("group-move");
