/** Decides which offsets of a consumer group a cluster link may copy now, and whether the group still depends on the source. */

import { Trouble } from "../../base/trouble.ts";
import { tryReadTenantName } from "../../config/topics/tenant-names.ts";
import type { ImageView, TopicView } from "../../metadata/cluster-metadata.ts";
import { isFollowed, listGroupStates } from "../../metadata/links/group-states.ts";
import {
  type GroupTopicState,
  LINKED_GROUPS,
  LINKS,
  type Link,
  type LinkedGroup,
  listLinkedTopics,
} from "../../metadata/links/link-maps.ts";
import { isInScope, listTopicPrefixes } from "../../metadata/links/link-scope.ts";
import { hasOnlyCopies, isCopy, LINKED_TOPICS, type LinkedState } from "../../metadata/topics/copied-topics.ts";
import type { LinkedGroupStatus } from "../../protocol/links/link-reports.ts";
import { isChosen } from "../../protocol/links/topic-patterns.ts";
import { type ClusterCopies, isFollowing, type PartitionCopy } from "../link-ports.ts";
import type { SourceOffset } from "./source-groups.ts";

const REPORT_MS = 2_000;
const CATCH_UP_MS = 4_000;

/**
 * Returns a consumer group's entry for a cluster link. The entry says whether the link still copies the group's offsets, or the group has
 * moved to this cluster. An entry is ignored if its link no longer exists, which can happen if it was written while the link was being
 * deleted.
 */
export function findLinkedGroup(image: ImageView, groupId: string): LinkedGroup | undefined {
  const entry = LINKED_GROUPS.get(image, groupId);
  return entry !== undefined && LINKS.get(image, entry.link) !== undefined ? entry : undefined;
}

/**
 * Whether the link may copy this group's offsets and make the group's clients wait. It may not if the group belongs to a tenant outside the
 * link's scope. The exception is a group that the link was already copying when a tenant adopted it.
 */
export function mayHaveGroup(image: ImageView, link: Link, groupId: string): boolean {
  if (isInScope(image, link, groupId) || LINKED_GROUPS.get(image, groupId)?.link === link.name) return true;
  // The group also counts if the link copies topics of the group's tenant. A link that release 0.2.0 has stored does not list those tenants
  // in `Link.tenants`.
  return link.tenant === undefined && listTopicPrefixes(image, link.name).has(tryReadTenantName(groupId));
}

/**
 * Returns whether a different cluster link still copies this consumer group's offsets. A group belongs to one link at a time. Another link
 * may take it over only when the first has no offsets left to copy.
 */
export function isOfOtherLink(image: ImageView, entry: LinkedGroup | undefined, link: Link): boolean {
  if (entry === undefined || entry.link === link.name) return false;
  return listGroupTopics(image, LINKS.get(image, entry.link)!, entry, isFollowed).length > 0;
}

type TopicState = LinkedState | "waiting" | undefined;

/**
 * Returns the state of a topic in the link. That is "waiting" if the link will create the topic once the source has it, and undefined if it
 * is not one of the link's topics. During a resync it returns the state from before the resync.
 */
export function getTopicState(image: ImageView, link: Link, name: string): TopicState {
  const topic = image.getTopic(name);
  if (topic === undefined) return !link.hasSwitched && isChosen(link, name) && isInScope(image, link, name) ? "waiting" : undefined;
  const stored = LINKED_TOPICS.get(image, topic.topicId);
  const entry = stored?.resync === undefined ? stored : stored.resync.before;
  return entry?.link === link.name ? entry.state : undefined;
}

export function isCopied(image: ImageView, link: Link, name: string): boolean {
  const state = getTopicState(image, link, name);
  return state === "copying" || state === "promoting" || state === "stopped";
}

/**
 * Returns whether a consumer group must first be moved to this cluster before it may consume a linked topic. That is needed while the
 * source cluster may have newer offsets for the group.
 */
export function isOpen(topicState: TopicState, groupState: GroupTopicState | undefined): boolean {
  if (topicState === undefined) return false;
  return topicState === "promoted" || topicState === "failed-over" ? isFollowed(groupState) : groupState !== "moved";
}

/** Returns the topics among `names` that the link has created, each once. */
export function findTopics(image: ImageView, link: Link, names: readonly string[]): TopicView[] {
  return [...new Set(names)].flatMap((name) => (getTopicState(image, link, name) === undefined ? [] : (image.getTopic(name) ?? [])));
}

/** Returns the link's topics for which the consumer group's state, such as "copying" or "moved", satisfies `isWanted`. */
export function listGroupTopics(
  image: ImageView,
  link: Link,
  entry: LinkedGroup | undefined,
  isWanted: (state: GroupTopicState) => boolean,
) {
  const names = [...listGroupStates(image, entry)].flatMap(([topicId, state]) =>
    isWanted(state) ? (image.getTopicById(topicId)?.name ?? []) : [],
  );
  return findTopics(image, link, names.sort());
}

export function hasCopies(image: ImageView, link: Link): boolean {
  return listLinkedTopics(image, link.name).values().some(hasOnlyCopies);
}

/**
 * Returns for `weir link status` whether a consumer group has moved here, and for which topics. If release 0.1.3 has written the group's
 * metadata, its topics are not known and are left out.
 */
export function describeGroupStates(image: ImageView, link: Link, groupId: string): Partial<LinkedGroupStatus> {
  const entry = findLinkedGroup(image, groupId);
  if (entry?.topics === undefined) return entry === undefined ? {} : { state: entry.state };
  const list = (isWanted: (state: GroupTopicState) => boolean) => listGroupTopics(image, link, entry, isWanted).map(({ name }) => name);
  return { state: entry.state, copiedTopics: list(isFollowed), movedTopics: list((state) => state === "moved") };
}

/**
 * Returns whether a topic is an internal topic of the Kafka Streams application with this group id: GROUP-…-changelog or
 * GROUP-…-repartition.
 */
export function isStreamsTopic(groupId: string, name: string): boolean {
  return name.startsWith(`${groupId}-`) && /-(changelog|repartition)$/.test(name);
}

/**
 * Waits for the linked topics to catch up, so that they have all records that the source had before this call. Topics that are still in
 * their initial backfill are skipped. Returns the names of the topics that have caught up. Rejects with the Trouble "link-copy-behind" if
 * one does not.
 *
 * Group offsets that were read before this call can then be committed here, because the records that the group had produced by then have
 * been copied too.
 */
export async function catchUpTopics(image: ImageView, link: Link, copies: ClusterCopies): Promise<ReadonlySet<string>> {
  const active = [...listLinkedTopics(image, link.name)].flatMap(([topicId, entry]) => {
    const topic = image.getTopicById(topicId);
    return topic !== undefined && isCopy(entry) && entry.state !== "stopped" ? [{ topic, entry }] : [];
  });
  const isInDoubt = active.some(({ entry }) => entry.followingAtMs === undefined);
  const reported = isInDoubt ? await copies.report(link.name, REPORT_MS) : [];
  const following = countByTopic(reported.filter(isFollowing));
  const topics = active
    .filter(({ topic, entry }) => entry.followingAtMs !== undefined || following(topic.topicId) >= topic.partitionCount)
    .map(({ topic }) => topic);
  const topicIds = topics.map(({ topicId }) => topicId);
  const caughtUp = countByTopic(topics.length === 0 ? [] : await copies.catchUp(topicIds, CATCH_UP_MS));
  const behind = topics.find(({ topicId, partitionCount }) => caughtUp(topicId) < partitionCount);
  if (behind !== undefined) throw copyBehind(behind.name);
  return new Set(topics.map(({ name }) => name));
}

export function copyBehind(topic: string): Trouble {
  return new Trouble({
    code: "link-copy-behind",
    message: `the offsets of groups wait for the copy of the topic ${topic}`,
    remedy: "`weir link status` shows the progress of that topic",
    retryable: true,
  });
}

function countByTopic(copies: readonly PartitionCopy[]): (topicId: string) => number {
  const byTopic = Map.groupBy(copies, ({ topicId }) => topicId);
  return (topicId) => byTopic.get(topicId)?.length ?? 0;
}

/**
 * Returns the source's offsets that may be committed here: those of topics that have caught up or are promoted. In a promoted topic an
 * offset is capped at the end offset of the promotion, because beyond it the two clusters have different records.
 */
export function pickOffsets(image: ImageView, link: Link, offsets: readonly SourceOffset[], caughtUp: ReadonlySet<string>): SourceOffset[] {
  return offsets.flatMap((each) => {
    const topic = image.getTopic(each.topic);
    const entry = topic === undefined ? undefined : LINKED_TOPICS.get(image, topic.topicId);
    if (topic === undefined || entry?.link !== link.name || each.partition < 0 || each.partition >= topic.partitionCount) return [];
    if (entry.state !== "promoted") return isCopy(entry) && caughtUp.has(each.topic) ? [each] : [];
    const end = entry.endOffsets?.[each.partition];
    if (end === undefined) return [];
    return [each.offset <= end ? each : { ...each, offset: end, leaderEpoch: -1 }];
  });
}
