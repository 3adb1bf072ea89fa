/**
 * Stores two facts about a topic's past, which are needed to write its Iceberg table. One is the names of the topics that it was cloned
 * from. The other is the last increase of its partition count. The controller writes both as JSON, and a clone inherits them. Controllers
 * up to release 0.1.3 wrote neither.
 */
import { isObject, tryParseJson } from "../../base/text/json.ts";
import type { TopicState } from "../entities.ts";
import { OwnResourceType } from "../own-resources.ts";
import type { MetadataRecord } from "../records.ts";
import { type ConfigSource, MetadataMap, type ResourceSource } from "./metadata-map.ts";

/** The last increase in the partition count of a topic that had records. From then on, a key may be written to another partition. */
export interface Growth {
  /** The number of partitions that the topic had right after partitions were last added to it. */
  readonly partitionCount: number;
  /** For each partition of the topic, its end offset at the moment just before more partitions were added. */
  readonly endOffsets: readonly number[];
}

const MAX_SOURCE_NAMES = 8;

function declare<Value>(name: string, isValue: (value: unknown) => boolean): MetadataMap<string, Value> {
  const parse = (text: string) => [tryParseJson(text)].find(isValue) as Value | undefined;
  const codec = { format: (value: Value) => JSON.stringify(value), parse };
  return new MetadataMap({
    type: OwnResourceType.TOPIC_HISTORY,
    resource: (topicId) => topicId,
    name: () => name,
    codec,
  });
}

const isListOf = (type: string, value: unknown): boolean => Array.isArray(value) && value.every((item) => typeof item === type);

/**
 * Maps a cloned topic's id to the names of the topics that it inherited records from, with its direct source first. The schema subjects of
 * the inherited records are named after those topics.
 */
export const SOURCE_NAMES = declare<readonly string[]>("sources", (value) => isListOf("string", value));
/** Maps a topic id to the last increase of the topic's partition count. */
export const GROWTHS = declare<Growth>(
  "growth",
  (value) => isObject(value) && typeof value.partitionCount === "number" && isListOf("number", value.endOffsets),
);

/**
 * Returns the metadata record that remembers an increase of a topic's partition count, or none if nothing was ever uploaded for the topic.
 * Pass the topic as it was before the increase.
 */
export function noteGrowth({ topicId, partitions }: TopicState, partitionCount: number): MetadataRecord[] {
  const endOffsets = partitions.map(({ committedEndOffset }) => committedEndOffset);
  return endOffsets.some((offset) => offset > 0) ? [GROWTHS.record(topicId, { partitionCount, endOffsets })] : [];
}

/**
 * Returns the metadata records that copy the history of the topic `source` to its new clone. The history has two parts: the names of the
 * topics that the records came from, and the last increase of the partition count.
 * When a deleted topic is restored, `source` is itself an internal clone, and has no history stored. So the histories of its own sources
 * are read too.
 */
export function inheritHistory(image: ConfigSource, source: TopicState, topicId: string): MetadataRecord[] {
  const ids = [source.topicId, ...(source.fork?.sources.map((each) => each.topicId).reverse() ?? [])];
  const names = [...new Set([source.name, ...ids.flatMap((id) => SOURCE_NAMES.get(image, id) ?? [])])];
  const growth = ids.flatMap((id) => GROWTHS.get(image, id) ?? []).find(({ partitionCount }) => partitionCount <= source.partitionCount);
  return [
    SOURCE_NAMES.record(topicId, names.slice(0, MAX_SOURCE_NAMES)),
    ...(growth === undefined ? [] : [GROWTHS.record(topicId, growth)]),
  ];
}

/**
 * Returns the metadata records that erase the history of deleted topics that can no longer be restored. A topic's history says which topics
 * it was cloned from, and when it last gained partitions.
 */
export function forgetHistories(image: ResourceSource & { getTopicOrHidden(topicId: string): unknown }): MetadataRecord[] {
  return GROWTHS.listRemovals(image, (topicId) => image.getTopicOrHidden(topicId) === undefined);
}
