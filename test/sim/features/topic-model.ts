/** What one topic must hold. One command runs at a time and is repeated until it succeeds, so the model has no uncertain outcomes. */
import type { Region } from "../links/two-regions.ts";
import { PARTITIONS } from "./stage.ts";

export interface ModelRecord {
  readonly offset: number;
  /** Unique to its partition. */
  readonly key: string;
  readonly value: string;
}

export interface PartitionModel {
  /** As applications name it. */
  readonly topic: string;
  readonly partition: number;
  /** All committed records, also those below `startOffset`. */
  readonly records: ModelRecord[];
  startOffset: number;
  /** By group. */
  readonly committed: Map<string, number>;
  /** The offsets that the topic's share group has received. */
  readonly delivered: Set<number>;
  /** Those whose acceptance the present home has confirmed. */
  readonly accepted: Set<number>;
}

export interface TopicModel {
  /** As it is stored. */
  readonly name: string;
  /** Its applications are members of it. */
  readonly tenant: string | undefined;
  readonly isCompacted: boolean;
  readonly table: "append" | "upsert" | undefined;
  readonly partitions: readonly PartitionModel[];
  /** The region in which it is an ordinary topic, and has its clients. */
  home: Region;
  /** What the other region has under this name. "former": the topic as it was at the last switch. */
  away: "nothing" | "copy" | "former";
}

export function makePartitions(topic: string): readonly PartitionModel[] {
  return Array.from({ length: PARTITIONS }, (_, partition) => ({
    ...{ topic, partition, records: [], startOffset: 0 },
    ...{ committed: new Map(), delivered: new Set(), accepted: new Set() },
  }));
}

export function getShortName({ partitions }: TopicModel): string {
  return partitions[0]!.topic;
}

/** Of a group or another topic of the same applications. */
export function toStoredName({ tenant }: TopicModel, name: string): string {
  return tenant === undefined ? name : `${tenant}.${name}`;
}

export function keepNewest<Each extends { readonly key: string }>(records: readonly Each[]): readonly Each[] {
  const newest = new Map(records.map((record) => [record.key, record]));
  return records.filter((record) => newest.get(record.key) === record);
}

/** Those that neither log compaction nor a deletion of records may have removed. */
export function listRequired({ isCompacted }: TopicModel, { records, startOffset }: PartitionModel): readonly ModelRecord[] {
  return (isCompacted ? keepNewest(records) : records).filter(({ offset }) => offset >= startOffset);
}

export function getEnd({ records }: PartitionModel): number {
  return (records.at(-1)?.offset ?? -1) + 1;
}
