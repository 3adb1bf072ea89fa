/**
 * Stores facts about a topic's past, as JSON. Two are needed to write its Iceberg table. One is the names of the topics that it was cloned
 * from. The other is the last increase of its partition count. A clone inherits both. Topics that a release up to 0.1.3 has stored have
 * neither.
 *
 * The other facts are for `weir topic undelete`. Controllers write them since release 0.8.0.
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

const MAX_SOURCES = 8;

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

/** Maps the id of an undeleted topic to the ids that it had before, newest first. It inherits the groups' offsets of those ids. */
export const FORMER_IDS = declare<readonly string[]>("former", (value) => isListOf("string", value));
/** Marks a topic that was created automatically while a deleted topic of its name was kept. An undeletion replaces it. */
export const RECREATED = declare<true>("recreated", (value) => value === true);
/** Marks a deleted topic that an undeletion has replaced. */
export const REPLACED = declare<true>("replaced", (value) => value === true);

/** Returns the metadata record which says that the topic `topicId` continues the deleted topic `deletedId`. */
export function noteUndeletion(image: ConfigSource, deletedId: string, topicId: string): MetadataRecord {
  return FORMER_IDS.record(topicId, [deletedId, ...(FORMER_IDS.get(image, deletedId) ?? [])].slice(0, MAX_SOURCES));
}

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
  return [SOURCE_NAMES.record(topicId, names.slice(0, MAX_SOURCES)), ...(growth === undefined ? [] : [GROWTHS.record(topicId, growth)])];
}

/**
 * Returns the metadata records that erase the history of deleted topics that can no longer be restored. A topic's history says which topics
 * it was cloned from, and when it last gained partitions.
 */
export function forgetHistories(image: ResourceSource & { getTopicOrHidden(topicId: string): unknown }): MetadataRecord[] {
  return GROWTHS.listRemovals(image, (topicId) => image.getTopicOrHidden(topicId) === undefined);
}
