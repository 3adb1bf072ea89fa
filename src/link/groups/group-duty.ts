/**
 * The keeper's work for groups: it notes the source's groups, copies their offsets, and releases those whose topics were switched.
 * The offsets are read first, then the topics catch up, and only then are the offsets committed.
 *
 * Neighbours: `source-groups.ts` (the reading), `group-orders.ts` (the way to the coordinators), `group-mover.ts` (what they do).
 */

import { keepTrouble, type Trouble } from "../../base/trouble.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import type { ImageView } from "../../metadata/cluster-metadata.ts";
import { LINKS, type Link, type LinkedGroup, listLinkedGroups, listLinkedTopics } from "../../metadata/links/link-tables.ts";
import type { LinkedGroupStatus, LinkProblem } from "../../protocol/links/link-reports.ts";
import type { ClusterCopies, DutyReport, KeeperDuty, SwitchedGroups } from "../link-ports.ts";
import { toProblem } from "../link-problems.ts";
import { forgetGoneGroups, type GoneGroupsOptions } from "./gone-groups.ts";
import type { CopiedOffset, GroupOrder } from "./group-call.ts";
import { writeEntries } from "./group-entries.ts";
import { offsetsRefused } from "./group-mover.ts";
import { catchUpTopics, findLinkedGroup, findSwitch, getTopicState, pickOffsets } from "./group-topics.ts";
import { listTopicsOf, readSourceGroups, type SourceGroup, type SourceOffset, throwTrouble } from "./source-groups.ts";

export interface GroupDutyOptions extends GoneGroupsOptions {
  readonly clusterCopies: ClusterCopies;
}

/** What this keeper knows of a group from its earlier polls. */
interface Memory {
  readonly revision: number;
  topics: readonly string[];
  /** As the source had them when they were last copied. */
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
  message: "this cluster has a group of its own with that id, so the source's offsets are not copied",
  remedy: "to copy the group, delete it here with `weir group delete`",
};
const MAX_NAMES = 10;
/** Unchanged offsets are sent again so often, because a lost WAL or a deleted copy removes them here. */
const POLLS_PER_RENEWAL = 12;
const keyOf = ({ topic, partition }: SourceOffset): string => `${partition}:${topic}`;

/** One problem for each of the first groups, because the status shows a client only the groups that it may describe. */
function listProblems(groupIds: readonly string[], { code, message, remedy }: LinkProblem | Trouble): LinkProblem[] {
  const common = { code, ...(remedy === undefined ? {} : { remedy }) };
  const named = groupIds.slice(0, MAX_NAMES).map((group) => ({ ...common, group, message: `Group ${group}: ${message}.` }));
  const rest = groupIds.length - named.length;
  return rest === 0 ? named : [...named, { ...common, message: `The same holds for ${rest} more groups.` }];
}

function describeFailure(trouble: Trouble, subject: string): LinkProblem {
  return { ...toProblem(trouble), message: `${subject}: ${trouble.message}.` };
}

function isUnswitched(image: ImageView, link: Link, topic: string): boolean {
  return !["promoted", "failed-over"].includes(getTopicState(image, link, topic) ?? "");
}

export class GroupDuty implements KeeperDuty, SwitchedGroups {
  readonly #options: GroupDutyOptions;
  /** By link, and then by group id. */
  readonly #memories = new Map<string, { readonly createdAtMs: number; readonly groups: Map<string, Memory> }>();

  constructor(options: GroupDutyOptions) {
    this.#options = options;
  }

  async poll(link: Link, source: KafkaClient, signal: AbortSignal): Promise<DutyReport> {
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
        warnings.push(...(await this.#note(link, groups, false)));
        await this.#giveBack(link, groups);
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
    const split = statuses.filter(({ state, membersAtSource }) => state === "moved" && (membersAtSource ?? 0) > 0);
    warnings.push(
      ...listProblems(
        split.map(({ group }) => group),
        SPLIT,
      ),
    );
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

  /** Gives the warnings. A later group of switched topics is not noted, because the source may have copied it from this cluster. */
  async #note(link: Link, groups: ReadonlyMap<string, SourceGroup>, isAtSwitch: boolean): Promise<LinkProblem[]> {
    const { metadata, sender } = this.#options;
    const { image } = metadata;
    const isLinked = (name: string): boolean => getTopicState(image, link, name) !== undefined;
    const topics = new Map(Array.from(groups, ([groupId, group]) => [groupId, listTopicsOf(group).filter(isLinked)]));
    const isDue = (name: string): boolean => isAtSwitch || isUnswitched(image, link, name);
    const unnoted = [...groups.keys()].filter((id) => topics.get(id)!.some(isDue) && findLinkedGroup(image, id)?.link !== link.name);
    const results = await sender.send(
      link.name,
      unnoted.map((groupId) => ({ op: "inspect", groupId })),
    );
    const isTaken = (id: string): boolean => findLinkedGroup(image, id) !== undefined || results.get(id)?.presence?.isUsed === true;
    const fresh = unnoted.filter((id) => !isTaken(id) && results.get(id)?.presence !== undefined);
    const entries = fresh.filter((id) => findLinkedGroup(metadata.image, id) === undefined);
    await writeEntries(
      metadata,
      metadata.image,
      entries.map((groupId) => [groupId, { link: link.name, state: "copying" }]),
    );
    const noted = listLinkedGroups(metadata.image, link.name);
    const memories = this.#memories.get(link.name)?.groups;
    for (const groupId of memories?.keys() ?? []) if (!noted.has(groupId)) memories?.delete(groupId);
    for (const [groupId, entry] of noted) {
      const memory = this.#recall(link, groupId, entry);
      if (topics.get(groupId)?.length) memory.topics = topics.get(groupId)!;
    }
    return listProblems(unnoted.filter(isTaken), TAKEN);
  }

  async #giveBack(link: Link, groups: ReadonlyMap<string, SourceGroup>): Promise<void> {
    const { metadata, sender } = this.#options;
    const { image } = metadata;
    const isCopied = (name: string): boolean => isUnswitched(image, link, name);
    const orders = [...listLinkedGroups(image, link.name)].flatMap(([groupId, { state }]): GroupOrder[] => {
      const group = groups.get(groupId);
      if (state !== "moved" || group === undefined || group.memberCount === 0 || !listTopicsOf(group).every(isCopied)) return [];
      return [{ op: "give-back", groupId, isShare: group.isShare, offsets: group.offsets }];
    });
    await sender.send(link.name, orders);
  }

  /** `before`: the entries at the time when `groups` were read. Gives the problems. */
  async #copy(link: Link, groups: ReadonlyMap<string, SourceGroup>, before: ReadonlyMap<string, LinkedGroup>): Promise<LinkProblem[]> {
    const { metadata, sender, clusterCopies } = this.#options;
    const due = [...listLinkedGroups(metadata.image, link.name)].flatMap(([groupId, entry]) => {
      const group = groups.get(groupId);
      const memory = this.#recall(link, groupId, entry);
      if (entry.state === "moved" || ++memory.polls % POLLS_PER_RENEWAL === 0) memory.copied.clear();
      if (group === undefined || entry.state === "moved" || (before.get(groupId)?.revision ?? 0) !== memory.revision) return [];
      const changed = listChanged(group.offsets, memory).filter(({ topic }) => memory.topics.includes(topic));
      return changed.length === 0 ? [] : [{ group, memory, changed }];
    });
    if (due.length === 0) return [];
    const caughtUp = await catchUpTopics(metadata.image, link, clusterCopies);
    const copies = due.flatMap(({ group: { groupId, isShare }, memory, changed }) => {
      const offsets = pickOffsets(metadata.image, link, changed, caughtUp);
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
    return [...refused].flatMap(([refusal, groupIds]) => listProblems(groupIds, offsetsRefused(refusal)));
  }

  /** A group that is not released now is released by a later poll, or by its first client. */
  async #release(link: Link): Promise<void> {
    const { metadata, sender } = this.#options;
    const { image } = metadata;
    const current = LINKS.get(image, link.name);
    if (current?.hasSwitched !== true) return;
    const states = new Set(Array.from(listLinkedTopics(image, link.name).values(), ({ state }) => state));
    const hasEnded = states.has("failed-over") && !states.has("copying") && !states.has("promoting");
    const orders = [...listLinkedGroups(image, link.name)].flatMap(([groupId, entry]): GroupOrder[] => {
      if (entry.state === "moved") return [];
      const { topics } = this.#recall(link, groupId, entry);
      // A new keeper that cannot reach the source does not know the group's topics. Its coordinator does.
      const isDue = topics.length === 0 ? hasEnded : findSwitch(image, current, topics) !== undefined;
      return isDue ? [{ op: "release", groupId, topics }] : [];
    });
    await sender.send(link.name, orders);
  }

  async findReaders(source: KafkaClient, topics: readonly string[]): Promise<ReadonlyMap<string, readonly string[]>> {
    const wanted = new Set(topics);
    const readers = new Map<string, string[]>();
    for (const group of (await readSourceGroups(source, throwTrouble)).values()) {
      if (group.memberCount === 0) continue;
      const read = group.assignedTopics.length > 0 ? group.assignedTopics : listTopicsOf(group);
      for (const topic of read) if (wanted.has(topic)) readers.getOrInsertComputed(topic, () => []).push(group.groupId);
    }
    return readers;
  }

  async afterSwitch(link: Link, source: KafkaClient | undefined): Promise<void> {
    if (source !== undefined) await this.#note(link, await readSourceGroups(source, throwTrouble), true);
    await this.#release(link);
  }
}

function listChanged(offsets: readonly SourceOffset[], { copied }: Memory): CopiedOffset[] {
  return offsets.flatMap((each): CopiedOffset[] => {
    const last = copied.get(keyOf(each));
    if (last?.offset === each.offset && last.leaderEpoch === each.leaderEpoch && last.metadata === each.metadata) return [];
    return [last === undefined || each.offset < last.offset ? { ...each, mayLower: true } : each];
  });
}
