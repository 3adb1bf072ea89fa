/**
 * The request that brings members' session timers and leaves to the new coordinator after a partition of __consumer_offsets has moved.
 * Nothing of it is stored.
 */
import { peerCall } from "../../peer/peer-call.ts";
import type { GroupType } from "../group-types.ts";

export interface TimeLeft {
  readonly leftMs: number;
  /** An earlier move has added the grace already. */
  readonly hasGrace?: true | undefined;
}

export interface MemberTimes {
  readonly memberId: string;
  /** Undefined: the member was waiting for an answer, and gets a whole session. */
  readonly session?: TimeLeft | undefined;
  /** To join again, or to give partitions or tasks up. */
  readonly rebalance?: TimeLeft | undefined;
}

export interface GroupTimes {
  readonly groupId: string;
  /** For a classic group that was rebalancing: the last generation that is over. */
  readonly endedGeneration?: number | undefined;
  readonly members: readonly MemberTimes[];
}

/** All members of a shard at the moment in which it ended. */
export interface ShardTimes {
  /** The end of the log. The times hold only for a load that ends there. */
  readonly endOffset: number;
  /** The time since that moment, without what messages have spent on the network. */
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
  /** A static member that will be back. */
  readonly isTemporary?: boolean | undefined;
  /** Only in a streams group. */
  readonly asksForShutdown?: boolean | undefined;
}

export interface MoveNews {
  /** The slot of the metadata log by which the receiver owns the partition. */
  readonly slot: number;
  readonly partition: number;
  readonly times?: ShardTimes | undefined;
  /** Members whose request was refused because of the move. They are alive. */
  readonly heard: readonly MemberName[];
  /** The broker that received them has checked the client's permissions. */
  readonly leaves: readonly Leave[];
}

/** The answer says that the receiver is responsible for the news now. */
export const GROUP_MOVE = peerCall<MoveNews, void>("group-move");
