/** Answers questions about the deleted topics that are kept for `weir topic undelete`: how long each stays, and what belongs to it. */
import { HiddenCause, type HiddenTopic, type ImageView, type TopicView } from "../cluster-metadata.ts";
import type { ConfigSource } from "../maps/metadata-map.ts";
import { FORMER_IDS, REPLACED } from "../maps/topic-history.ts";
import { holdsTableRows } from "./kept-tables.ts";
import { toLimits } from "./topic-retention.ts";

/**
 * Returns how long a deleted topic is kept after its deletion. That is `undeleteMs`, unless it has data that nobody has asked to delete:
 * - A table with the only copy of rows stays with its topic until `weir table drop`.
 * - A topic that an undeletion has replaced stays for as long as its own retention would have kept its records.
 */
export function getKeptMs(image: ConfigSource, topic: HiddenTopic, undeleteMs: number): number {
  if (holdsTableRows(image, topic)) return Number.POSITIVE_INFINITY;
  if (topic.hidden.sizeBytes === 0 || REPLACED.get(image, topic.topicId) === undefined) return undeleteMs;
  const retentionMs = topic.retention === undefined ? -1 : toLimits(topic.retention).retentionMs;
  return retentionMs < 0 ? Number.POSITIVE_INFINITY : Math.max(retentionMs, undeleteMs);
}

/** Returns the id of the topic whose records a hidden topic keeps. */
export function getOriginalId({ topicId, hidden, fork }: HiddenTopic): string {
  return (hidden.cause === HiddenCause.RETENTION ? fork?.sources.at(-1)?.topicId : undefined) ?? topicId;
}

/**
 * Returns the hidden topics that a purge of `topic` removes: its own earlier states, from before a shorter retention or an undeletion.
 * `namesakes` are the hidden topics of its name. Those that only had the same name stay.
 */
export function listOwnCopies(
  image: ConfigSource,
  { topicId }: Pick<TopicView, "topicId">,
  namesakes: readonly HiddenTopic[],
): HiddenTopic[] {
  const ids = [topicId, ...(FORMER_IDS.get(image, topicId) ?? [])];
  return namesakes.filter((each) => each.topicId === topicId || ids.includes(getOriginalId(each)));
}

/** What has become of a deleted topic: the live topic that its undeletion has made, "kept" if it can still be undeleted, or "gone". */
export type TopicFate = TopicView | "kept" | "gone";

const FATES = new WeakMap<ImageView, ReadonlyMap<string, TopicFate>>();

export function getFate(image: ImageView, deletedId: string): TopicFate {
  return FATES.getOrInsertComputed(image, listFates).get(deletedId) ?? "gone";
}

function listFates(image: ImageView): ReadonlyMap<string, TopicFate> {
  const fates = new Map<string, TopicFate>(Array.from(image.hiddenTopics(), ({ topicId }) => [topicId, "kept"]));
  for (const topicId of FORMER_IDS.resources(image)) {
    const fate = image.getTopicById(topicId) ?? fates.get(topicId);
    if (fate === undefined) continue;
    for (const formerId of FORMER_IDS.get(image, topicId) ?? []) if (typeof fates.get(formerId) !== "object") fates.set(formerId, fate);
  }
  return fates;
}
