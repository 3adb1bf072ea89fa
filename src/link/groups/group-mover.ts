/**
 * What a coordinator does for the linked groups that it has: it takes the keeper's offsets, and moves a group here.
 *
 * Invariants
 * - The source's last offsets are durable here before the entry says "moved". Nobody is admitted before that.
 * - The keeper's offsets are checked and applied in one synchronous step. They are refused during a move and after it.
 *
 * Neighbours: `group-holds.ts` (who waits for a move), `group-duty.ts` (the keeper's side).
 */
import type { Clock } from "../../base/clock.ts";
import { ignoreTrouble, Trouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { CoordinatorShard } from "../../group/coordinator-shard.ts";
import type { GroupCoordinator } from "../../group/group-coordinator.ts";
import type { GroupError, OffsetToCommit } from "../../group/group-types.ts";
import type { Link, LinkedGroup } from "../../metadata/links/link-tables.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { ClusterCopies } from "../link-ports.ts";
import type { CopiedOffset, GroupOrder } from "./group-call.ts";
import { type GroupMetadata, writeEntries } from "./group-entries.ts";
import { catchUpTopics, copyBehind, findLinkedGroup, findSwitch, getTopicState, isStreamsTopic, pickOffsets } from "./group-topics.ts";
import { listTopicsOf, readSourceGroup, type SourceGroup, type SourceOffset } from "./source-groups.ts";
import type { SourcePool } from "./source-pool.ts";

export interface GroupMoverOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metadata: GroupMetadata;
  readonly groups: GroupCoordinator;
  readonly pool: SourcePool;
  readonly clusterCopies: ClusterCopies;
}

export const MEMBERS_AT_SOURCE = "link-group-at-source";
/** After a promotion the source may be switched off. */
const LAST_COPY_MS = 5_000;

const hold = (code: string, message: string, remedy: string): Trouble => new Trouble({ code, message, remedy, retryable: true });

export class GroupMover {
  readonly #options: GroupMoverOptions;
  readonly #moving = new Set<string>();

  constructor(options: GroupMoverOptions) {
    this.#options = options;
  }

  /** Gives the reason of a refusal. */
  copy(link: string, { groupId, revision, isShare, offsets }: Extract<GroupOrder, { op: "copy" }>): Promise<string | undefined> {
    return this.#options.groups.withShard(groupId, (shard) => {
      const entry = findLinkedGroup(this.#options.metadata.image, groupId);
      const isCurrent = entry?.link === link && entry.state === "copying" && (entry.revision ?? 0) === revision;
      if (!isCurrent || this.#moving.has(groupId)) return "moved";
      const isNews = ({ offset, leaderEpoch, metadata, mayLower, ...at }: CopiedOffset): boolean => {
        const here = shard.offsets.get(groupId, at);
        if (here === undefined || here.offset < offset) return true;
        if (here.offset > offset) return mayLower === true || entry.mayRewind === true;
        return here.leaderEpoch !== leaderEpoch || here.metadata !== metadata;
      };
      return this.#write(shard, groupId, isShare, this.#toCommits(offsets.filter(isNews)));
    });
  }

  /** Copies the group again if nothing that it did here is missing at the source, as after `weir link return`. Rejects with a Trouble. */
  async giveBack(link: Link, { groupId, isShare, offsets }: Extract<GroupOrder, { op: "give-back" }>): Promise<void> {
    const { metadata, groups, logger } = this.#options;
    const there = this.#toCommits(offsets);
    const starts = isShare ? await groups.readShareOffsets(groupId, there) : [];
    if (starts.some((start, index) => start === "not-now" || (start !== "no-start" && start.startOffset > there[index]!.offset))) return;
    const reached = new Map(there.map(({ topic, partition, offset }) => [`${partition}:${topic}`, offset]));
    const isReturned = await groups.withShard(groupId, (shard) => {
      const here = [...shard.offsets.entries(groupId)].filter(([{ topic }]) => getTopicState(metadata.image, link, topic) !== undefined);
      const isReached = here.every(([{ topic, partition }, { offset }]) => offset <= (reached.get(`${partition}:${topic}`) ?? -1n));
      return isReached && !shard.getPresence(groupId).hasMembers;
    });
    const entry = findLinkedGroup(metadata.image, groupId);
    if (isReturned !== true || entry?.link !== link.name || entry.state !== "moved") return;
    await writeEntries(metadata, metadata.image, [[groupId, { link: link.name, state: "copying", revision: (entry.revision ?? 0) + 1 }]]);
    if (findLinkedGroup(metadata.image, groupId)?.state !== "copying") return;
    logger.info("link.group-returned", "a group runs at the source again, and its offsets are copied", { link: link.name, group: groupId });
  }

  /** The offsets go first, because a group with offsets and without an entry counts as this cluster's own. Rejects with a Trouble. */
  async forget(link: Link, groupId: string): Promise<void> {
    const { metadata, groups } = this.#options;
    const isGone = (): boolean => {
      const entry = findLinkedGroup(metadata.image, groupId);
      return entry?.link === link.name && entry.goneAtMs !== undefined && !this.#moving.has(groupId);
    };
    const why = "the source of its link no longer has the group";
    const refusal = await groups.withShard(groupId, (shard) => (isGone() ? shard.deleteGroup(groupId, why) : undefined));
    if (isGone() && (refusal ?? "group-not-found") === "group-not-found")
      await writeEntries(metadata, metadata.image, [[groupId, undefined]]);
  }

  /** Notes a group that the keeper has not seen yet. False: the source has no such group for the link's topics. Rejects with a Trouble. */
  async discover(link: Link, groupId: string): Promise<boolean> {
    const { metadata, pool } = this.#options;
    const group = await pool.use(link, (source) => readSourceGroup(source, groupId));
    const { image } = metadata;
    if (findLinkedGroup(image, groupId) !== undefined) return true;
    const isRebalancing = group.memberCount > 0 && group.assignedTopics.length === 0;
    if (!isRebalancing && listTopicsOf(group).every((name) => getTopicState(image, link, name) === undefined)) return false;
    await writeEntries(metadata, image, [[groupId, { link: link.name, state: "copying" }]]);
    return true;
  }

  /** `used`: topics that the group is known to read. Rejects with a Trouble that says why it must wait. */
  async move(link: Link, groupId: string, used: readonly string[]): Promise<void> {
    const { clock, metadata, groups, pool } = this.#options;
    const entry = findLinkedGroup(metadata.image, groupId);
    if (entry?.state !== "copying") return;
    const here = await groups.withShard(groupId, (shard) => [...shard.offsets.ofGroup(groupId).keys()]);
    const known = [...used, ...(typeof here === "string" ? [] : here)];
    const switched = findSwitch(metadata.image, link, known);
    if (switched === "failed-over") return this.#finish(groupId, entry, false, [], "failover");
    const reading = pool.use(link, (source) => readSourceGroup(source, groupId));
    const group = await (switched === undefined ? reading : withDeadline(clock, LAST_COPY_MS, reading.catch(ignoreTrouble)));
    if (group === undefined) return this.#finish(groupId, entry, false, [], "promotion, without an answer of the source");
    const isPromoted = findSwitch(metadata.image, link, [...known, ...listTopicsOf(group)]) !== undefined;
    const caughtUp = isPromoted ? new Set<string>() : await this.#awaitReady(link, group);
    const offsets = pickOffsets(metadata.image, link, group.offsets, caughtUp);
    return this.#finish(groupId, entry, group.isShare, offsets, isPromoted ? "promotion" : "no members at the source");
  }

  /** Gives the topics that have caught up. */
  async #awaitReady(link: Link, group: SourceGroup): Promise<ReadonlySet<string>> {
    const { metadata, pool, clusterCopies } = this.#options;
    const { groupId, memberCount, unstableTopics } = group;
    if (memberCount > 0)
      throw hold(MEMBERS_AT_SOURCE, "it has members at the source", "stop them, or restart them with this cluster's address");
    if (unstableTopics.length > 0)
      throw hold("link-group-unstable", "an open transaction at the source has offsets of it", "wait until that transaction ends");
    const { topics } = await pool.use(link, (source) => source.metadata(null));
    const read = new Set(listTopicsOf(group));
    const needed = topics.map(({ name }) => name ?? "").filter((name) => read.has(name) || isStreamsTopic(groupId, name));
    const caughtUp = await catchUpTopics(metadata.image, link, clusterCopies);
    const { image } = metadata;
    const isBehind = (name: string): boolean => {
      const state = getTopicState(image, link, name);
      if (state !== "waiting" && state !== "copying" && state !== "promoting") return false;
      const partitionCount = image.getTopic(name)?.partitionCount ?? 0;
      return !caughtUp.has(name) || group.offsets.some(({ topic, partition }) => topic === name && partition >= partitionCount);
    };
    const behind = needed.find(isBehind);
    if (behind !== undefined) throw copyBehind(behind);
    return caughtUp;
  }

  async #finish(groupId: string, entry: LinkedGroup, isShare: boolean, offsets: readonly SourceOffset[], cause: string): Promise<void> {
    const { metadata, groups, logger } = this.#options;
    const isUnchanged = (): boolean => JSON.stringify(findLinkedGroup(metadata.image, groupId)) === JSON.stringify(entry);
    if (this.#moving.has(groupId)) return;
    this.#moving.add(groupId);
    try {
      const refusal = await groups.withShard(groupId, (shard) => {
        if (!isUnchanged()) return undefined;
        // After a resync the group has no offsets but the source's, so it waits until its former members are gone.
        if (shard.getPresence(groupId).hasMembers) return entry.mayRewind === true && offsets.length > 0 ? "non-empty-group" : undefined;
        // The offsets that stay are written again, so that their retention begins now.
        const kept = Array.from(shard.offsets.entries(groupId), ([at, committed]) => ({ ...at, ...committed }));
        const all = [...(isShare ? [] : kept), ...this.#toCommits(offsets)];
        return this.#write(shard, groupId, isShare, [...new Map(all.map((each) => [`${each.partition}:${each.topic}`, each])).values()]);
      });
      if (refusal !== undefined) throw offsetsRefused(refusal);
      if (!isUnchanged()) return;
      const { link, revision = 0 } = entry;
      await writeEntries(metadata, metadata.image, [[groupId, { link, state: "moved", revision }]]);
      if (findLinkedGroup(metadata.image, groupId)?.state !== "moved") return;
      logger.info("link.group-moved", "a group has moved to this cluster", { link, group: groupId, cause, offsets: offsets.length });
    } finally {
      this.#moving.delete(groupId);
    }
  }

  #toCommits(offsets: readonly SourceOffset[]): OffsetToCommit[] {
    return offsets.flatMap(({ topic, partition, offset, leaderEpoch, metadata }) => {
      const topicId = this.#options.metadata.image.getTopic(topic)?.topicId;
      return topicId === undefined ? [] : [{ topic, topicId, partition, offset: BigInt(offset), leaderEpoch, metadata }];
    });
  }

  /** The shard takes the offsets within this call. */
  async #write(shard: CoordinatorShard, groupId: string, isShare: boolean, offsets: OffsetToCommit[]): Promise<GroupError | undefined> {
    if (shard.getPresence(groupId).hasMembers) return "non-empty-group";
    if (offsets.length === 0) return shard.whenDurable();
    if (isShare) {
      const starts = offsets.map(({ topic, topicId, partition, offset }) => ({
        name: topic,
        topicId,
        partition,
        startOffset: Number(offset),
      }));
      return (await shard.kinds.share.alterOffsets(groupId, starts))?.error;
    }
    const request = { groupId, memberId: "", groupInstanceId: undefined, generation: -1, retentionMs: undefined, offsets };
    const results = await shard.commit(request, true);
    return typeof results === "string" ? results : results.find((result) => result !== undefined);
  }
}

export function offsetsRefused(refusal: string): Trouble {
  const remedies: Record<string, string> = {
    "metadata-too-large": "raise offset.metadata.max.bytes to the source's value",
    "non-empty-group": "stop its members in this cluster",
  };
  return hold("link-offsets-refused", `its offsets cannot be stored here (${refusal})`, remedies[refusal] ?? "the link tries again");
}
