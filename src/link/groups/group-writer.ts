/**
 * Runs at a group coordinator. It commits the consumer offsets that a cluster link copies from its source, and writes each group's link
 * state to the metadata log. That state says for each topic whether the offsets are still copied, or the group has "moved" here.
 *
 * Invariants
 * - The source's offsets are committed only for topics for which the group has not moved here. After a topic's promotion or failover, they
 *   are committed only as part of the group's move.
 * - The source's last offsets are durable here before the state says "moved". No client of the group is admitted before that.
 * - Offsets are checked and applied in one synchronous step. One change of a group's state runs at a time, and no offsets are copied
 *   meanwhile.
 * - A group leaves the state "moved" only with a new revision number, so offsets that were read from the source before its move are
 *   rejected.
 *
 * Neighbours: `group-mover.ts` (when a group moves), `group-task.ts` (the link controller's side), `metadata/links/group-states.ts`.
 */
import { assert } from "../../base/assert.ts";
import { Trouble } from "../../base/trouble.ts";
import type { GroupCoordinator } from "../../group/group-coordinator.ts";
import type { GroupError, OffsetToCommit } from "../../group/group-types.ts";
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import { getGroupState, isFollowed, listGroupStates, withGroupStates } from "../../metadata/links/group-states.ts";
import type { GroupTopicState, Link, LinkedGroup } from "../../metadata/links/link-maps.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { CopiedOffset, GroupOrder } from "./group-call.ts";
import { type GroupMetadata, writeEntries } from "./group-entries.ts";
import { findLinkedGroup, findTopics, getTopicState, isCopied, isOfOtherLink, listGroupTopics } from "./group-topics.ts";
import { LocalGroup, type NamedTopic } from "./local-group.ts";
import type { SourceOffset } from "./source-groups.ts";

export interface GroupWriterOptions {
  readonly logger: Logger;
  readonly metadata: GroupMetadata;
  readonly groups: GroupCoordinator;
}

export interface Move {
  /**
   * Guards against stale offsets. The metadata entry that tracks this consumer group for the cluster link has a revision number. This is
   * its value from before `offsets` were read from the source cluster. If it has changed since, the group is not moved to this cluster.
   */
  readonly revision: number;
  readonly topics: readonly NamedTopic[];
  readonly isShare: boolean;
  readonly offsets: readonly SourceOffset[];
  readonly cause: string;
}

type Order<Op extends GroupOrder["op"]> = Extract<GroupOrder, { readonly op: Op }>;

/**
 * The context for one update of a consumer group whose offsets a cluster link copies. It holds the metadata and this cluster's group as
 * they are when the update starts.
 */
interface Turn {
  readonly image: ImageView;
  readonly entry: LinkedGroup | undefined;
  readonly local: LocalGroup;
  /** The consumer group's state for each topic id, such as "copying" or "moved". An update edits this map, and `store` then saves it. */
  readonly states: Map<string, GroupTopicState>;
  /**
   * Writes the cluster link's entry for this consumer group to the metadata log, with `fields` changed. If `fields` is undefined, it
   * removes the entry. Returns false if another broker has changed the entry meanwhile.
   */
  store(fields: Partial<LinkedGroup> | undefined): Promise<boolean>;
}

export class GroupWriter {
  readonly #options: GroupWriterOptions;
  /**
   * Makes the updates of a consumer group's metadata entry run one at a time. It maps a group id to the promise of its latest update, and
   * the next update waits for that.
   */
  readonly #changes = new Map<string, Promise<unknown>>();

  constructor(options: GroupWriterOptions) {
    this.#options = options;
  }

  /**
   * Returns a promise that resolves when the cluster link's pending metadata updates for this consumer group are done. Returns undefined if
   * none are pending.
   */
  tryAwaitChanges(groupId: string): Promise<unknown> | undefined {
    return this.#changes.get(groupId);
  }

  /**
   * Commits the offsets that were read from the source, and returns the reason if any are rejected. If one topic's offsets are rejected,
   * those of the other topics are still stored.
   */
  copy(link: Link, { groupId, revision, isShare, offsets }: Order<"copy">): Promise<string | undefined> {
    return this.#options.groups.withShard(groupId, async (shard) => {
      const { image } = this.#options.metadata;
      const entry = findLinkedGroup(image, groupId);
      if (entry?.link !== link.name || (entry.revision ?? 0) !== revision || this.#changes.has(groupId)) return "moved";
      const local = new LocalGroup(shard, groupId);
      let refusal: string | undefined;
      const news = [...Map.groupBy(offsets, ({ topic }) => topic)].flatMap(([name, ofTopic]) => {
        const topic = image.getTopic(name);
        const state = topic && getGroupState(image, entry, topic.topicId);
        if (topic === undefined || !isFollowed(state) || !isCopied(image, link, name)) refusal ??= "moved";
        else if ((isShare || state === "resynced") && local.reads(topic)) refusal = "non-empty-group";
        else return listNews(ofTopic, local.listOffsets(topic), state === "resynced");
        return [];
      });
      return (await this.#write(local, entry, isShare, toCommits(image, news))) ?? refusal;
    });
  }

  /**
   * Records in the metadata that the cluster link copies a consumer group's offsets for the topics `names`. It ignores topics that are
   * already recorded, and topics that the link does not copy. With `isNeeded`, the group is recorded even if it has no topics.
   * A local group with the same id may already consume one of the topics, independently of the link. That topic is then skipped, and the
   * result is false. Rejects with a Trouble.
   */
  note(link: Link, groupId: string, names: readonly string[], isShare: boolean, isNeeded = false): Promise<boolean> {
    return this.#change(link, groupId, async ({ image, entry, local, states, store }) => {
      if (isOfOtherLink(image, entry, link) || (names.length > 0 && local.isUsed && local.isShare !== isShare && states.size === 0))
        return false;
      const topics = findTopics(image, link, names).filter(({ name }) => isCopied(image, link, name));
      if (entry !== undefined && entry.topics === undefined) {
        // Release 0.1.3 stored one state for a whole consumer group, without a list of topics. Such metadata is upgraded here to list the
        // topics that the group is known to read.
        for (const topic of listGroupTopics(image, link, entry, isFollowed))
          if (!local.hasOffsets(topic) && !names.includes(topic.name)) states.delete(topic.topicId);
        if (entry.state === "moved") for (const topic of topics) if (local.hasOffsets(topic)) states.set(topic.topicId, "moved");
      }
      const unknown = topics.filter(({ topicId }) => !states.has(topicId));
      const fresh = unknown.filter((topic) => !local.owns(topic, entry));
      for (const { topicId } of fresh) states.set(topicId, "copying");
      const isOutdated = entry?.topics === undefined || (entry.link !== link.name && states.values().some(isFollowed));
      if (fresh.length > 0 || (entry === undefined ? isNeeded : isOutdated)) await store({});
      return fresh.length === unknown.length;
    });
  }

  /**
   * Moves a consumer group to this cluster for the given topics. It commits the group's last offsets from the source cluster, and then
   * records the group as "moved". Does nothing if the group's metadata entry no longer has the given `revision`, as after `weir link
   * resync` or `weir link return`. Rejects with a Trouble.
   */
  move(link: Link, groupId: string, { revision, topics: wanted, isShare, offsets, cause }: Move): Promise<void> {
    return this.#change(link, groupId, async ({ image, entry, local, states, store }) => {
      if (isOfOtherLink(image, entry, link) || (entry?.revision ?? 0) !== revision) return;
      const topics = wanted.filter((topic) => {
        const state = states.get(topic.topicId);
        return state === undefined ? image.getTopicById(topic.topicId) !== undefined && !local.owns(topic, entry) : state !== "moved";
      });
      if (topics.length === 0 && (wanted.length > 0 || states.size > 0 || entry?.state !== "copying")) return;
      const byTopic = Map.groupBy(toCommits(image, offsets), ({ topicId }) => topicId);
      const commits = topics.flatMap((topic) => {
        const last = getTopicState(image, link, topic.name) === "failed-over" ? [] : (byTopic.get(topic.topicId) ?? []);
        // `weir link resync` has replaced this topic's log. Consumers that joined here before that have positions in the old log. So the
        // source's offsets are not committed until those consumers have left.
        if (last.length > 0 && states.get(topic.topicId) === "resynced" && local.reads(topic)) throw offsetsRefused("non-empty-group");
        if (isShare) return local.reads(topic) ? [] : last;
        // The group's existing offsets in this cluster are committed again too, so that their retention period restarts now.
        return [...new Map([...local.listOffsets(topic), ...last].map((each) => [each.partition, each])).values()];
      });
      const refusal = await this.#write(local, entry, isShare, commits);
      if (refusal !== undefined) throw offsetsRefused(refusal);
      for (const { topicId } of topics) states.set(topicId, "moved");
      if (!(await store({ state: "moved" }))) return;
      const fields = { link: link.name, group: groupId, cause, topics: topics.length, offsets: offsets.length };
      this.#options.logger.info("link.group-moved", "a cluster link has moved a consumer group and its offsets to this cluster", fields);
    });
  }

  /**
   * Makes the cluster link copy a consumer group's committed offsets again, after the group has moved to this cluster and then back to the
   * source cluster. Copying resumes for a linked topic only if no member of the group reads it in this cluster, and if no partition's
   * offset is higher in this cluster than in the source. Rejects with a Trouble.
   */
  giveBack(link: Link, { groupId, isShare, offsets, topics: names }: Order<"give-back">): Promise<void> {
    const { groups, logger } = this.#options;
    return this.#change(link, groupId, async ({ image, entry, local, states, store }) => {
      if (isOfOtherLink(image, entry, link)) return;
      const there = toCommits(image, offsets);
      const starts = isShare ? await groups.readShareOffsets(groupId, there) : [];
      const ahead = there.filter(({ offset }, index) => {
        const start = starts[index] ?? "no-start";
        return start === "not-now" || (start !== "no-start" && start.startOffset > offset);
      });
      const reached = new Map(there.map(({ topic, partition, offset }) => [`${partition}:${topic}`, offset]));
      const isReached = ({ topic, partition, offset }: OffsetToCommit) => offset <= (reached.get(`${partition}:${topic}`) ?? -1n);
      const returned = findTopics(image, link, names ?? offsets.map(({ topic }) => topic)).filter((topic) => {
        if (!isCopied(image, link, topic.name) || isFollowed(states.get(topic.topicId)) || local.reads(topic)) return false;
        return local.listOffsets(topic).every(isReached) && !ahead.some(({ topicId }) => topicId === topic.topicId);
      });
      const isWithoutTopics = names?.length === 0 && entry?.state === "moved" && states.size === 0 && !local.isUsed;
      if (returned.length === 0 && !isWithoutTopics) return;
      for (const { topicId } of returned) states.set(topicId, "copying");
      if (!(await store({ state: "copying", revision: (entry?.revision ?? 0) + 1 }))) return;
      const fields = { link: link.name, group: groupId, topics: returned.length };
      logger.info("link.group-returned", "a consumer group runs at the source cluster again, so its link copies its offsets again", fields);
    });
  }

  /**
   * Deletes the offsets that the cluster link has copied for a consumer group. Only then does it remove their topics from the group's
   * metadata entry, which lists what the link copies. With the opposite order, a crash could leave offsets behind that look as if local
   * consumers had committed them. Rejects with a Trouble.
   */
  forget(link: Link, { groupId, topics: names }: Order<"forget">): Promise<void> {
    return this.#change(link, groupId, async ({ image, entry, local, states, store }) => {
      if (entry?.link !== link.name || (names === undefined && entry.goneAtMs === undefined)) return;
      const named = names && new Set(names);
      const topics = listGroupTopics(image, link, entry, isFollowed).filter(({ name }) => named?.has(name) ?? true);
      for (const { topicId } of topics) states.delete(topicId);
      const isLast = states.size === 0 && entry.state === "copying";
      const refusal =
        (await local.removeOffsets(topics)) ?? (isLast ? await local.deleteIfUnused("its link no longer copies it") : undefined);
      if (refusal !== undefined) throw offsetsRefused(refusal);
      await store(isLast ? undefined : {});
    });
  }

  #change<Result>(link: Link, groupId: string, job: (turn: Turn) => Promise<Result>): Promise<Result> {
    const { metadata, groups } = this.#options;
    const run = async (): Promise<Result> => {
      const outcome = await groups.withShard(groupId, async (shard) => {
        const { image } = metadata;
        const entry = findLinkedGroup(image, groupId);
        const states = listGroupStates(image, entry);
        const store = async (fields: Partial<LinkedGroup> | undefined): Promise<boolean> => {
          const next = fields && withGroupStates({ state: "copying", ...entry, link: link.name, ...fields }, states);
          for (const [topicId, state] of listGroupStates(image, entry)) {
            const isKept = state !== "moved" || next?.topics?.[topicId] === "moved" || (next?.revision ?? 0) > (entry?.revision ?? 0);
            assert(isKept, "a moved group follows its source again without a new revision", groupId);
          }
          await writeEntries(metadata, image, [[groupId, next]]);
          return JSON.stringify(findLinkedGroup(metadata.image, groupId)) === JSON.stringify(next);
        };
        return { result: await job({ image, entry, local: new LocalGroup(shard, groupId), states, store }) };
      });
      if (typeof outcome === "string") throw offsetsRefused(outcome);
      return outcome.result;
    };
    const result = this.#changes.get(groupId)?.then(run) ?? run();
    const forget = (): void => {
      if (this.#changes.get(groupId) === end) this.#changes.delete(groupId);
    };
    const end = result.then(forget, forget);
    this.#changes.set(groupId, end);
    return result;
  }

  #write(
    local: LocalGroup,
    entry: LinkedGroup | undefined,
    isShare: boolean,
    offsets: readonly OffsetToCommit[],
  ): Promise<GroupError | undefined> {
    const { image } = this.#options.metadata;
    for (const { topic, topicId } of offsets)
      assert(getGroupState(image, entry, topicId) !== "moved", "a link writes an offset of a topic in which the group has moved", topic);
    return local.write(isShare, offsets);
  }
}

/**
 * Returns those offsets from the source cluster that differ from the ones `stored` here, and so must be committed. An offset that is lower
 * than the stored one is skipped, with two exceptions:
 * - It has the flag `mayLower`.
 * - `weir link resync` has replaced the topic's log (`isResynced`), so the stored offset refers to the old log.
 */
function listNews(offsets: readonly CopiedOffset[], stored: readonly OffsetToCommit[], isResynced: boolean): CopiedOffset[] {
  const byPartition = new Map(stored.map((each) => [each.partition, each]));
  return offsets.filter(({ partition, offset, leaderEpoch, metadata, mayLower }) => {
    const here = byPartition.get(partition);
    if (here === undefined || here.offset < offset) return true;
    if (here.offset > offset) return mayLower === true || isResynced;
    return here.leaderEpoch !== leaderEpoch || here.metadata !== metadata;
  });
}

function toCommits(image: ImageView, offsets: readonly SourceOffset[]): OffsetToCommit[] {
  return offsets.flatMap(({ topic, partition, offset, leaderEpoch, metadata }) => {
    const topicId = image.getTopic(topic)?.topicId;
    return topicId === undefined ? [] : [{ topic, topicId, partition, offset: BigInt(offset), leaderEpoch, metadata }];
  });
}

export function offsetsRefused(refusal: string): Trouble {
  const remedies: Record<string, string> = {
    "metadata-too-large": "raise offset.metadata.max.bytes to the source's value",
    "non-empty-group": "stop its members in this cluster",
    "group-not-found": "delete the group of another type that has its id here",
  };
  const [message, remedy] = [`its offsets cannot be stored here (${refusal})`, remedies[refusal] ?? "the link tries again"];
  return new Trouble({ code: "link-offsets-refused", message, remedy, retryable: true });
}
