/** The interface between a classic group and its coordinator, and the group's stored state. */

import type { TimerQueue } from "../../coordinator/timer-queue.ts";
import type { GroupError, GroupState, MemberIdentity, MemberProtocol } from "../group-types.ts";
import type { GroupHistory } from "../history/group-history.ts";
import type { GroupRoster } from "./group-roster.ts";

/** The part of a classic group that its coordinator reads. */
export interface GroupView {
  readonly groupId: string;
  readonly state: GroupState;
  readonly generation: number;
  readonly protocolType: string | undefined;
  readonly protocolName: string | undefined;
  readonly stateTimestampMs: number | undefined;
  readonly roster: GroupRoster;
}

export interface GroupHost {
  readonly timers: TimerQueue;
  readonly history: GroupHistory;
  readonly maxSize: number;
  /**
   * Returns how long the first rebalance of an empty group waits for more members. The wait is repeated if a member has joined during it.
   */
  getInitialDelayMs(group: GroupView): number;
  wallMs(): number;
  /** Returns a random UUID in the usual form with hyphens. */
  newUuid(): string;
  /**
   * Stores the group with the assignments of all members. Calls `done` when the record is durable, or at once with the reason why it cannot
   * be written. `done` is never called if the coordinator loses the group meanwhile. The group is ended instead.
   */
  store(group: GroupView, assignments: ReadonlyMap<string, Uint8Array>, done: (failure: GroupError | undefined) => void): void;
  onRebalanceStarted(group: GroupView, reason: string): void;
  /** Is called when all members of a generation have joined. The leader computes the assignment next. */
  onRebalanceJoined(group: GroupView): void;
  /** Is called when the assignment of a generation is stored, and has been sent to the members. */
  onRebalanceCompleted(group: GroupView): void;
  /** Is called when a new client got a member id with MEMBER_ID_REQUIRED, and did not join with that id within its session timeout. */
  onPendingExpired(group: GroupView): void;
  onMembersExpired(group: GroupView, memberIds: readonly string[], why: string): void;
}

/** A classic group as it is stored in the log. */
export interface StoredGroup {
  readonly generation: number;
  readonly protocolType: string | undefined;
  readonly protocolName: string | undefined;
  readonly leaderId: string | undefined;
  /** The wall-clock time of the group's last change of state. Old versions of the record do not have it. */
  readonly stateTimestampMs: number | undefined;
  readonly members: readonly StoredMember[];
}

export interface StoredMember extends MemberIdentity {
  readonly clientId: string;
  readonly clientHost: string;
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
  readonly subscription: Uint8Array;
  /** All protocols that the member supports, if they are known. The record has only the subscription for the group's chosen protocol. */
  readonly protocols?: readonly MemberProtocol[] | undefined;
  readonly assignment: Uint8Array;
}
