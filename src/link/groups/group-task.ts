/**
 * The link controller's task for the consumer groups of a cluster link. It records the source's groups, copies their offsets, and moves
 * them here for topics that were promoted or failed over. The offsets are read first, then the copied topics catch up, and only then are
 * the offsets committed here.
 *
 * Neighbours: `source-groups.ts` reads the source's groups, `group-orders.ts` sends requests to the coordinators, and `group-writer.ts`
 * carries those out.
 */

import { keepTrouble, type Trouble } from "../../base/trouble.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import { getGroupState, isFollowed } from "../../metadata/links/group-states.ts";
import { LINKS, type Link, type LinkedGroup, listLinkedGroups } from "../../metadata/links/link-maps.ts";
import type { LinkedGroupStatus, LinkProblem } from "../../protocol/links/link-reports.ts";
import type { ClusterCopies, LinkTask, SwitchedGroups, TaskReport } from "../link-ports.ts";
import { toProblem } from "../link-problems.ts";
import { forgetGoneGroups, type GoneGroupsOptions } from "./gone-groups.ts";
import type { CopiedOffset, GroupOrder } from "./group-call.ts";
import { catchUpTopics, findLinkedGroup, getTopicState, hasCopies, isCopied, listGroupTopics, pickOffsets } from "./group-topics.ts";
import { offsetsRefused } from "./group-writer.ts";
import {
  hasUnknownTopics,
  listReadTopics,
  listTopicsOf,
  readSourceGroup,
  readSourceGroups,
  type SourceGroup,
  type SourceOffset,
  throwTrouble,
} from "./source-groups.ts";

export interface GroupTaskOptions extends GoneGroupsOptions {
  readonly clusterCopies: ClusterCopies;
}

/**
 * What the link controller remembers of one consumer group between its polls of the source cluster, so that it copies only changed offsets.
 */
interface Memory {
  readonly revision: number;
  topics: readonly string[];
  /** The offsets as the source had them when they were last copied. */
  readonly copied: Map<string, SourceOffset>;
  polls: number;
}

const SPLIT: LinkProblem = {
  code: "link-group-split",
  message: "it has moved, and has members at the source, so records may be processed twice",
  remedy: "stop its members in one of the clusters",
};
const TAKEN: LinkProblem = {
  code: "link-group-exists",
  message:
    "it has offsets or members of its own here, or belongs to another link or tenant, so some of the source's offsets are not copied",
  remedy: "to copy them, delete the group or those offsets here",
};
const MAX_NAMES = 10;
/**
 * At every 12th poll of the source, a group's offsets are sent to its coordinator even if they are unchanged. The coordinator may have lost
 * them together with its WAL.
 */
const POLLS_PER_RENEWAL = 12;

/**
 * Turns a problem that affects many consumer groups into entries for `weir link status`: one for each of the first ten groups, and one that
 * counts the rest. Each entry names only one group, so that it can be hidden from a user who may not describe that group.
 */
function listProblems(groupIds: readonly string[], { code, message, remedy }: LinkProblem | Trouble): LinkProblem[] {
  const common = { code, ...(remedy === undefined ? {} : { remedy }) };
  const named = groupIds.slice(0, MAX_NAMES).map((group) => ({ ...common, group, message: `Group ${group}: ${message}.` }));
  const rest = groupIds.length - named.length;
  return rest === 0 ? named : [...named, { ...common, message: `The same holds for ${rest} more groups.` }];
}

function describeFailure(trouble: Trouble, subject: string): LinkProblem {
  return { ...toProblem(trouble), message: `${subject}: ${trouble.message}.` };
}

export class GroupTask implements LinkTask, SwitchedGroups {
  readonly #options: GroupTaskOptions;
  /**
   * What the earlier polls of the source have seen of each consumer group, such as its last copied offsets, by link name and then by group
   * id.
   */
  readonly #memories = new Map<string, { readonly createdAtMs: number; readonly groups: Map<string, Memory> }>();

  constructor(options: GroupTaskOptions) {
    this.#options = options;
  }

  async poll(link: Link, source: KafkaClient, signal: AbortSignal): Promise<TaskReport> {
    const { metadata, sender } = this.#options;
    const problems: LinkProblem[] = [];
    const warnings: LinkProblem[] = [];
    const before = listLinkedGroups(metadata.image, link.name);
    const unread: Trouble[] = [];
    const onMissing = (trouble: Trouble): undefined => void unread.push(trouble);
    const groups = await readSourceGroups(source, onMissing).catch((error) => onMissing(keepTrouble(error)));
    if (unread[0] !== undefined) problems.push(describeFailure(unread[0], "Groups of the source cannot be read"));
    try {
      if (groups !== undefined && !signal.aborted) {
        warnings.push(...(await this.#note(link, groups, [])), ...(await this.#giveBack(link, groups)));
        if (unread.length === 0) await forgetGoneGroups(this.#options, link.name, groups);
        problems.push(...(await this.#copy(link, groups, before)));
      }
    } catch (error) {
      problems.push(describeFailure(keepTrouble(error), "Offsets are not copied"));
    }
    if (!signal.aborted) await this.#release(link);
    problems.push(...(await sender.listHolds(link.name)));
    const statuses = Array.from(listLinkedGroups(metadata.image, link.name), ([groupId, entry]): LinkedGroupStatus => {
      const membersAtSource = groups?.get(groupId)?.memberCount ?? (unread.length === 0 ? 0 : null);
      return { group: groupId, state: entry.state, membersAtSource, topics: this.#recall(link, groupId, entry).topics };
    }).sort((left, right) => (left.group < right.group ? -1 : 1));
    return { problems, warnings, groups: statuses };
  }

  #recall({ name, createdAtMs }: Link, groupId: string, { revision = 0 }: LinkedGroup): Memory {
    if (this.#memories.get(name)?.createdAtMs !== createdAtMs) {
      for (const known of this.#memories.keys())
        if (LINKS.get(this.#options.metadata.image, known) === undefined) this.#memories.delete(known);
      this.#memories.set(name, { createdAtMs, groups: new Map() });
    }
    const { groups } = this.#memories.get(name)!;
    if (groups.get(groupId)?.revision !== revision) groups.set(groupId, { revision, topics: [], copied: new Map(), polls: 0 });
    return groups.get(groupId)!;
  }

  /**
   * Records in the metadata log which linked topics each consumer group reads at the source cluster. Returns warnings for the link's
   * status.
   * Topics that are no longer copied are ignored, because the source may since have received its offsets for them from this cluster. Topics
   * that were promoted just now (`promoted`) are still included.
   */
  async #note(link: Link, groups: ReadonlyMap<string, SourceGroup>, promoted: readonly string[]): Promise<LinkProblem[]> {
    const { metadata, sender } = this.#options;
    const { image } = metadata;
    const late = new Set(promoted);
    const orders = [...groups.values()].flatMap((group): GroupOrder[] => {
      const { groupId, isShare } = group;
      const entry = findLinkedGroup(image, groupId);
      const topics = listTopicsOf(group).filter((name) => isCopied(image, link, name));
      const getState = (name: string) => entry?.topics?.[image.getTopic(name)?.topicId ?? ""];
      const isNoted = (name: string): boolean => getState(name) === "moved" || (getState(name) !== undefined && entry?.link === link.name);
      const last = group.offsets.filter(({ topic }) => late.has(topic) && getState(topic) === undefined);
      const offsets = pickOffsets(image, link, last, new Set());
      return topics.every(isNoted) && offsets.length === 0 ? [] : [{ op: "inspect", groupId, topics, isShare, offsets }];
    });
    const results = await sender.send(link.name, orders);
    const noted = listLinkedGroups(metadata.image, link.name);
    const memories = this.#memories.get(link.name)?.groups;
    for (const groupId of memories?.keys() ?? []) if (!noted.has(groupId)) memories?.delete(groupId);
    for (const [groupId, entry] of noted) {
      const group = groups.get(groupId);
      const topics = (group === undefined ? [] : listTopicsOf(group)).filter((name) => getTopicState(image, link, name) !== undefined);
      if (topics.length > 0) this.#recall(link, groupId, entry).topics = topics;
    }
    return listProblems(
      orders.map(({ groupId }) => groupId).filter((groupId) => results.get(groupId)?.isTaken),
      TAKEN,
    );
  }

  /**
   * Handles consumer groups that have moved to this cluster, but whose topics are again being read by members at the source cluster. Where
   * possible, the link resumes copying their offsets. Returns a warning for each such group that still counts as moved.
   */
  async #giveBack(link: Link, groups: ReadonlyMap<string, SourceGroup>): Promise<LinkProblem[]> {
    const { metadata, sender } = this.#options;
    const listSplit = () =>
      [...listLinkedGroups(metadata.image, link.name)].flatMap(([groupId, entry]) => {
        const { image } = metadata;
        const group = groups.get(groupId);
        if (entry.state !== "moved" || group === undefined || group.memberCount === 0) return [];
        const read = listReadTopics(group);
        const hasMoved = (name: string) => entry.topics === undefined || entry.topics[image.getTopic(name)?.topicId ?? ""] === "moved";
        const topics = read.filter(hasMoved);
        return read.length > 0 && topics.length === 0 ? [] : [{ group, topics }];
      });
    const orders = listSplit().flatMap(({ group: { groupId, isShare, offsets }, topics }): GroupOrder[] => {
      const { image } = metadata;
      const isDue = topics.length === 0 ? hasCopies(image, link) : topics.some((name) => isCopied(image, link, name));
      return isDue ? [{ op: "give-back", groupId, isShare, offsets, topics }] : [];
    });
    await sender.send(link.name, orders);
    return listProblems(
      listSplit().map(({ group }) => group.groupId),
      SPLIT,
    );
  }

  /**
   * Copies the changed offsets of the source cluster's consumer groups, and returns the problems. `before` has each group's entry in the
   * metadata, taken before `groups` was read from the source. A group whose entry has changed since is skipped, because its offsets may be
   * outdated.
   */
  async #copy(link: Link, groups: ReadonlyMap<string, SourceGroup>, before: ReadonlyMap<string, LinkedGroup>): Promise<LinkProblem[]> {
    const { metadata, sender, clusterCopies } = this.#options;
    const { image } = metadata;
    const due = [...listLinkedGroups(image, link.name)].flatMap(([groupId, entry]) => {
      const group = groups.get(groupId);
      const memory = this.#recall(link, groupId, entry);
      if (++memory.polls % POLLS_PER_RENEWAL === 0) memory.copied.clear();
      const earlier = before.get(groupId);
      if (group === undefined || (earlier?.revision ?? 0) !== memory.revision) return [];
      const isCopying = (name: string) =>
        isCopied(image, link, name) && isFollowed(getGroupState(image, entry, image.getTopic(name)!.topicId));
      const changed = listChanged(group.offsets, memory, keyOf).filter(({ topic }) => isCopying(topic));
      const known = new Set(listTopicsOf(group));
      const followed = earlier?.topics === undefined || hasUnknownTopics(group) ? [] : listGroupTopics(image, link, earlier, isFollowed);
      const deleted = followed.map(({ name }) => name).filter((name) => !known.has(name) && getTopicState(image, link, name) === "copying");
      return changed.length + deleted.length === 0 ? [] : [{ group, memory, changed, deleted }];
    });
    if (due.length === 0) return [];
    const caughtUp = await catchUpTopics(image, link, clusterCopies);
    const copies = due.flatMap(({ group: { groupId, isShare }, memory, changed }) => {
      const offsets = pickOffsets(image, link, changed, caughtUp);
      const order = { op: "copy", groupId, revision: memory.revision, isShare, offsets } as const;
      return offsets.length === 0 ? [] : [{ order, memory }];
    });
    const results = await sender.send(
      link.name,
      copies.map(({ order }) => order),
    );
    const refused = new Map<string, string[]>();
    for (const { order, memory } of copies) {
      const refusal = results.get(order.groupId)?.refusal;
      if (refusal === undefined) for (const each of order.offsets) memory.copied.set(keyOf(each), each);
      else if (refusal !== "moved") refused.getOrInsertComputed(refusal, () => []).push(order.groupId);
    }
    // When a group's offsets for a topic disappear at the source cluster, delete them here too, but only if the topic's copy has just
    // caught up. The source also hides the offsets when it has deleted the topic or denies access to it. In those cases the copy cannot
    // catch up, so the offsets stay here for a failover.
    const deletions = due.flatMap(({ group: { groupId }, memory, deleted }): GroupOrder[] => {
      const topics = deleted.filter((name) => caughtUp.has(name));
      if (topics.length > 0) memory.copied.clear();
      return topics.length === 0 ? [] : [{ op: "forget", groupId, topics }];
    });
    await sender.send(link.name, deletions);
    return [...refused].flatMap(([refusal, groupIds]) => listProblems(groupIds, offsetsRefused(refusal)));

    /**
     * Returns the key under which a partition's last copied offset is remembered. It has the topic id instead of the name, because a topic
     * that is deleted and linked again needs its offsets copied again.
     */
    function keyOf({ topic, partition }: SourceOffset): string {
      return `${partition}:${image.getTopic(topic)?.topicId}`;
    }
  }

  /**
   * Tells the group coordinators to move consumer groups to this cluster, for the topics that were promoted or failed over. If that fails
   * for a group, the group is moved at a later poll, or when its first client arrives.
   */
  async #release(link: Link): Promise<void> {
    const { metadata, sender } = this.#options;
    const { image } = metadata;
    const hasEnded = LINKS.get(image, link.name)?.hasSwitched === true && !hasCopies(image, link);
    const orders = [...listLinkedGroups(image, link.name)].flatMap(([groupId, entry]): GroupOrder[] => {
      const hasSwitched = listGroupTopics(image, link, entry, isFollowed).some(({ name }) => !isCopied(image, link, name));
      return hasSwitched || (hasEnded && entry.state === "copying") ? [{ op: "inspect", groupId, topics: [] }] : [];
    });
    await sender.send(link.name, orders);
  }

  async findReaders(source: KafkaClient, topics: readonly string[]): Promise<ReadonlyMap<string, readonly string[]>> {
    const wanted = new Set(topics);
    const readers = new Map<string, string[]>();
    for (const group of (await readSourceGroups(source, throwTrouble)).values()) {
      for (const topic of listReadTopics(group)) if (wanted.has(topic)) readers.getOrInsertComputed(topic, () => []).push(group.groupId);
    }
    return readers;
  }

  async afterSwitch(link: Link, source: KafkaClient | undefined, promoted: readonly string[]): Promise<void> {
    if (source !== undefined) await this.#note(link, await readSourceGroups(source, throwTrouble), promoted);
    await this.#release(link);
  }

  async afterReturn(link: Link, source: KafkaClient, groupId: string): Promise<void> {
    const { isShare, offsets } = await readSourceGroup(source, groupId);
    const results = await this.#options.sender.send(link.name, [{ op: "give-back", groupId, isShare, offsets }]);
    const refusal = results.get(groupId)?.refusal;
    if (refusal !== undefined) throw offsetsRefused(refusal);
  }

  async beforeDeletion(link: Link, deleted: readonly string[]): Promise<void> {
    const { metadata, sender } = this.#options;
    const copying = [...listLinkedGroups(metadata.image, link.name)].filter(([, { state }]) => state === "copying");
    await sender.send(
      link.name,
      copying.map(([groupId]) => ({ op: "forget", groupId, topics: deleted })),
    );
  }
}

function listChanged(offsets: readonly SourceOffset[], { copied }: Memory, keyOf: (offset: SourceOffset) => string): CopiedOffset[] {
  return offsets.flatMap((each): CopiedOffset[] => {
    const last = copied.get(keyOf(each));
    if (last?.offset === each.offset && last.leaderEpoch === each.leaderEpoch && last.metadata === each.metadata) return [];
    return [last === undefined || each.offset < last.offset ? { ...each, mayLower: true } : each];
  });
}
