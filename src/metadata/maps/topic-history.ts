/**
 * The history of a topic that its Iceberg table must know: the names of the topics that it was forked from, and when it last gained
 * partitions. The controller writes both entries as JSON, and a fork inherits them. A controller of 0.1.3 or earlier has written none.
 */
import { isObject, tryParseJson } from "../../base/text/json.ts";
import type { TopicState } from "../entities.ts";
import { OwnResourceType } from "../own-resources.ts";
import type { MetadataRecord } from "../records.ts";
import { type ConfigSource, MetadataMap, type ResourceSource } from "./metadata-map.ts";

/** The last time that a topic with records has got more partitions. Its keys may have moved to other partitions then. */
export interface Growth {
  /** Afterwards. */
  readonly partitionCount: number;
  /** The end offsets of the partitions before. */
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

/** By topic id: the topics that a fork has its first records from, the nearest first. The subjects of those records have these names. */
export const SOURCE_NAMES = declare<readonly string[]>("sources", (value) => isListOf("string", value));
/** By topic id. */
export const GROWTHS = declare<Growth>(
  "growth",
  (value) => isObject(value) && typeof value.partitionCount === "number" && isListOf("number", value.endOffsets),
);

/** `topic` is as before the growth. */
export function noteGrowth({ topicId, partitions }: TopicState, partitionCount: number): MetadataRecord[] {
  const endOffsets = partitions.map(({ committedEndOffset }) => committedEndOffset);
  return endOffsets.some((offset) => offset > 0) ? [GROWTHS.record(topicId, { partitionCount, endOffsets })] : [];
}

/** For a new fork of `source`. A hidden fork has no entries of its own, so the sources of the source count too. */
export function inheritHistory(image: ConfigSource, source: TopicState, topicId: string): MetadataRecord[] {
  const ids = [source.topicId, ...(source.fork?.sources.map((each) => each.topicId).reverse() ?? [])];
  const names = [...new Set([source.name, ...ids.flatMap((id) => SOURCE_NAMES.get(image, id) ?? [])])];
  const growth = ids.flatMap((id) => GROWTHS.get(image, id) ?? []).find(({ partitionCount }) => partitionCount <= source.partitionCount);
  return [
    SOURCE_NAMES.record(topicId, names.slice(0, MAX_SOURCE_NAMES)),
    ...(growth === undefined ? [] : [GROWTHS.record(topicId, growth)]),
  ];
}

/** Removes both entries of the topics that are neither there nor hidden. */
export function forgetHistories(image: ResourceSource & { getTopicOrHidden(topicId: string): unknown }): MetadataRecord[] {
  return GROWTHS.listRemovals(image, (topicId) => image.getTopicOrHidden(topicId) === undefined);
}
