/**
 * Validates requested changes of cluster links (`metadata/links/link-edits.ts`), and adds the resulting records to the metadata log entry
 * that the controller is building.
 */
import { assert } from "../../base/assert.ts";
import type { TopicFork } from "../../metadata/cluster-metadata.ts";
import type { LinkEdit, LinkedTopicEdit } from "../../metadata/links/link-edits.ts";
import {
  DELETED_AFTER_SWITCH,
  DELETED_ENTRIES,
  EARLY_PRODUCER_IDS,
  LINKED_GROUPS,
  LINKS,
  listLinkedGroups,
  listLinkedTopics,
  listLinks,
  toDeletedResource,
} from "../../metadata/links/link-maps.ts";
import { isResourceOfLink, LINKED_PERMISSIONS } from "../../metadata/links/linked-permissions.ts";
import { PRODUCER_ID_FLOOR } from "../../metadata/maps/producer-id-floor.ts";
import { findCopy, hasOnlyCopies, isCopy, LINKED_TOPICS, type LinkedTopic } from "../../metadata/topics/copied-topics.ts";
import { type ChangeOutcome, refused } from "../changes.ts";
import type { DraftEditor } from "../registration.ts";
import type { RecordEditor } from "../removal-rules.ts";
import { adoptSchemas } from "./adopt-schemas.ts";
import { beginResync, cancelResync, finishResync, type TopicMaker } from "./resync-rules.ts";

type Edit<Op extends LinkEdit["op"]> = Extract<LinkEdit, { readonly op: Op }>;

export function editLinks(editor: DraftEditor, edit: LinkEdit, maker: TopicMaker): ChangeOutcome {
  switch (edit.op) {
    case "begin-resync":
      return LINKS.get(editor.draft, edit.link) === undefined ? unknownLink(edit.link) : beginResync(editor, edit);
    case "cancel-resync":
      return cancelResync(editor, edit);
    case "finish-resync": {
      const outcome = finishResync(editor, edit, maker);
      if (outcome.kind === "done") raiseFirstLeaderEpochs(editor, edit.copyId, 0);
      return outcome;
    }
    case "create":
      return createLink(editor, edit, maker.nodeId);
    case "update":
      return updateLink(editor, edit);
    case "delete":
      return deleteLink(editor, edit.name);
    case "add-topic":
      return addTopic(editor, edit, maker);
    case "change-topics":
      return changeTopics(editor, edit);
  }
}

/**
 * Sets the leader epoch of a topic's new partitions, from index `first` on, if a cluster link replicates the topic from another cluster.
 * They get the initial leader epoch that the link chose for the whole topic (`firstTerm`).
 */
export function raiseFirstLeaderEpochs(editor: DraftEditor, topicId: string, first: number): void {
  const leaderEpoch = findCopy(editor.draft, topicId)?.firstTerm;
  if (leaderEpoch === undefined) return;
  for (const [partition, { ownerNodeId: nodeId, ownerWalId: walId }] of [...editor.draft.getTopic(topicId)!.partitions.entries()]) {
    if (partition >= first) editor.add({ type: "partition-owner", topicId, partition, nodeId, walId, leaderEpoch });
  }
}

/**
 * Handles the loss of a WAL for topics that a cluster link replicates or has replicated. Each such topic with a partition in the WAL is
 * updated in the metadata, because it may have lost records. Call it before those partitions are assigned to another WAL.
 */
export function noteLostWal(editor: RecordEditor, walId: string): void {
  const afterLoss = (entry: LinkedTopic): LinkedTopic => {
    const { followingAtMs: _, resync, ...kept } = entry;
    const held = resync && { resync: { ...resync, before: resync.before && afterLoss(resync.before) } };
    return { ...kept, ...held, ...(!hasOnlyCopies(entry) && { hasLostWal: true }) };
  };
  for (const topicId of [...LINKED_TOPICS.resources(editor.draft)]) {
    const entry = LINKED_TOPICS.get(editor.draft, topicId);
    const isAffected = editor.draft.getTopic(topicId)?.partitions.some(({ ownerWalId }) => ownerWalId === walId);
    if (entry !== undefined && isAffected) editor.add(LINKED_TOPICS.record(topicId, afterLoss(entry)));
  }
}

/**
 * Makes all topics that cluster links copy writable, as in a failover, and deletes all cluster links. A cluster that is restored from a
 * backup needs this. It must not copy from, or forward Produce requests to, the clusters that the original cluster was linked to.
 */
export function failOverAndDeleteLinks(editor: RecordEditor, nowMs: number): void {
  const { draft } = editor;
  for (const topicId of [...LINKED_TOPICS.resources(draft)]) {
    const attemptId = LINKED_TOPICS.get(draft, topicId)?.resync?.attemptId;
    if (attemptId !== undefined) cancelResync(editor, { op: "cancel-resync", topicId, attemptId });
    const revision = findCopy(draft, topicId)?.revision;
    if (revision !== undefined)
      changeTopics(editor, { op: "change-topics", edits: [{ topicId, revision, set: { state: "failed-over" } }], nowMs });
  }
  for (const { name } of listLinks(draft)) assert(deleteLink(editor, name).kind === "done", "a link without copies can be deleted", name);
}

/**
 * Removes the cluster link's replication state of a topic that is being deleted. If the topic was already promoted or failed over, a copy
 * of the state is saved, so that `weir topic undelete` can restore it.
 */
export function forgetLinkedTopic(editor: DraftEditor, topicId: string, topic: string): void {
  const entry = LINKED_TOPICS.get(editor.draft, topicId);
  if (entry === undefined) return;
  const { link } = entry;
  if (!isCopy(entry) && link !== "") {
    editor.add(DELETED_AFTER_SWITCH.record({ link, topic }, true));
    editor.add(DELETED_ENTRIES.record({ link, topic }, { topicId, entry }));
  }
  LINKED_TOPICS.remove(editor, topicId);
}

/**
 * Called when `weir topic undelete` restores a deleted topic. If a cluster link had replicated a topic of that name until its promotion or
 * failover, this gives the restored topic the replication state that the deleted one had.
 */
export function restoreLinkedTopic(editor: DraftEditor, topicId: string, topic: string, fork: TopicFork): void {
  for (const { name: link } of fork.hiddenSource === undefined ? [] : listLinks(editor.draft)) {
    const deleted = DELETED_ENTRIES.get(editor.draft, { link, topic });
    if (deleted?.topicId !== fork.sourceTopicId) continue;
    // An undeleted topic lacks the records that had not been uploaded to the bucket. If the cluster link had copied some of those records,
    // new records will reuse their offsets. The topic then no longer matches its source topic, so its replication state is not restored.
    if (deleted.entry.endOffsets?.some((offset, partition) => offset > (fork.endOffsets[partition] ?? 0))) return;
    // Reset `firstTerm`, the leader epoch that the cluster link chose for the topic's partitions to begin with. The value 0 means that the
    // link's choice no longer applies. An undeleted topic is a clone of the deleted topic, so its partitions must be opened like those of
    // any other clone.
    editor.add(LINKED_TOPICS.record(topicId, { ...deleted.entry, firstTerm: 0 }));
    for (const table of [DELETED_AFTER_SWITCH, DELETED_ENTRIES]) table.remove(editor, { link, topic });
  }
}

function unknownLink(name: string): ChangeOutcome {
  return refused("link-unknown", `There is no link ${name}.`);
}

function createLink(editor: DraftEditor, { link, producerIdFloor }: Edit<"create">, nodeId: number): ChangeOutcome {
  const { draft } = editor;
  if (LINKS.get(draft, link.name) !== undefined) return refused("link-exists", `The link ${link.name} exists already.`);
  if (PRODUCER_ID_FLOOR.get(draft, null) === undefined) {
    const firstId = draft.counters.nextProducerId;
    if (producerIdFloor > firstId) editor.add({ type: "producer-id-block", firstId, count: producerIdFloor - firstId, nodeId });
    editor.add(EARLY_PRODUCER_IDS.record(null, firstId));
    editor.add(PRODUCER_ID_FLOOR.record(null, draft.counters.nextProducerId));
  }
  editor.add(LINKS.record(link.name, link));
  return { kind: "done" };
}

function updateLink(editor: RecordEditor, { name, set, copiedAgain = [] }: Omit<Edit<"update">, "op">): ChangeOutcome {
  const link = LINKS.get(editor.draft, name);
  if (link === undefined) return unknownLink(name);
  editor.add(LINKS.record(name, { ...link, ...set }));
  for (const topic of copiedAgain) DELETED_AFTER_SWITCH.remove(editor, { link: name, topic });
  return { kind: "done" };
}

function deleteLink(editor: RecordEditor, name: string): ChangeOutcome {
  const { draft } = editor;
  if (LINKS.get(draft, name) === undefined) return unknownLink(name);
  const topics = listLinkedTopics(draft, name);
  const copies = [...topics.values()].filter(isCopy).length;
  if (copies > 0) return refused("link-has-topics", `The link ${name} still copies ${copies} ${copies === 1 ? "topic" : "topics"}.`);
  for (const [topicId, entry] of topics) {
    const { partitions = [] } = draft.getTopic(topicId) ?? {};
    const isStartDue = partitions.some(({ logStartOffset }, partition) => logStartOffset < (entry.startOffsets?.[partition] ?? 0));
    // When a cluster link is deleted, a topic that it replicated may still need its replication state. The topic's partitions use the state
    // to finish their failover or promotion when they are next opened. So the state is kept, with an empty link name.
    if (entry.state === "failed-over" || isStartDue) editor.add(LINKED_TOPICS.record(topicId, { ...entry, link: "" }));
    else LINKED_TOPICS.remove(editor, topicId);
  }
  for (const groupId of listLinkedGroups(draft, name).keys()) LINKED_GROUPS.remove(editor, groupId);
  for (const record of DELETED_AFTER_SWITCH.listRemovals(draft, (resource) => resource === toDeletedResource(name))) editor.add(record);
  for (const record of LINKED_PERMISSIONS.listRemovals(draft, (resource) => isResourceOfLink(resource, name))) editor.add(record);
  LINKS.remove(editor, name);
  return { kind: "done" };
}

function addTopic(editor: DraftEditor, edit: Edit<"add-topic">, maker: TopicMaker): ChangeOutcome {
  const { topicId, topic, link, sourceTopicId, firstTerm, nowMs } = edit;
  if (LINKS.get(editor.draft, link) === undefined) return unknownLink(link);
  const created = maker.create(topicId, topic);
  if (created.kind !== "topic") return created;
  if (created.outcome === "exists") return refused("link-topic-exists", `The topic ${topic.name} exists already.`);
  if (created.outcome !== "done") return refused("link-topic-invalid", created.message);
  editor.add(LINKED_TOPICS.record(topicId, { link, state: "copying", revision: 0, changedAtMs: nowMs, sourceTopicId, firstTerm }));
  raiseFirstLeaderEpochs(editor, topicId, 0);
  return { kind: "done" };
}

function changeTopics(editor: RecordEditor, { edits, nowMs }: Edit<"change-topics">): ChangeOutcome {
  const { draft } = editor;
  const late = edits.find(({ topicId, revision }) => {
    const copy = findCopy(draft, topicId);
    return copy?.revision !== revision || copy.resync !== undefined;
  });
  if (late !== undefined) {
    const name = draft.getTopic(late.topicId)?.name ?? late.topicId;
    return refused("link-conflict", `The state of the linked topic ${name} has changed meanwhile.`);
  }
  for (const { topicId, set } of edits) {
    const entry = applyEdit(LINKED_TOPICS.get(draft, topicId)!, set, nowMs);
    editor.add(LINKED_TOPICS.record(topicId, entry));
    if (set.state === "promoted" || set.state === "failed-over") adoptSchemas(editor, topicId, set.state);
    const { link: name } = entry;
    if (!isCopy(entry) && LINKS.get(draft, name)?.hasSwitched === false) updateLink(editor, { name, set: { hasSwitched: true } });
  }
  return { kind: "done" };
}

function applyEdit(before: LinkedTopic, set: LinkedTopicEdit["set"], nowMs: number): LinkedTopic {
  if (set.state === undefined) return { ...before, ...set };
  const { stop: _, ...kept } = before;
  return { ...kept, ...set, revision: before.revision + 1, changedAtMs: nowMs };
}
