/**
 * One classic group: Kafka's rebalance protocol (KIP-62, KIP-134, KIP-345, KIP-394, KIP-814) as a state machine. It does no IO. Its host
 * stores its state, and provides its timers.
 *
 *     Empty --join--> PreparingRebalance --all joined, or time up--> CompletingRebalance --leader's assignment stored--> Stable
 *                        ^      |                                          |                                              |
 *                        |      +--nobody left--> Empty                    |                                              |
 *                        +---------------- join, leave, expired session, missing sync ------------------------------------+
 *     any --deleted or moved away--> Dead
 *
 * Invariants
 * - Every rebalance ends. Members that do not rejoin within its timeout are removed, and a group without members becomes Empty.
 * - The generation rises by one per rebalance, and never decreases. Each JoinGroup response has the generation in which it was made.
 * - An assignment is handed out only when it is durable.
 *
 * Neighbours: `group-roster.ts` (members), `coordinator-shard.ts` (its host), `subscription.ts`.
 */

import { assert } from "../../base/assert.ts";
import { SmallMap } from "../../base/collections/small-map.ts";
import { copyBytes } from "../../base/copy-bytes.ts";
import type { Timer } from "../../coordinator/timer-queue.ts";
import type { RebalanceCause } from "../../protocol/groups/group-history.ts";
import {
  differs,
  type GroupError,
  type GroupState,
  type JoinAnswer,
  type JoinRequest,
  type LeaveResult,
  type LeavingMember,
  type MemberIdentity,
  NO_BYTES,
  refuseJoin,
  refuseSync,
  type SyncAnswer,
  type SyncRequest,
} from "../group-types.ts";
import { type AwaitedMember, type HistoryGroup, type Membership, sendsHeartbeats } from "../history/history-types.ts";
import type { GroupHost, GroupView, StoredGroup } from "./group-host.ts";
import { copyProtocols, GroupRoster, hasSameProtocols, idsOf, type Member, metadataOf } from "./group-roster.ts";
import { CONSUMER_PROTOCOL_TYPE, hasOtherTopics, readGroupTopics } from "./subscription.ts";

/**
 * The longest time that a new member's first JoinGroup may wait for its response. The member sends no heartbeats meanwhile, so without this
 * limit a client that has died would stay in the group.
 */
const NEW_MEMBER_JOIN_TIMEOUT_MS = 5 * 60 * 1000;

export class ClassicGroup implements GroupView, HistoryGroup {
  readonly kind = "classic";
  readonly groupId: string;
  readonly roster = new GroupRoster();
  readonly #host: GroupHost;
  #state: GroupState = "Empty";
  #wasEmptyBefore = false;
  #generation = 0;
  #protocolType: string | undefined;
  #protocolName: string | undefined;
  #stateTimestampMs: number | undefined;
  #subscribedTopics: ReadonlySet<string> | undefined;
  /** Dynamic members that have received their id and have not rejoined (KIP-394), each with its timer. */
  readonly #pendingJoins = new SmallMap<string, Timer>();
  /** The members that have received their JoinGroup response, and have not sent SyncGroup yet. */
  readonly #pendingSyncs = new SmallMap<string, true>();
  /** Runs while the group waits for its members to join. An empty group has no timers. */
  #joinTimer: Timer | undefined;
  #syncTimer: Timer | undefined;
  /** True if a member has joined during the current delay of the initial rebalance, which is then extended. */
  #hasNewMember = false;
  /** How much longer the first rebalance of an empty group may still be delayed to wait for more members. */
  #remainingDelayMs = 0;
  #lastDelayMs = 0;

  constructor(groupId: string, host: GroupHost) {
    this.groupId = groupId;
    this.#host = host;
    this.#stateTimestampMs = host.wallMs();
  }

  static restore(groupId: string, stored: StoredGroup, host: GroupHost): ClassicGroup {
    const group = new ClassicGroup(groupId, host);
    group.#generation = stored.generation;
    group.#protocolType = stored.protocolType;
    group.#protocolName = stored.protocolName;
    group.#stateTimestampMs = stored.stateTimestampMs;
    group.#state = stored.members.length === 0 ? "Empty" : "Stable";
    for (const each of stored.members) {
      const told = stored.protocolName === undefined ? [] : [{ name: stored.protocolName, metadata: each.subscription }];
      group.roster.add(group.#newMember({ ...each, protocols: each.protocols ?? told }, each.assignment));
    }
    if (stored.leaderId !== undefined && group.roster.has(stored.leaderId)) group.roster.leaderId = stored.leaderId;
    group.#subscribedTopics = readGroupTopics(group);
    return group;
  }

  get state(): GroupState {
    return this.#state;
  }

  get generation(): number {
    return this.#generation;
  }

  /** The group's protocol type, such as "consumer". It is undefined for a group that has only ever stored offsets. */
  get protocolType(): string | undefined {
    return this.#protocolType;
  }

  get protocolName(): string | undefined {
    return this.#protocolName;
  }

  /** The wall-clock time of the last change of state. */
  get stateTimestampMs(): number | undefined {
    return this.#stateTimestampMs;
  }

  get joinTimer(): Timer {
    this.#joinTimer ??= this.#host.timers.create(() => this.#onJoinTimer());
    return this.#joinTimer;
  }

  get pendingJoinCount(): number {
    return this.#pendingJoins.size;
  }

  get usesConsumerProtocol(): boolean {
    return this.#protocolType === CONSUMER_PROTOCOL_TYPE;
  }

  /** The topics that the members of a consumer group subscribe to, or undefined if they are not known. */
  get subscribedTopics(): ReadonlySet<string> | undefined {
    return this.#subscribedTopics;
  }

  /** If its subscriptions are not known, a consumer group counts as subscribed to every topic. */
  isSubscribedTo(topic: string): boolean {
    return this.#subscribedTopics?.has(topic) ?? this.usesConsumerProtocol;
  }

  // --- what the rebalance history reads from the group ---

  get size(): number {
    return this.roster.size;
  }

  getMembership(memberId: string): Membership | undefined {
    return this.roster.get(memberId)?.membership;
  }

  hasMemberBefore(timeMs: number): boolean {
    for (const { membership } of this.roster.all()) if (membership === undefined || membership.joinedMs < timeMs) return true;
    return false;
  }

  findAwaited(nowMs: number): AwaitedMember | undefined {
    if (this.#state !== "PreparingRebalance") return undefined;
    const forMs = this.#host.wallMs() - (this.#stateTimestampMs ?? 0);
    for (const member of this.roster.all()) if (member.answerJoin === undefined && sendsHeartbeats(member, nowMs)) return { member, forMs };
    return undefined;
  }

  // --- join ---

  /** Handles a JoinGroup request. `answer` is called with the response exactly once, possibly much later. */
  join(request: JoinRequest, answer: (answer: JoinAnswer) => void): void {
    assert(this.#state !== "Dead", "a dead group is joined");
    const { memberId } = request;
    if (!this.#hasRoomFor(memberId)) this.#turnAway(memberId, answer);
    else if (!this.#supports(request)) answer(refuseJoin(memberId, "inconsistent-protocol"));
    else if (memberId === "") this.#joinNew(request, answer);
    else if (this.#pendingJoins.has(memberId)) this.#addMember(request, memberId, answer);
    else this.#joinAgain(request, answer);
  }

  #hasRoomFor(memberId: string): boolean {
    const { maxSize } = this.#host;
    switch (this.#state) {
      case "PreparingRebalance":
        // During a rebalance, only members that have already rejoined count towards the group's maximum size. So if that maximum was
        // lowered, the last members to rejoin are rejected.
        return this.roster.get(memberId)?.answerJoin !== undefined || this.roster.awaitingJoinCount < maxSize;
      case "CompletingRebalance":
      case "Stable":
        return this.roster.has(memberId) || this.roster.size < maxSize;
      default:
        return true;
    }
  }

  #turnAway(memberId: string, answer: (answer: JoinAnswer) => void): void {
    this.#removePending(memberId);
    const member = this.roster.get(memberId);
    if (member !== undefined) this.#drop(member);
    answer(refuseJoin("", "group-full"));
    if (this.#state === "PreparingRebalance") this.#completeJoinIfAll();
  }

  #supports({ protocolType, protocols }: JoinRequest): boolean {
    if (this.#state === "Empty") return protocolType !== "" && protocols.length > 0;
    return protocolType === this.#protocolType && this.roster.supportsAny(protocols);
  }

  #joinNew(request: JoinRequest, answer: (answer: JoinAnswer) => void): void {
    const { groupInstanceId, clientId } = request;
    const memberId = `${groupInstanceId ?? clientId}-${this.#host.newUuid()}`;
    if (groupInstanceId !== undefined) {
      const known = this.roster.staticMemberId(groupInstanceId);
      if (known === undefined) this.#addMember(request, memberId, answer);
      else this.#replaceStatic(request, known, memberId, answer);
      return;
    }
    if (!request.requiresKnownMemberId) {
      this.#addMember(request, memberId, answer);
      return;
    }
    const timer = this.#host.timers.create(() => this.#onPendingExpired(memberId));
    timer.start(request.sessionTimeoutMs);
    this.#pendingJoins.set(memberId, timer);
    answer(refuseJoin(memberId, "member-id-required"));
  }

  #addMember(request: JoinRequest, memberId: string, answer: (answer: JoinAnswer) => void): void {
    this.#removePending(memberId);
    if (this.roster.size === 0) this.#protocolType = request.protocolType;
    const member = this.#newMember({ ...request, memberId, protocols: copyProtocols(request.protocols) }, NO_BYTES);
    member.isNew = true;
    member.answerJoin = answer;
    if (this.#state === "PreparingRebalance" && this.#wasEmptyBefore) this.#hasNewMember = true;
    this.roster.add(member);
    member.membership = this.#host.history.noteJoin(this, member, request);
    member.session.start(NEW_MEMBER_JOIN_TIMEOUT_MS);
    this.#rebalanceOrComplete(`member ${memberId} joins`);
  }

  #joinAgain(request: JoinRequest, answer: (answer: JoinAnswer) => void): void {
    const { memberId } = request;
    const error = this.findMemberError(request);
    const member = this.roster.get(memberId);
    if (error !== undefined || member === undefined) {
      answer(refuseJoin(memberId, error ?? "unknown-member"));
      return;
    }
    const isLeader = this.roster.leaderId === memberId;
    const isUnchanged = hasSameProtocols(member, request.protocols);
    const keepsGeneration = isUnchanged && (this.#state === "CompletingRebalance" || (this.#state === "Stable" && !isLeader));
    if (keepsGeneration) {
      // The member repeats its JoinGroup request unchanged, perhaps because the response was lost. It gets the current generation, without
      // a rebalance. This does not apply to the leader of a stable group, which rejoins in order to start a rebalance.
      answer(this.#describeGeneration(member, isLeader && this.#state === "CompletingRebalance"));
      return;
    }
    if (this.#state === "Empty") {
      answer(refuseJoin(memberId, "unknown-member"));
      return;
    }
    if (this.#state !== "PreparingRebalance") {
      const isOther = this.usesConsumerProtocol && hasOtherTopics(member, request.protocols);
      this.#host.history.noteRejoin(this, member, isOther ? "subscription-changed" : "rejoined", request.reason);
    }
    this.#updateMember(member, request, answer);
    this.#rebalanceOrComplete(`member ${memberId} rejoins${isUnchanged ? "" : " with other metadata"}`);
  }

  #updateMember(member: Member, request: JoinRequest, answer: ((answer: JoinAnswer) => void) | undefined): void {
    this.roster.updateProtocols(member, copyProtocols(request.protocols));
    member.sessionTimeoutMs = request.sessionTimeoutMs;
    member.rebalanceTimeoutMs = request.rebalanceTimeoutMs;
    if (answer !== undefined) this.roster.awaitJoin(member, answer);
  }

  /** Handles the restart of a static member. It gets a new member id, and the process that had the old one is fenced (KIP-345). */
  #replaceStatic(request: JoinRequest, oldId: string, newId: string, answer: (answer: JoinAnswer) => void): void {
    const old = this.roster.get(oldId);
    assert(old !== undefined, "an instance id names a member that is gone");
    this.roster.answerJoin(old, refuseJoin(oldId, "fenced-instance"));
    this.roster.answerSync(old, refuseSync("fenced-instance"));
    const formerLeader = this.roster.leaderId ?? "";
    const member = this.#newMember({ ...old, memberId: newId, clientId: old.clientId, clientHost: old.clientHost }, old.assignment);
    this.roster.replace(old, member);
    if (this.#pendingSyncs.delete(oldId)) this.#pendingSyncs.set(newId, true);
    this.#updateMember(member, request, answer);
    member.session.start(member.sessionTimeoutMs);
    const keepsGeneration = this.#state === "Stable" && this.roster.selectProtocol() === this.#protocolName;
    const { history } = this.#host;
    history.noteDeparture(this, old, "replaced", undefined, !keepsGeneration);
    history.noteReplacement(this.groupId, old.groupInstanceId!);
    member.membership = history.noteJoin(this, member, request, false);
    if (keepsGeneration) {
      this.#keepGenerationFor(member, old, request, formerLeader);
    } else if (this.#state === "CompletingRebalance") {
      // Start a new rebalance, because the group leader may be assigning partitions to the static member's old member id right now.
      this.#prepareRebalance(`static member ${newId} replaces ${oldId}`);
    } else this.#rebalanceOrComplete(`static member ${newId} replaces ${oldId}`);
  }

  /**
   * Stores the new member id of a restarted static member. The group does not rebalance, because nothing that the assignment depends on has
   * changed.
   */
  #keepGenerationFor(member: Member, old: Member, request: JoinRequest, formerLeader: string): void {
    this.#host.store(this, this.roster.copyAssignments(), (failure) => {
      if (failure !== undefined) {
        this.roster.answerJoin(member, {
          ...this.#describeGeneration(member, false),
          error: failure,
          memberId: "",
          leaderId: formerLeader,
        });
        if (this.roster.get(member.memberId) !== member || this.#state !== "Stable") return;
        const former = this.#newMember({ ...old, clientId: old.clientId, clientHost: old.clientHost }, old.assignment);
        this.roster.replace(member, former);
        former.session.start(former.sessionTimeoutMs);
        return;
      }
      const isLeader = this.roster.leaderId === member.memberId;
      const skipAssignment = request.supportsSkippingAssignment && isLeader;
      const told = this.#describeGeneration(member, skipAssignment);
      // If the restarted static member is the group leader, it must not compute a new assignment. A client without support for
      // SkipAssignment would do so. So its response names its old member id as the leader, and it takes itself for a follower (KIP-345).
      this.roster.answerJoin(member, {
        ...told,
        skipAssignment,
        leaderId: request.supportsSkippingAssignment ? told.leaderId : formerLeader,
      });
    });
  }

  // --- rebalance ---

  #rebalanceOrComplete(reason: string): void {
    if (this.#state === "PreparingRebalance") this.#completeJoinIfAll();
    else this.#prepareRebalance(reason);
  }

  /** Asks the members of a stable group to join again. */
  rebalance(reason: string): void {
    if (this.#state === "Stable") this.#prepareRebalance(reason);
  }

  #prepareRebalance(reason: string): void {
    if (this.#state === "CompletingRebalance") this.#failSyncs("rebalance-in-progress");
    this.#pendingSyncs.clear();
    this.#syncTimer?.cancel();
    const isInitial = this.#state === "Empty";
    this.#moveTo("PreparingRebalance");
    this.#wasEmptyBefore = isInitial;
    this.#host.onRebalanceStarted(this, reason);
    this.#host.history.noteRebalance(this, "coordinator", reason);
    if (!isInitial) {
      if (!this.#completeJoinIfAll()) this.joinTimer.start(this.roster.maxRebalanceTimeoutMs());
      return;
    }
    const delayMs = this.#host.getInitialDelayMs(this);
    this.#lastDelayMs = delayMs;
    this.#remainingDelayMs = Math.max(this.roster.maxRebalanceTimeoutMs() - delayMs, 0);
    this.#hasNewMember = false;
    this.joinTimer.start(delayMs);
  }

  /**
   * Ends the join phase of the rebalance if all members have joined, and returns whether it did. The first rebalance of an empty group is
   * never ended here, because it waits for its initial delay.
   */
  #completeJoinIfAll(): boolean {
    if (this.#wasEmptyBefore || !this.#hasAllJoined()) return false;
    this.#completeJoin();
    return true;
  }

  #hasAllJoined(): boolean {
    return this.roster.size === this.roster.awaitingJoinCount && this.#pendingJoins.size === 0;
  }

  #onJoinTimer(): void {
    if (this.#state !== "PreparingRebalance") return;
    if (!this.#wasEmptyBefore || !this.#hasNewMember || this.#remainingDelayMs === 0) {
      this.#completeJoin();
      return;
    }
    this.#hasNewMember = false;
    const delayMs = Math.min(this.#host.getInitialDelayMs(this), this.#remainingDelayMs);
    this.#remainingDelayMs = Math.max(this.#remainingDelayMs - this.#lastDelayMs, 0);
    this.#lastDelayMs = delayMs;
    this.joinTimer.start(delayMs);
  }

  /**
   * Begins the next generation, when all members have joined or the rebalance has timed out. Dynamic members that have not rejoined are
   * removed. Static members are removed only by their session timeout.
   */
  #completeJoin(): void {
    this.#joinTimer?.cancel();
    const absent = [...this.roster.all()].filter((member) => member.answerJoin === undefined && member.groupInstanceId === undefined);
    for (const member of absent) this.#remove(member, "rebalance-timeout");
    if (absent.length > 0) this.#host.onMembersExpired(this, idsOf(absent), "did not rejoin in time");
    if (this.roster.size > 0 && !this.roster.electJoinedLeader()) {
      // Only static members are left, and none has rejoined. The group waits until one rejoins, or their sessions expire.
      this.joinTimer.start(this.roster.maxRebalanceTimeoutMs());
      return;
    }
    this.#generation += 1;
    this.#pendingSyncs.clear();
    this.#wasEmptyBefore = false;
    if (this.roster.size === 0) {
      this.#becomeEmpty();
      return;
    }
    this.#protocolName = this.roster.selectProtocol();
    this.#subscribedTopics = readGroupTopics(this);
    this.#moveTo("CompletingRebalance");
    this.#host.onRebalanceJoined(this);
    for (const member of this.roster.all()) {
      this.roster.answerJoin(member, this.#describeGeneration(member, this.roster.leaderId === member.memberId));
      member.session.start(member.sessionTimeoutMs);
      member.isNew = false;
      this.#pendingSyncs.set(member.memberId, true);
    }
    this.#syncTimer ??= this.#host.timers.create(() => this.#onSyncTimer());
    this.#syncTimer.start(this.roster.maxRebalanceTimeoutMs());
  }

  #becomeEmpty(): void {
    this.#syncTimer?.cancel();
    this.#syncTimer = undefined;
    this.#joinTimer = undefined;
    this.#protocolName = undefined;
    this.#moveTo("Empty");
    this.#subscribedTopics = readGroupTopics(this);
    this.#host.history.noteSettled(this, undefined);
    // A failure to store the empty group is ignored, because it is harmless. The next coordinator to load the group would restore its
    // previous generation, and those members' sessions would then expire.
    this.#host.store(this, new Map(), () => {});
  }

  /** Removes the members that never sent SyncGroup in this generation, because nobody would consume their partitions. */
  #onSyncTimer(): void {
    if (!this.#canRebalance() || this.#pendingSyncs.size === 0) return;
    const late = [...this.#pendingSyncs.keys()].map((memberId) => this.roster.get(memberId)).filter((member) => member !== undefined);
    for (const member of late) this.#remove(member, "rebalance-timeout");
    this.#host.onMembersExpired(this, idsOf(late), "did not send SyncGroup in time");
    this.#prepareRebalance("members did not send SyncGroup in time");
  }

  // --- sync ---

  sync(request: SyncRequest, answer: (answer: SyncAnswer) => void): void {
    const error = this.#findSyncError(request);
    const member = this.roster.get(request.memberId);
    if (error !== undefined || member === undefined) {
      answer(refuseSync(error ?? "unknown-member"));
      return;
    }
    this.#pendingSyncs.delete(member.memberId);
    if (this.#pendingSyncs.size === 0) this.#syncTimer?.cancel();
    if (this.#state === "Stable") {
      answer(this.#describeAssignment(member));
      return;
    }
    // If an earlier SyncGroup of this member still waits, it is dropped without a response, because the client has sent a new one.
    member.answerSync = answer;
    if (this.roster.leaderId === member.memberId) this.#storeAssignment(request);
  }

  #findSyncError(request: SyncRequest): GroupError | undefined {
    if (this.#state === "Empty" || this.#state === "Dead") return "unknown-member";
    const memberError = this.findMemberError(request);
    if (memberError !== undefined) return memberError;
    if (request.generation !== this.#generation) return "illegal-generation";
    if (differs(request.protocolType, this.#protocolType) || differs(request.protocolName, this.#protocolName)) {
      return "inconsistent-protocol";
    }
    return this.#state === "PreparingRebalance" ? "rebalance-in-progress" : undefined;
  }

  #storeAssignment(request: SyncRequest): void {
    const assignments = new Map<string, Uint8Array>();
    for (const { memberId } of this.roster.all()) assignments.set(memberId, copyBytes(request.assignments.get(memberId) ?? NO_BYTES));
    const generation = this.#generation;
    this.#host.store(this, assignments, (failure) => {
      // If a member has joined while the assignment was being stored, the assignment is obsolete. The next generation gets a new one.
      if (this.#state !== "CompletingRebalance" || this.#generation !== generation) return;
      if (failure !== undefined) {
        this.#failSyncs(failure);
        this.#prepareRebalance(`the assignment could not be stored: ${failure}`);
        return;
      }
      this.#moveTo("Stable");
      for (const member of this.roster.all()) {
        member.assignment = assignments.get(member.memberId) ?? NO_BYTES;
        this.#host.history.noteAssigned(member.membership);
        if (this.roster.answerSync(member, this.#describeAssignment(member))) member.session.start(member.sessionTimeoutMs);
      }
      this.#host.history.noteSettled(this, this.roster.get(request.memberId));
      this.#host.onRebalanceCompleted(this);
    });
  }

  #failSyncs(error: GroupError): void {
    for (const member of this.roster.all()) {
      member.assignment = NO_BYTES;
      if (this.roster.answerSync(member, refuseSync(error))) member.session.start(member.sessionTimeoutMs);
    }
  }

  // --- heartbeat, leave, sessions ---

  heartbeat(identity: MemberIdentity, generation: number): GroupError | undefined {
    const error = this.findMemberError(identity);
    if (error !== undefined) return error;
    if (generation !== this.#generation) return "illegal-generation";
    this.keepAlive(identity.memberId);
    return this.#state === "PreparingRebalance" ? "rebalance-in-progress" : undefined;
  }

  /** Restarts a member's session, on any sign that it is alive. */
  keepAlive(memberId: string): void {
    const member = this.roster.get(memberId);
    member?.session.start(member.sessionTimeoutMs);
  }

  /** Removes members by member id, or by instance id alone if an administrator removes a static member. */
  leave(identities: readonly LeavingMember[], cause: RebalanceCause = "left"): LeaveResult[] {
    const results = identities.map(({ reason, ...identity }): LeaveResult => {
      const error = this.#leaveOne(identity, cause, reason);
      return error === undefined ? identity : { ...identity, error };
    });
    if (results.some((result) => result.error === undefined)) {
      if (this.#canRebalance()) this.#prepareRebalance("members left");
      else if (this.#state === "PreparingRebalance") this.#completeJoinIfAll();
    }
    return results;
  }

  #leaveOne(identity: MemberIdentity, cause: RebalanceCause, reason: string | undefined): GroupError | undefined {
    const { memberId, groupInstanceId } = identity;
    if (this.#removePending(memberId)) return undefined;
    const byInstance = memberId === "" && groupInstanceId !== undefined;
    const id = byInstance ? this.roster.staticMemberId(groupInstanceId) : memberId;
    const error = byInstance ? undefined : this.findMemberError(identity);
    const member = id === undefined ? undefined : this.roster.get(id);
    if (error !== undefined || member === undefined) return error ?? "unknown-member";
    this.#remove(member, cause, reason);
    return undefined;
  }

  #onSessionExpired(member: Member): void {
    // A member that waits for a response cannot send heartbeats, so it does not expire. Only a first join has a time limit.
    const isExcused = !member.isNew && (member.answerJoin !== undefined || member.answerSync !== undefined);
    if (isExcused || this.roster.get(member.memberId) !== member) return;
    // A new member cannot send heartbeats while its first JoinGroup waits. So its removal is not recorded as a session timeout in the
    // group's rebalance history.
    if (member.isNew) this.#drop(member);
    else this.#remove(member, "session-timeout");
    this.#host.onMembersExpired(this, [member.memberId], "did not send a heartbeat in time");
    if (this.#canRebalance()) this.#prepareRebalance(`member ${member.memberId} did not send a heartbeat in time`);
    else if (this.#state === "PreparingRebalance" && this.#hasAllJoined()) this.#completeJoin();
  }

  #onPendingExpired(memberId: string): void {
    if (this.#removePending(memberId) && this.#state === "PreparingRebalance" && this.#hasAllJoined()) this.#completeJoin();
    this.#host.onPendingExpired(this);
  }

  #canRebalance(): boolean {
    return this.#state === "Stable" || this.#state === "CompletingRebalance";
  }

  #removePending(memberId: string): boolean {
    this.#pendingJoins.get(memberId)?.cancel();
    return this.#pendingJoins.delete(memberId);
  }

  #remove(member: Member, cause: RebalanceCause, reason?: string): void {
    this.#host.history.noteDeparture(this, member, cause, reason);
    this.#drop(member);
  }

  /** Removes a member. Its waiting requests get an error, so that a client which is still running rejoins. */
  #drop(member: Member): void {
    this.roster.answerJoin(member, refuseJoin("", "unknown-member"));
    this.roster.answerSync(member, refuseSync("unknown-member"));
    this.#pendingSyncs.delete(member.memberId);
    this.roster.remove(member.memberId);
  }

  /** Returns undefined if the identity belongs to a member of the group. */
  findMemberError({ memberId, groupInstanceId }: MemberIdentity): GroupError | undefined {
    if (groupInstanceId !== undefined) {
      const known = this.roster.staticMemberId(groupInstanceId);
      if (known === undefined) return "unknown-member";
      if (known !== memberId) {
        this.#host.history.noteFenced(this.groupId, memberId);
        return "fenced-instance";
      }
    }
    if (this.roster.has(memberId)) return undefined;
    // Report the member id to the rebalance history as possibly fenced. It may belong to a static member that was replaced, because some
    // clients send their instance id only in JoinGroup.
    this.#host.history.noteFenced(this.groupId, memberId);
    return "unknown-member";
  }

  /**
   * Returns undefined if an offset commit is allowed. `generation` is -1 if the client is not a member. A transactional producer need not
   * name the member for which it commits (KIP-447).
   */
  findCommitError(identity: MemberIdentity, generation: number, isTransactional = false): GroupError | undefined {
    if (generation < 0 && this.#state === "Empty") return undefined;
    const isNobody = generation < 0 && identity.memberId === "" && identity.groupInstanceId === undefined;
    if (isNobody) return isTransactional ? undefined : "unknown-member";
    const error = this.findMemberError(identity);
    if (error !== undefined) return error;
    if (generation !== this.#generation) return "illegal-generation";
    return this.#state === "CompletingRebalance" && !isTransactional ? "rebalance-in-progress" : undefined;
  }

  // --- loading and ending the group ---

  /**
   * Starts the members' session timers after the coordinator has loaded the group. Each member has one session timeout to show that it is
   * alive.
   */
  startSessions(): void {
    for (const member of this.roster.all()) member.session.start(member.sessionTimeoutMs);
  }

  /** Ends the group, because it is deleted or its coordinator has moved. Waiting requests receive `error`. */
  end(error: GroupError): void {
    this.#state = "Dead";
    this.#joinTimer?.cancel();
    this.#syncTimer?.cancel();
    for (const timer of this.#pendingJoins.values()) timer.cancel();
    this.#pendingJoins.clear();
    for (const member of this.roster.all()) {
      member.session.cancel();
      member.rejoin?.cancel();
      this.roster.answerJoin(member, refuseJoin(member.memberId, error));
      this.roster.answerSync(member, refuseSync(error));
    }
  }

  #newMember(
    from: Omit<Member, "assignment" | "isNew" | "answerJoin" | "answerSync" | "session" | "membership">,
    assignment: Uint8Array,
  ): Member {
    const { memberId, groupInstanceId, clientId, clientHost, protocols, sessionTimeoutMs, rebalanceTimeoutMs } = from;
    const fields = { memberId, groupInstanceId, clientId, clientHost, protocols, sessionTimeoutMs, rebalanceTimeoutMs, assignment };
    const member: Member = {
      ...fields,
      isNew: false,
      membership: undefined,
      answerJoin: undefined,
      answerSync: undefined,
      session: this.#host.timers.create(() => this.#onSessionExpired(member)),
    };
    return member;
  }

  #describeGeneration(member: Member, withMembers: boolean): JoinAnswer {
    const told = withMembers ? Array.from(this.roster.all()) : [];
    const members = told.map((each) => ({
      memberId: each.memberId,
      groupInstanceId: each.groupInstanceId,
      metadata: metadataOf(each, this.#protocolName),
    }));
    return {
      memberId: member.memberId,
      generation: this.#generation,
      protocolType: this.#protocolType,
      protocolName: this.#protocolName,
      leaderId: this.roster.leaderId ?? "",
      skipAssignment: false,
      members,
    };
  }

  #describeAssignment(member: Member): SyncAnswer {
    return { protocolType: this.#protocolType, protocolName: this.#protocolName, assignment: member.assignment };
  }

  #moveTo(state: GroupState): void {
    this.#state = state;
    this.#stateTimestampMs = this.#host.wallMs();
  }
}
