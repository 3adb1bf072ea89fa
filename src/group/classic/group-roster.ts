/**
 * The members of a classic group: its leader, their common protocols, and their pending joins. `classic-group.ts` has states and timers.
 *
 * Invariants
 * - The leader is a member whenever there are members.
 * - An instance id names at most one member id (KIP-345).
 * - `awaitingJoinCount` is the number of members whose JoinGroup waits for its response.
 */

import { assert } from "../../base/assert.ts";
import { SmallMap } from "../../base/collections/small-map.ts";
import { copyBytes } from "../../base/copy-bytes.ts";
import type { Timer } from "../../coordinator/timer-queue.ts";
import { countGrowth, FREE_MEMBER_BYTES } from "../group-sizes.ts";
import type { ClientIdentity, JoinAnswer, JoinRequest, MemberProtocol, SyncAnswer, SyncRequest } from "../group-types.ts";
import { NO_BYTES } from "../group-types.ts";
import type { Membership } from "../history/history-types.ts";

export interface Member extends ClientIdentity {
  readonly memberId: string;
  readonly groupInstanceId: string | undefined;
  protocols: readonly MemberProtocol[];
  sessionTimeoutMs: number;
  rebalanceTimeoutMs: number;
  assignment: Uint8Array;
  /**
   * True while the member's first JoinGroup waits for its response. The member cannot send heartbeats yet, so its session timer only limits
   * how long that request may wait.
   */
  isNew: boolean;
  answerJoin: ((answer: JoinAnswer) => void) | undefined;
  answerSync: ((answer: SyncAnswer) => void) | undefined;
  readonly session: Timer;
  /**
   * The timer for the member's deadline to rejoin. It is set only if the group has moved here from another coordinator during a rebalance.
   */
  rejoin?: Timer | undefined;
  membership: Membership | undefined;
}

/**
 * A subscription of at least this many bytes is kept in memory only once, as a view into the group's stored record (`shareWith`). For a
 * smaller subscription, that would save too little memory.
 */
const SHARED_FROM_BYTES = 512;

export class GroupRoster {
  readonly #members = new SmallMap<string, Member>();
  /** Maps each instance id to its member id. */
  readonly #staticIds = new SmallMap<string, string>();
  /** The number of members that support each protocol. */
  readonly #supporters = new SmallMap<string, number>();
  #awaitingJoinCount = 0;
  #sizeBytes = 0;
  leaderId: string | undefined;

  get size(): number {
    return this.#members.size;
  }

  /**
   * The bytes of memory that the members' ids and subscriptions take. Subscriptions that are views into the group's stored record are not
   * counted.
   */
  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  get awaitingJoinCount(): number {
    return this.#awaitingJoinCount;
  }

  /** Returns the members in the order in which they joined. */
  all(): Iterable<Member> {
    return this.#members.values();
  }

  get(memberId: string): Member | undefined {
    return this.#members.get(memberId);
  }

  has(memberId: string): boolean {
    return this.#members.has(memberId);
  }

  staticMemberId(groupInstanceId: string): string | undefined {
    return this.#staticIds.get(groupInstanceId);
  }

  add(member: Member): void {
    assert(!this.#members.has(member.memberId), "a member is added twice");
    if (member.groupInstanceId !== undefined) {
      assert(!this.#staticIds.has(member.groupInstanceId), "an instance id is taken by another member");
      this.#staticIds.set(member.groupInstanceId, member.memberId);
    }
    this.leaderId ??= member.memberId;
    this.#members.set(member.memberId, member);
    this.#countProtocols(member, 1);
    if (member.answerJoin !== undefined) this.#awaitingJoinCount += 1;
  }

  /**
   * The caller must have answered the member's waiting requests. If the leader is removed, the oldest remaining member becomes the leader.
   */
  remove(memberId: string): void {
    const member = this.#members.get(memberId);
    if (member === undefined) return;
    member.session.cancel();
    member.rejoin?.cancel();
    this.#members.delete(memberId);
    this.#countProtocols(member, -1);
    if (member.answerJoin !== undefined) this.#awaitingJoinCount -= 1;
    if (member.groupInstanceId !== undefined) this.#staticIds.delete(member.groupInstanceId);
    if (this.leaderId === memberId) this.leaderId = this.#members.keys().next().value;
  }

  /**
   * Replaces a restarted static member by its new entry, which has the same instance id and a new member id. The instance keeps its
   * assignment.
   */
  replace(old: Member, replacement: Member): void {
    assert(old.answerJoin === undefined && old.answerSync === undefined, "a replaced member still waits");
    assert(old.groupInstanceId !== undefined && old.groupInstanceId === replacement.groupInstanceId, "only a static member is replaced");
    old.session.cancel();
    this.#members.delete(old.memberId);
    this.#countProtocols(old, -1);
    this.#members.set(replacement.memberId, replacement);
    this.#countProtocols(replacement, 1);
    this.#staticIds.set(old.groupInstanceId, replacement.memberId);
    if (replacement.answerJoin !== undefined) this.#awaitingJoinCount += 1;
    if (this.leaderId === old.memberId) this.leaderId = replacement.memberId;
  }

  updateProtocols(member: Member, protocols: readonly MemberProtocol[]): void {
    this.#countProtocols(member, -1);
    member.protocols = protocols;
    this.#countProtocols(member, 1);
  }

  /**
   * Registers the callback that sends the response to the member's JoinGroup. If an earlier JoinGroup of the member still waits, it is
   * dropped without a response, because the client has sent a new one.
   */
  awaitJoin(member: Member, answer: (answer: JoinAnswer) => void): void {
    if (member.answerJoin === undefined) this.#awaitingJoinCount += 1;
    member.answerJoin = answer;
    member.rejoin?.cancel();
    member.rejoin = undefined;
  }

  /** Returns false if the member had no JoinGroup waiting. */
  answerJoin(member: Member, answer: JoinAnswer): boolean {
    const { answerJoin } = member;
    if (answerJoin === undefined) return false;
    member.answerJoin = undefined;
    this.#awaitingJoinCount -= 1;
    answerJoin(answer);
    return true;
  }

  answerSync(member: Member, answer: SyncAnswer): boolean {
    const { answerSync } = member;
    if (answerSync === undefined) return false;
    member.answerSync = undefined;
    answerSync(answer);
    return true;
  }

  /** If the leader has not rejoined, the first member that has rejoined becomes the leader. Returns false if no member has rejoined. */
  electJoinedLeader(): boolean {
    const leader = this.leaderId === undefined ? undefined : this.#members.get(this.leaderId);
    if (leader === undefined) return false;
    if (leader.answerJoin !== undefined) return true;
    for (const member of this.#members.values()) {
      if (member.answerJoin === undefined) continue;
      this.leaderId = member.memberId;
      return true;
    }
    return false;
  }

  /** Returns the assignments by member id. */
  copyAssignments(): Map<string, Uint8Array> {
    return new Map(Array.from(this.#members.values(), (member) => [member.memberId, member.assignment]));
  }

  /**
   * Returns how many more bytes of the memory budget an existing member's subscription needs after this JoinGroup. Growth up to
   * FREE_MEMBER_BYTES does not count. Returns 0 for a new member.
   */
  countJoinGrowth({ memberId, groupInstanceId, protocols }: JoinRequest): number {
    const staticId = groupInstanceId === undefined ? undefined : this.#staticIds.get(groupInstanceId);
    const member = this.#members.get(memberId || (staticId ?? ""));
    return member === undefined ? 0 : countGrowth(sumProtocolBytes(member.protocols), sumProtocolBytes(protocols), FREE_MEMBER_BYTES);
  }

  /**
   * Returns how many more bytes of the memory budget the assignments in the group leader's SyncGroup need, compared with the current ones.
   * Growth up to FREE_MEMBER_BYTES for each member does not count.
   */
  countSyncGrowth({ memberId, assignments }: SyncRequest): number {
    if (memberId !== this.leaderId) return 0;
    let [before, after] = [0, 0];
    for (const member of this.#members.values()) {
      before += member.assignment.length;
      after += assignments.get(member.memberId)?.length ?? 0;
    }
    return countGrowth(before, after, this.size * FREE_MEMBER_BYTES);
  }

  /**
   * Saves memory by not keeping large subscriptions twice. `record` is the group's record in __consumer_offsets, and contains the
   * subscriptions in the order of the members. Each large subscription is replaced by a view into it. Any remaining view into an older
   * record is replaced by a copy, because it would keep that whole record in memory.
   */
  shareWith(record: Uint8Array, protocolName: string | undefined): void {
    let from = 0;
    for (const member of this.#members.values()) {
      if (member.protocols.every(({ metadata }) => metadata.length < SHARED_FROM_BYTES)) continue;
      const protocols = member.protocols.map(({ name, metadata }) => {
        const isWanted = name === protocolName && metadata.length >= SHARED_FROM_BYTES;
        const at = isWanted ? Buffer.prototype.indexOf.call(record, metadata, from) : -1;
        if (at < 0) return { name, metadata: isView(metadata) ? copyBytes(metadata) : metadata };
        from = at + metadata.length;
        return { name, metadata: record.subarray(at, from) };
      });
      this.updateProtocols(member, protocols);
    }
  }

  maxRebalanceTimeoutMs(): number {
    let most = 0;
    for (const member of this.#members.values()) most = Math.max(most, member.rebalanceTimeoutMs);
    return most;
  }

  /** Returns whether at least one of the protocols is supported by all members. */
  supportsAny(protocols: readonly MemberProtocol[]): boolean {
    return protocols.some((protocol) => (this.#supporters.get(protocol.name) ?? 0) === this.#members.size);
  }

  /** Returns the common protocol that most members prefer. In a tie, the first one found wins. */
  selectProtocol(): string {
    const votes = new Map<string, number>();
    for (const member of this.#members.values()) {
      const vote = member.protocols.find((protocol) => this.#supporters.get(protocol.name) === this.#members.size);
      if (vote !== undefined) votes.set(vote.name, (votes.get(vote.name) ?? 0) + 1);
    }
    let chosen: string | undefined;
    for (const [name, count] of votes) if (chosen === undefined || count > (votes.get(chosen) ?? 0)) chosen = name;
    assert(chosen !== undefined, "members of a group have no protocol in common");
    return chosen;
  }

  #countProtocols(member: Member, change: 1 | -1): void {
    const protocolBytes = member.protocols.reduce(
      (sum, { name, metadata }) => sum + name.length + (isView(metadata) ? 0 : metadata.length),
      0,
    );
    this.#sizeBytes += change * (member.memberId.length + member.clientId.length + protocolBytes);
    for (const name of new Set(member.protocols.map((protocol) => protocol.name))) {
      const count = (this.#supporters.get(name) ?? 0) + change;
      if (count === 0) this.#supporters.delete(name);
      else this.#supporters.set(name, count);
    }
  }
}

/**
 * Returns whether a subscription's bytes are a view into the group's stored record, as `shareWith` creates them, and not a separate copy.
 */
const isView = (bytes: Uint8Array): boolean => bytes.length >= SHARED_FROM_BYTES && bytes.byteOffset > 0;

function sumProtocolBytes(protocols: readonly MemberProtocol[]): number {
  return protocols.reduce((sum, { name, metadata }) => sum + name.length + metadata.length, 0);
}

/** Returns the metadata that the member has sent for the protocol. It is empty if the member does not support the protocol. */
export function metadataOf(member: Member, protocolName: string | undefined): Uint8Array {
  return member.protocols.find((protocol) => protocol.name === protocolName)?.metadata ?? NO_BYTES;
}

export function hasSameProtocols(member: Member, protocols: readonly MemberProtocol[]): boolean {
  if (member.protocols.length !== protocols.length) return false;
  return member.protocols.every((known, index) => {
    const given = protocols[index];
    return given !== undefined && known.name === given.name && Buffer.compare(known.metadata, given.metadata) === 0;
  });
}

/**
 * Copies the protocols of a JoinGroup, because a group that kept views of the request's buffer would keep that whole buffer in memory. A
 * protocol name that appears twice is kept once.
 */
export function copyProtocols(protocols: readonly MemberProtocol[]): MemberProtocol[] {
  const copies = new Map<string, MemberProtocol>();
  for (const { name, metadata } of protocols) if (!copies.has(name)) copies.set(name, { name, metadata: copyBytes(metadata) });
  return [...copies.values()];
}

export function idsOf(members: readonly Member[]): string[] {
  return members.map((member) => member.memberId);
}
