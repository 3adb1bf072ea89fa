/**
 * Keeps a deleted topic's Iceberg table for as long as the topic can be undeleted. These records are written in the same metadata log entry
 * as the deletion or the undeletion, so a crash cannot separate a topic from its table.
 *
 * In the built-in catalog, deleting the topic renames the table's entry to `NAME@TOPIC_ID`. That frees the name, and makes every commit in
 * flight fail with a conflict. An undeletion passes the catalog entry and the table binding to the new topic. The broker that commits to
 * the table then writes the new topic id into it (`table/commit/find-table.ts`).
 */
import { readTableName } from "../../config/tables/topic-table.ts";
import type { HiddenTopic, ImageView, TopicView } from "../cluster-metadata.ts";
import type { ConfigSource, ResourceSource } from "../maps/metadata-map.ts";
import { TABLE_BINDINGS } from "../maps/table-bindings.ts";
import { BUILT_IN_IDENTITY, TABLE_POINTERS, type TablePointer } from "../maps/table-pointers.ts";
import type { MetadataRecord } from "../records.ts";

type NewTopic = Pick<TopicView, "topicId" | "name" | "configs">;

const toKeptName = (name: string, topicId: string): string => `${name}@${topicId}`;
const isKeptName = (name: string, topicId: string): boolean => name.endsWith(toKeptName("", topicId));

function move(from: string, to: string, pointer: TablePointer): MetadataRecord[] {
  return [TABLE_POINTERS.record(from, undefined), TABLE_POINTERS.record(to, pointer)];
}

/**
 * Returns the metadata records that rename a deleted topic's Iceberg table to `NAME@TOPIC_ID`. The table is kept under that name in case an
 * operator undeletes the topic.
 */
export function keepTable(source: ResourceSource, topicId: string): MetadataRecord[] {
  const names = TABLE_POINTERS.resources(source).filter((name) => TABLE_POINTERS.getText(source, name)?.includes(topicId) === true);
  return [...names].flatMap((name) => {
    const pointer = TABLE_POINTERS.getUncached(source, name);
    return pointer?.topicId === topicId ? move(name, toKeptName(name, topicId), pointer) : [];
  });
}

/** Returns the name under which the built-in catalog keeps a deleted topic's table, or undefined if it keeps none. */
export function findKeptTable(source: ResourceSource, topicId: string): string | undefined {
  return TABLE_POINTERS.resources(source).find(
    (name) => isKeptName(name, topicId) && TABLE_POINTERS.getUncached(source, name) !== undefined,
  );
}

/** Returns the ids of the deleted topics whose Iceberg table the built-in catalog still keeps. */
export function listKeepingTables(image: ResourceSource): ReadonlySet<string> {
  return new Set(TABLE_POINTERS.resources(image).flatMap((name) => name.split("@").slice(1)));
}

/** Returns whether the deleted topic has a table in the built-in catalog that may have rows whose records the topic has lost. */
export function holdsTableRows(image: ConfigSource, { topicId, partitions }: HiddenTopic): boolean {
  const binding = TABLE_BINDINGS.get(image, topicId);
  if (binding?.catalog !== BUILT_IN_IDENTITY) return false;
  const isAppend = binding.mode === "append";
  return partitions.some(({ logStartOffset, compactedEndOffset = 0 }) => logStartOffset > 0 || (isAppend && compactedEndOffset > 0));
}

/** A deleted topic's table that stays until `weir table drop`. */
export interface LastingTable {
  readonly pointer: TablePointer;
  readonly topic: string;
}

const LASTING_TABLES = new WeakMap<ImageView, ReadonlyMap<string, LastingTable>>();

/**
 * Returns the tables of deleted topics that have the only copy of rows, by the name under which readers find them. That is the table's
 * own name, or `NAME@TOPIC_ID` if a newer table has taken it.
 */
export function getLastingTables(image: ImageView): ReadonlyMap<string, LastingTable> {
  return LASTING_TABLES.getOrInsertComputed(image, () => {
    const tables = new Map<string, LastingTable>();
    const holders = [...image.hiddenTopics()].filter((topic) => holdsTableRows(image, topic));
    for (const { topicId, name: topic } of holders.sort((left, right) => right.hidden.slot - left.hidden.slot)) {
      const { name } = TABLE_BINDINGS.get(image, topicId)!;
      const pointer = TABLE_POINTERS.get(image, toKeptName(name, topicId));
      const isTaken = tables.has(name) || TABLE_POINTERS.getText(image, name) !== undefined;
      if (pointer !== undefined) tables.set(isTaken ? toKeptName(name, topicId) : name, { pointer, topic });
    }
    return tables;
  });
}

/** Lists the Iceberg tables in the built-in catalog whose topic was deleted and can no longer be restored with that table. */
export function listOrphanedTables(image: ResourceSource & Pick<ImageView, "getTopicById" | "hiddenTopics">): string[] {
  let hiddenIds: ReadonlySet<string> | undefined;
  const isOrphan = (name: string): boolean => {
    const topicId = TABLE_POINTERS.get(image, name)?.topicId;
    if (topicId === undefined || image.getTopicById(topicId) !== undefined) return false;
    if (!isKeptName(name, topicId)) return true;
    hiddenIds ??= new Set(Array.from(image.hiddenTopics(), (topic) => topic.topicId));
    return !hiddenIds.has(topicId);
  };
  return TABLE_POINTERS.resources(image).filter(isOrphan).toArray();
}

/**
 * Returns the metadata records that give a deleted topic's Iceberg table to the new topic that `weir topic undelete` creates from it.
 * Returns "name-taken" if another live topic's table already has the name that the new topic's settings ask for.
 */
export function passTableOn(
  source: ResourceSource,
  deletedId: string,
  topic: NewTopic,
  isLiving: (topicId: string) => boolean,
): MetadataRecord[] | "name-taken" {
  const [kept, binding] = [findKeptTable(source, deletedId), TABLE_BINDINGS.getUncached(source, deletedId)];
  const name = readTableName(topic);
  const records: MetadataRecord[] = [];
  if (kept !== undefined) {
    const holder = TABLE_POINTERS.getUncached(source, name);
    if (TABLE_POINTERS.getText(source, name) !== undefined && (holder === undefined || isLiving(holder.topicId))) return "name-taken";
    // The undeleted topic needs its table's name back. The Iceberg table of another deleted topic may still hold that name, because the
    // controller has not dropped it yet. Rename that other table to free the name.
    if (holder !== undefined) records.push(TABLE_POINTERS.record(toKeptName(name, holder.location.slice(-36)), holder));
    records.push(...move(kept, name, { ...TABLE_POINTERS.getUncached(source, kept)!, topicId: topic.topicId }));
  }
  if (binding === undefined) return records;
  // With `weir table resume`, an operator can accept that an Iceberg table lacks the records below certain offsets. The undeleted topic
  // does not inherit those offsets, because they referred to the deleted topic's records.
  const inherited = { ...binding, acceptedEnds: undefined, name: kept === undefined ? binding.name : name, isInherited: true };
  return [...records, TABLE_BINDINGS.record(deletedId, undefined), TABLE_BINDINGS.record(topic.topicId, inherited)];
}
