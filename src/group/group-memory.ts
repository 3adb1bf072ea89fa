/**
 * Charges the memory of the groups in one partition of __consumer_offsets to the broker's memory budgets for client state
 * (`flow/client-state.ts`). It also decides whether a request may make a group larger.
 *
 * A new group must find room in every budget that it will need. After that, it may grow beyond its application's share of the reserve. The
 * offsets of its members are rejected last of all, because clients hide the errors of automatic commits. Any growth stops only when the
 * room for it is gone too (`flow/state/state-limit.ts`).
 *
 * The budgets count memory per client application. The first application that makes a group grow at this coordinator becomes the group's
 * owner, and is charged for it. No application is charged for what the group held before, such as state loaded from the log. `update`
 * charges the difference between a group's size and what was last charged, so a missed call is corrected by the next one.
 */

import { isSameList } from "../base/collections/lists.ts";
import type { ClientState } from "../flow/client-state.ts";
import type { Growth } from "../flow/state/state-limit.ts";
import { type StateOwner, UNKNOWN_OWNER } from "../flow/state/state-owners.ts";
import type { AnyGroup } from "./any-group.ts";
import type { StoredGroups } from "./classic/stored-groups.ts";
import {
  countGrowth,
  estimateShareStateBytes,
  FREE_METADATA_CHARS,
  GROUP_BYTES,
  JOINED_GROUP_BYTES,
  MEMBER_BYTES,
  OFFSET_BYTES,
  PENDING_OFFSET_BYTES,
} from "./group-sizes.ts";
import type { CommitRequest, FullError } from "./group-types.ts";
import type { OffsetStore } from "./offsets/offset-store.ts";
import type { PendingOffsets } from "./offsets/pending-offsets.ts";

const WATCHED_GROUP_BYTES = 600;
const WATCHED_TOPIC_BYTES = 1_000;
const WATCHED_PARTITION_BYTES = 160;

/**
 * Estimates the bytes that the lag sampler and the console's history keep for a group. `offsets` is the summary of its committed offsets.
 */
export function estimateWatchedBytes(group: AnyGroup, offsets: { readonly size: number; readonly count: number }): number {
  const [topics, partitions] = group.kind === "share" ? [group.index.initialized.size, group.stateCount] : [offsets.size, offsets.count];
  return WATCHED_GROUP_BYTES + topics * WATCHED_TOPIC_BYTES + partitions * WATCHED_PARTITION_BYTES;
}

const KINDS = ["groups", "members", "offsets", "share_state"] as const;
type Kind = (typeof KINDS)[number];

/** Two numbers for each entry of `KINDS`, in that order: the count of items, and their bytes. */
type Size = readonly number[];
const NEW_GROUP = { groups: GROUP_BYTES.classic, offsets: OFFSET_BYTES };
const NOTHING: Size = KINDS.flatMap(() => [0, 0]);

interface Account {
  owner: StateOwner;
  size: Size;
  /** The size that the group had before an application became its owner. That application is not charged for this part. */
  unowned: Size;
}

export interface GroupMemorySources {
  readonly clientState: Pick<ClientState, "budgets">;
  readonly groups: ReadonlyMap<string, AnyGroup>;
  readonly stored: StoredGroups;
  readonly offsets: OffsetStore;
  readonly pending: PendingOffsets;
}

export interface Joiner {
  readonly groupId: string;
  /** The id of the member that joins the group. It is undefined if the request adds no member. */
  readonly memberId: string | undefined;
  readonly instanceId?: string | undefined;
  /** The partition count of each topic for which a share group needs state, by topic id. */
  readonly shared?: ReadonlyMap<string, number> | undefined;
}

export class GroupMemory {
  readonly #sources: GroupMemorySources;
  readonly #accounts = new Map<string, Account>();
  #idleSize = NOTHING;
  #isClosed = false;

  constructor(sources: GroupMemorySources) {
    this.#sources = sources;
  }

  /**
   * Returns an error if the broker's memory budgets have no room for a joining member, or for the share-partition states that its topics
   * need. An existing member needs no room for itself. Call `update` when the request has ended.
   */
  admitMember({ groupId, memberId, instanceId, shared }: Joiner, owner: StateOwner = UNKNOWN_OWNER): FullError | undefined {
    const group = this.#sources.groups.get(groupId);
    const isNew = memberId !== undefined && (group === undefined || !hasMember(group, memberId, instanceId));
    let states = 0;
    for (const [topicId, count] of shared ?? []) {
      const { initialized, initializing } = group?.kind === "share" ? group.index : {};
      if (initialized?.has(topicId) !== true && initializing?.has(topicId) !== true) states += count;
    }
    const [members, share_state] = [isNew ? MEMBER_BYTES : 0, states * estimateShareStateBytes(groupId)];
    if (group === undefined) return this.#admit(groupId, owner, { ...NEW_GROUP, members, share_state });
    return this.#admit(groupId, owner, { members, share_state }, "usual");
  }

  /**
   * Returns an error if the broker's memory budget for group members has no room for `bytes` more. It is called before a request enlarges
   * subscriptions or assignments.
   */
  admitGrowth(groupId: string, bytes: number): FullError | undefined {
    return bytes === 0 ? undefined : this.#admit(groupId, UNKNOWN_OWNER, { members: bytes }, "unusual");
  }

  /**
   * Makes the client application `owner` the one that is charged for the group's further growth in memory. It does nothing if the group
   * already has such an owner.
   */
  claim(groupId: string, owner: StateOwner = UNKNOWN_OWNER): void {
    const account = this.#accounts.get(groupId);
    if (account?.owner === UNKNOWN_OWNER) Object.assign(account, { owner, unowned: account.size });
  }

  /**
   * Returns an error if a group does not exist, and could not be created now. A consumer that assigns its partitions itself never joins. Its
   * first request is an OffsetFetch, so it waits there.
   */
  findGroupError(groupId: string, owner: StateOwner): FullError | undefined {
    return this.#sources.groups.has(groupId) ? undefined : this.#findFull(owner, NEW_GROUP);
  }

  /**
   * Checks whether the memory budgets have room for a commit. Returns one error if the group is new, and otherwise an error or undefined for
   * each offset. Returns undefined if all fit. Call `update` when the request has ended.
   */
  admitOffsets(request: Pick<CommitRequest, "groupId" | "offsets" | "owner">): FullError | readonly (FullError | undefined)[] | undefined {
    const { groupId, offsets, owner = UNKNOWN_OWNER } = request;
    const group = this.#sources.groups.get(groupId);
    if (group === undefined) {
      const bytes = offsets.reduce((sum, { metadata }) => sum + OFFSET_BYTES + metadata.length, 0);
      return this.#admit(groupId, owner, { ...NEW_GROUP, offsets: bytes });
    }
    let errors: (FullError | undefined)[] | undefined;
    let grownBytes = 0;
    for (let index = 0; index < offsets.length; index++) {
      const at = offsets[index]!;
      const before = this.#sources.offsets.get(groupId, at);
      const longerBytes = countGrowth(before?.metadata.length ?? 0, at.metadata.length, FREE_METADATA_CHARS);
      if (before !== undefined && longerBytes === 0) continue;
      const bytes = longerBytes + (before === undefined ? OFFSET_BYTES : 0);
      const growth = longerBytes > 0 ? "unusual" : group.size > 0 ? "vital" : "usual";
      const error = this.#admit(groupId, owner, { offsets: grownBytes + bytes }, growth);
      if (error === undefined) grownBytes += bytes;
      else {
        errors ??= offsets.map(() => undefined);
        errors[index] = error;
      }
    }
    return errors;
  }

  #findFull(owner: StateOwner, wanted: Partial<Record<Kind, number>>, growth?: Growth): FullError | undefined {
    const kind = KINDS.find((each) => !this.#sources.clientState.budgets[each].admit(owner, wanted[each] ?? 0, growth));
    return kind && `${kind}-full`;
  }

  #admit(groupId: string, asking: StateOwner, wanted: Partial<Record<Kind, number>>, growth?: Growth): FullError | undefined {
    const owner = this.#accounts.get(groupId)?.owner || asking;
    const error = this.#findFull(owner, wanted, growth);
    if (error !== undefined) return error;
    this.#accounts.getOrInsert(groupId, { owner, size: NOTHING, unowned: NOTHING });
    this.claim(groupId, owner);
    return undefined;
  }

  /**
   * Charges the group's current size to the memory budgets. Call it after a group has changed, or was deleted. Its CPU time does not depend
   * on the size of the group.
   */
  update(groupId: string): void {
    if (this.#isClosed) return;
    const group = this.#sources.groups.get(groupId);
    if (group !== undefined) {
      const account = this.#accounts.get(groupId) ?? { owner: UNKNOWN_OWNER, size: NOTHING, unowned: NOTHING };
      if (account.size === NOTHING) this.#accounts.set(groupId, account);
      this.#charge(account, this.#measure(group));
      return;
    }
    const account = this.#accounts.get(groupId);
    if (account !== undefined) this.#charge(account, NOTHING);
    this.#accounts.delete(groupId);
  }

  close(): void {
    this.#isClosed = true;
    for (const account of this.#accounts.values()) this.#charge(account, NOTHING);
    this.#accounts.clear();
  }

  #measure(group: AnyGroup): Size {
    const { stored, offsets, pending } = this.#sources;
    const { groupId } = group;
    const isClassic = group.kind === "classic";
    const members = group.size + (isClassic ? group.pendingJoinCount : 0);
    const [committed, open] = [offsets.getSummary(groupId), pending.countOf(groupId)];
    // The memory for sampling a group's lag is charged only if the group has members. For groups without members, the lag sampler has a
    // limit of its own.
    const watchedBytes = members > 0 ? estimateWatchedBytes(group, committed) : 0;
    const storedBytes = members > 0 ? (stored.get(groupId)?.length ?? 0) : 0;
    const memberBytes = members * MEMBER_BYTES + watchedBytes + (isClassic ? group.roster.sizeBytes + storedBytes : group.memberBytes);
    const joinedBytes = stored.get(groupId) === undefined ? 0 : JOINED_GROUP_BYTES;
    const groupBytes = GROUP_BYTES[group.kind] + 2 * groupId.length + (isClassic ? joinedBytes : group.ownBytes);
    const offsetBytes = committed.sizeBytes + open * PENDING_OFFSET_BYTES;
    const states = group.kind === "share" ? group.stateCount : 0;
    const size = [
      1,
      groupBytes,
      members,
      memberBytes,
      committed.count + open,
      offsetBytes,
      states,
      states * estimateShareStateBytes(groupId),
    ];
    if (members > 0) return size;
    // Consecutive empty groups of equal size share one array, to save memory. This pays off when an application abandons many groups,
    // because they mostly have the same size.
    if (!isSameList(size, this.#idleSize)) this.#idleSize = size;
    return this.#idleSize;
  }

  #charge(account: Account, size: Size): void {
    const { owner, unowned, size: before } = account;
    const ofUnowned = (at: number): number => Math.min(size[at]!, unowned[at]!) - Math.min(before[at]!, unowned[at]!);
    for (let at = 0; at < size.length; at += 2) {
      const [items, bytes] = [size[at]! - before[at]!, size[at + 1]! - before[at + 1]!];
      if (items === 0 && bytes === 0) continue;
      const budget = this.#sources.clientState.budgets[KINDS[at / 2]!];
      budget.add(UNKNOWN_OWNER, ofUnowned(at), ofUnowned(at + 1));
      budget.add(owner, items - ofUnowned(at), bytes - ofUnowned(at + 1));
      account.size = size;
    }
  }
}

function hasMember(group: AnyGroup, memberId: string, instanceId: string | undefined): boolean {
  if (group.kind !== "classic") return (group.getMember(memberId) ?? group.getStaticMember(instanceId)) !== undefined;
  return instanceId !== undefined && group.roster.staticMemberId(instanceId) !== undefined;
}
