/**
 * Decides the metadata changes of a resync (`link/resync/`). A resync turns a topic that has diverged from its source cluster back into a
 * copy that a cluster link keeps up to date.
 */
import { assert } from "../../base/assert.ts";
import { isTableSetting } from "../../config/tables/topic-table.ts";
import { MAX_TOPIC_NAME_LENGTH } from "../../config/topics/topic-names.ts";
import type { NewTopic } from "../../metadata/cluster-metadata.ts";
import { getGroupState, listGroupStates, withGroupStates } from "../../metadata/links/group-states.ts";
import type { ResyncEdit, ResyncFinish } from "../../metadata/links/link-edits.ts";
import { LINKED_GROUPS } from "../../metadata/links/link-maps.ts";
import { TABLE_BINDINGS } from "../../metadata/maps/table-bindings.ts";
import { TABLE_POINTERS } from "../../metadata/maps/table-pointers.ts";
import { GROWTHS } from "../../metadata/maps/topic-history.ts";
import { isRegistryTopic, REGISTRY_SETTING } from "../../metadata/registry-notes.ts";
import { isCopy, LEADER_EPOCH_DISTANCE, LINKED_TOPICS, type LinkStop } from "../../metadata/topics/copied-topics.ts";
import { type ChangeOutcome, refused } from "../changes.ts";
import { findForkError } from "../fork-check.ts";
import type { DraftEditor } from "../registration.ts";
import type { RecordEditor } from "../removal-rules.ts";

/** Lets the controller create and delete topics by its usual rules while it handles a request from the broker `nodeId`. */
export interface TopicMaker {
  readonly nodeId: number;
  create(topicId: string, topic: NewTopic): ChangeOutcome;
  delete(topicId: string): ChangeOutcome;
}

/** The highest initial leader epoch of a linked topic. Leader epochs have 31 bits, and later leader changes need room above it. */
const MAX_FIRST_LEADER_EPOCH = 2 ** 31 - LEADER_EPOCH_DISTANCE;
const RESYNCING: LinkStop = {
  code: "resync-unfinished",
  message: "A resync has stopped the topic and has not finished.",
  remedy: "Run `weir link resync` again. Otherwise the topic returns to its former state within minutes.",
};

export function beginResync(editor: DraftEditor, edit: Extract<ResyncEdit, { op: "begin-resync" }>): ChangeOutcome {
  const { link, topicId, attemptId, nowMs } = edit;
  const topic = editor.draft.getTopic(topicId);
  if (topic === undefined) return refused("link-conflict", "The topic was deleted meanwhile.");
  const entry = LINKED_TOPICS.get(editor.draft, topicId);
  if (isCopy(entry) && (entry.link !== link || entry.state !== "stopped"))
    return refused("link-conflict", `The link ${entry.link} copies the topic ${topic.name}.`);
  const before = entry?.resync === undefined ? (entry ?? null) : entry.resync.before;
  const kept = { sourceTopicId: entry?.sourceTopicId ?? null, firstTerm: entry?.firstTerm ?? 0, revision: (entry?.revision ?? 0) + 1 };
  const resync = { attemptId, before };
  editor.add(LINKED_TOPICS.record(topicId, { ...kept, link, state: "stopped", changedAtMs: nowMs, stop: RESYNCING, resync }));
  return { kind: "done" };
}

export function cancelResync(editor: RecordEditor, { topicId, attemptId }: Extract<ResyncEdit, { op: "cancel-resync" }>): ChangeOutcome {
  const entry = LINKED_TOPICS.get(editor.draft, topicId);
  if (entry?.resync?.attemptId !== attemptId) return { kind: "done" };
  const { before } = entry.resync;
  if (before === null) LINKED_TOPICS.remove(editor, topicId);
  else editor.add(LINKED_TOPICS.record(topicId, { ...before, revision: entry.revision + 1 }));
  return { kind: "done" };
}

/**
 * Finishes the resync of a topic that has diverged from its source in another cluster. It keeps the diverged topic under another name, and
 * creates a new copy of the source under the old name. A rejected resync changes no metadata. The caller must then raise the copy's leader
 * epochs.
 */
export function finishResync(editor: DraftEditor, edit: ResyncFinish, topics: TopicMaker): ChangeOutcome {
  const { draft } = editor;
  const { topicId, keptId, copyId, endOffsets, commonEnds, sourceTopicId } = edit;
  const topic = draft.getTopic(topicId);
  const entry = LINKED_TOPICS.get(draft, topicId);
  if (topic === undefined || entry?.resync?.attemptId !== edit.attemptId)
    return refused("link-conflict", "The resync took too long, or another one has replaced it.");
  const { name, partitions, replicationFactor } = topic;
  if (partitions.some(({ committedEndOffset }, index) => committedEndOffset !== endOffsets[index]))
    return refused("link-conflict", `The topic ${name} has changed during the resync.`);
  const partitionCount = partitions.length;
  const whole = { sourceTopicId: topicId, endOffsets };
  const forkError = findForkError(draft, whole, partitionCount);
  if (forkError !== undefined) return refused("link-topic-invalid", forkError);
  // A resync replaces a diverged topic by a new copy of its source in another cluster. It may clone the diverged topic twice, and each
  // clone raises the leader epochs by one. The new copy's first leader epoch must be higher still. So if the topic's highest leader epoch
  // is 7, the copy begins at 10 or above.
  const firstTerm = partitions.reduce(
    (highest, { leaderEpoch }) => Math.max(highest, leaderEpoch + 3),
    edit.sourceEpoch + LEADER_EPOCH_DISTANCE,
  );
  if (firstTerm > MAX_FIRST_LEADER_EPOCH) return refused("link-topic-invalid", `The leader epochs of ${name} are too high for a copy.`);
  const canFork = commonEnds !== null && findForkError(draft, { ...whole, endOffsets: commonEnds }, partitionCount) === undefined;

  const hadState = (groupId: string): boolean => getGroupState(draft, LINKED_GROUPS.get(draft, groupId), topicId) !== undefined;
  const groupIds = new Set([...edit.groupIds, ...LINKED_GROUPS.resources(draft).filter(hadState)]);
  const growth =
    edit.sourcePartitionCount > partitionCount ? { partitionCount: edit.sourcePartitionCount, endOffsets } : GROWTHS.get(draft, topicId);

  const configs = new Map([...topic.configs].filter(([key]) => key !== REGISTRY_SETTING));
  const alike = { name, partitionCount, replicationFactor, configs };
  const keptName = findKeptName(name, (each) => draft.getTopicByName(each) !== undefined);
  // To replace a topic by a new copy of its source in another cluster, the controller clones the topic and deletes the original. The schema
  // registry's topic may be neither cloned nor deleted, so the setting that marks it as that topic is turned off first.
  if (isRegistryTopic(topic)) editor.add({ type: "topic-config", topicId, name: REGISTRY_SETTING, value: "false" });
  const keptConfigs = new Map([...configs].filter(([key]) => !isTableSetting(key)));
  expectDone(topics.create(keptId, { ...alike, name: keptName, configs: keptConfigs, fork: whole }));
  expectDone(topics.delete(topicId));
  const start = canFork ? { fork: { sourceTopicId: keptId, endOffsets: commonEnds } } : { partitionCount: edit.sourcePartitionCount };
  expectDone(topics.create(copyId, { ...alike, ...start }));
  if (edit.tableEnds !== undefined) giveTableToCopy(editor, topicId, copyId, edit.tableEnds);
  // The new copy takes over the topic's Iceberg table, which may have rows from before the topic's partition count was last increased. So
  // the copy must know the offsets at which that increase happened. Store those offsets for the copy, because a copy that begins empty does
  // not inherit them.
  if (edit.tableEnds !== undefined && growth !== undefined && growth.partitionCount <= edit.sourcePartitionCount)
    editor.add(GROWTHS.record(copyId, growth));
  const { link } = entry;
  editor.add(LINKED_TOPICS.record(copyId, { link, state: "copying", revision: 0, changedAtMs: edit.nowMs, sourceTopicId, firstTerm }));
  for (const groupId of groupIds) {
    const before = LINKED_GROUPS.get(draft, groupId);
    const revision = (before?.revision ?? 0) + 1;
    const states = listGroupStates(draft, before).set(copyId, "resynced");
    editor.add(LINKED_GROUPS.record(groupId, withGroupStates({ link, state: "copying", revision }, states)));
  }
  return { kind: "done" };
}

/**
 * A resync replaces a diverged topic by a new copy of its source in another cluster. This function assigns the old topic's Iceberg table to
 * that copy, in the cluster's metadata only. The copy's topic id is written into the table itself later (`table/commit/find-table.ts`).
 */
function giveTableToCopy(editor: DraftEditor, topicId: string, copyId: string, endOffsets: readonly number[]): void {
  const { draft } = editor;
  const binding = TABLE_BINDINGS.getUncached(draft, topicId);
  if (binding === undefined) return;
  TABLE_BINDINGS.remove(editor, topicId);
  // With `weir table resume`, an operator may have accepted that the Iceberg table lacks the topic's records below some offset, say 500.
  // The copy that now replaces the topic may have different records from a lower offset on, say 300. The accepted offset is then lowered to
  // 300, because the operator's decision did not cover the copy's records.
  const acceptedEnds = binding.acceptedEnds?.map((end, partition) => Math.min(end, endOffsets[partition] ?? 0));
  editor.add(TABLE_BINDINGS.record(copyId, { ...binding, acceptedEnds, resynced: { topicId, endOffsets } }));
  const pointer = TABLE_POINTERS.getUncached(draft, binding.name);
  if (pointer?.topicId === topicId) editor.add(TABLE_POINTERS.record(binding.name, { ...pointer, topicId: copyId }));
}

/**
 * Returns a free name, such as `__orders.before-resync`, under which a topic is kept when a resync replaces it by a new copy of its source.
 * The underscores hide it from consumers that subscribe to a pattern such as `orders.*`. Cluster links do not copy it.
 */
function findKeptName(name: string, isTaken: (name: string) => boolean): string {
  for (let count = 1; ; count++) {
    const suffix = count === 1 ? ".before-resync" : `.before-resync-${count}`;
    const kept = `__${name}`.slice(0, MAX_TOPIC_NAME_LENGTH - suffix.length) + suffix;
    if (!isTaken(kept)) return kept;
  }
}

function expectDone(outcome: ChangeOutcome): void {
  assert(outcome.kind === "topic" && outcome.outcome === "done", `a checked step of a resync was answered with ${JSON.stringify(outcome)}`);
}
