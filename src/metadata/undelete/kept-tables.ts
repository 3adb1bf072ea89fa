/**
 * The table of a deleted topic stays as long as the topic can be undeleted. These edits share a slot with the deletion or the undeletion, so
 * no crash separates a topic from its table. Pure.
 *
 * In the built-in catalog, the pointer moves to the name `NAME@TOPIC_ID`. That frees the table's name, and every commit in flight conflicts.
 * An undeletion gives pointer and binding to the new topic. Its committer then writes the new id into the table (`table/commit/find-table.ts`).
 */
import { readTableName } from "../../config/tables/topic-table.ts";
import { allows } from "../cluster-format.ts";
import type { ImageView, TopicView } from "../cluster-metadata.ts";
import type { ClusterImage } from "../image.ts";
import type { ResourceSource } from "../maps/metadata-map.ts";
import { TABLE_BINDINGS } from "../maps/table-bindings.ts";
import { TABLE_POINTERS, type TablePointer } from "../maps/table-pointers.ts";
import type { MetadataRecord } from "../records.ts";

type NewTopic = Pick<TopicView, "topicId" | "name" | "configs">;

const toKeptName = (name: string, topicId: string): string => `${name}@${topicId}`;
const isKeptName = (name: string, topicId: string): boolean => name.endsWith(toKeptName("", topicId));

function move(from: string, to: string, pointer: TablePointer): MetadataRecord[] {
  return [TABLE_POINTERS.record(from, undefined), TABLE_POINTERS.record(to, pointer)];
}

/** For a topic that becomes a hidden fork. */
export function keepTable(source: ResourceSource, topicId: string): MetadataRecord[] {
  const names = TABLE_POINTERS.resources(source).filter((name) => TABLE_POINTERS.getText(source, name)?.includes(topicId) === true);
  return [...names].flatMap((name) => {
    const pointer = TABLE_POINTERS.getUncached(source, name);
    return pointer?.topicId === topicId ? move(name, toKeptName(name, topicId), pointer) : [];
  });
}

/** Why the tables of these topics may not be kept, as a sentence. A release without tenants drops them as soon as it is the controller. */
export function findKeepingObstacle(
  image: ResourceSource & Pick<ClusterImage, "brokers" | "getMember" | "isGone">,
  topicIds: readonly string[],
): string | undefined {
  const early = image.brokers().find(({ nodeId }) => {
    const member = image.getMember(nodeId);
    return member !== undefined && !image.isGone(nodeId) && !allows(member, "tenants");
  });
  if (early === undefined || !topicIds.some((id) => TABLE_BINDINGS.getText(image, id) !== undefined)) return undefined;
  return `Broker ${early.nodeId} runs a release before 0.2.0, which drops the tables of deleted topics.`;
}

/** The name of its pointer. Undefined: the deleted topic has no table in the built-in catalog. */
export function findKeptTable(source: ResourceSource, topicId: string): string | undefined {
  return TABLE_POINTERS.resources(source).find(
    (name) => isKeptName(name, topicId) && TABLE_POINTERS.getUncached(source, name) !== undefined,
  );
}

/** The ids of the deleted topics that have a table in the built-in catalog. */
export function listKeepingTables(image: ResourceSource): ReadonlySet<string> {
  return new Set(TABLE_POINTERS.resources(image).flatMap((name) => name.split("@").slice(1)));
}

/** The pointers whose topic neither exists nor can be undeleted with them. */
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

/** "name-taken": a living topic has the table that the new topic's settings name. */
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
    // The controller has not dropped that table yet.
    if (holder !== undefined) records.push(TABLE_POINTERS.record(toKeptName(name, holder.location.slice(-36)), holder));
    records.push(...move(kept, name, { ...TABLE_POINTERS.getUncached(source, kept)!, topicId: topic.topicId }));
  }
  if (binding === undefined) return records;
  // What an operator has accepted was about the records of the former topic.
  const inherited = { ...binding, acceptedEnds: undefined, name: kept === undefined ? binding.name : name, isInherited: true };
  return [...records, TABLE_BINDINGS.record(deletedId, undefined), TABLE_BINDINGS.record(topic.topicId, inherited)];
}
