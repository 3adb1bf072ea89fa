/** The dependencies and helpers that the subcommands of `weir link` share. A subcommand runs on the broker that received the request. */

import type { Clock } from "../../base/clock.ts";
import type { Random } from "../../base/random.ts";
import { nonRetryable } from "../../base/trouble.ts";
import type { ClusterMetadata, ImageView } from "../../metadata/cluster-metadata.ts";
import type { LinkEdit, LinkEditor } from "../../metadata/links/link-edits.ts";
import { type Link, listLinkedTopics } from "../../metadata/links/link-maps.ts";
import { readOnWithin } from "../../metadata/read-on.ts";
import type { LinkedTopic } from "../../metadata/topics/copied-topics.ts";
import { matchesAny, matchesPattern } from "../../protocol/links/topic-patterns.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { AskLinkController } from "../controller/controller-call.ts";
import { EDIT_DEADLINE_MS, type PartitionCopy } from "../link-ports.ts";
import type { LinkPorts } from "../link-services.ts";

export interface AdminParts {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly metadata: ClusterMetadata;
  readonly editor: LinkEditor;
  readonly ports: LinkPorts;
  readonly askLinkController: AskLinkController;
}

export interface NamedTopic {
  readonly name: string;
  readonly topicId: string;
  readonly partitionCount: number;
  readonly entry: LinkedTopic;
}

/**
 * How long `weir link` waits for status reports from the controller and from partition leaders. It can be short, because they respond from
 * memory, without asking the link's source cluster.
 */
export const REPORT_DEADLINE_MS = 1_500;

/** Writes a change of the links to the metadata log. If the controller refuses it, this rejects with a Trouble. */
export async function edit({ editor }: AdminParts, change: LinkEdit): Promise<void> {
  const refused = await editor.editLinks(change, EDIT_DEADLINE_MS);
  if (refused !== undefined) throw nonRetryable(refused.code, refused.message);
}

/** Lists the link's topics in all states, sorted by name. */
export function listTopics(image: ImageView, link: Link): NamedTopic[] {
  return [...listLinkedTopics(image, link.name)]
    .flatMap(([topicId, entry]) => {
      const topic = image.getTopicById(topicId);
      return topic === undefined ? [] : [{ name: topic.name, topicId, partitionCount: topic.partitionCount, entry }];
    })
    .sort((left, right) => (left.name < right.name ? -1 : 1));
}

/** Returns the topics that match the patterns. Throws the error "link-no-match" if a pattern matches none. */
export function chooseTopics<Topic extends { readonly name: string }>(
  link: Link,
  topics: readonly Topic[],
  patterns: readonly string[],
): Topic[] {
  const idle = patterns.find((pattern) => !topics.some(({ name }) => matchesPattern(pattern, name)));
  if (idle === undefined) return topics.filter(({ name }) => matchesAny(patterns, name));
  const remedy = `\`weir link status ${link.name}\` lists its topics`;
  throw nonRetryable("link-no-match", `no topic of the link ${link.name} matches ${idle}`, remedy);
}

/**
 * Groups the leaders' reports about copied partitions by topic id. While a partition moves, two brokers can report it, and the report with
 * the higher end offset is used.
 */
export function groupCopies(copies: readonly PartitionCopy[]): Map<string, PartitionCopy[]> {
  const newest = new Map(
    copies.toSorted((left, right) => left.endOffset - right.endOffset).map((copy) => [`${copy.topicId} ${copy.partition}`, copy]),
  );
  return Map.groupBy(
    [...newest.values()].sort((left, right) => left.partition - right.partition),
    ({ topicId }) => topicId,
  );
}

/**
 * Returns the log start offsets that a linked topic's leaders have reported. They are stored in the metadata entry that promotes the topic
 * or fails it over. Copying ends with that entry, so the leaders need these offsets to finish deleting the records that the source cluster
 * has deleted. The result is `{}` if the metadata already has those offsets.
 */
export function findStarts(image: ImageView, { topicId, partitionCount }: NamedTopic, copies: readonly PartitionCopy[]) {
  const startOffsets = Array.from({ length: partitionCount }, () => 0);
  for (const { partition, logStartOffset } of copies) if (partition < partitionCount) startOffsets[partition] = logStartOffset;
  const isDue = startOffsets.some((offset, partition) => offset > (image.getPartition(topicId, partition)?.logStartOffset ?? 0));
  return isDue ? { startOffsets } : {};
}

export async function reportCopies({ ports }: AdminParts, link: Link): Promise<Map<string, PartitionCopy[]>> {
  return groupCopies(await ports.clusterCopies.report(link.name, REPORT_DEADLINE_MS));
}

/**
 * Catches up with the metadata log, to see what other brokers have just changed. It waits only briefly, so that an unavailable object store
 * does not block `weir link status`.
 */
export async function readOnBriefly(parts: AdminParts): Promise<void> {
  await readOnWithin(parts, REPORT_DEADLINE_MS);
}
