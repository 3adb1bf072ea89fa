/**
 * `weir topic undelete` restores records from a hidden clone of their topic, called a *hidden fork*. This file has the controller's rules
 * for making and removing such clones, when a topic is deleted or its retention is shortened. `gc/hidden-expiry.ts` decides when they
 * expire.
 */
import { HiddenCause, type HiddenState, type TopicRetention } from "../metadata/cluster-metadata.ts";
import type { TopicState } from "../metadata/entities.ts";
import { TABLE_BINDINGS } from "../metadata/maps/table-bindings.ts";
import { RECREATED } from "../metadata/maps/topic-history.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import { STOPPED_WRITES } from "../metadata/undelete/stopped-writes.ts";
import { isSameRetention, isShorter, widen } from "../metadata/undelete/topic-retention.ts";
import type { ChangeOutcome, RetentionNote } from "./changes.ts";
import type { DraftEditor } from "./registration.ts";

/**
 * Whenever a topic's retention is shortened, a clone of the topic is kept for `weir topic undelete`. One topic can have at most this many
 * such clones. At the limit the second oldest is dropped. The oldest stays, because only it has the records that the first shortening
 * deleted.
 */
export const MAX_FORKS_PER_TOPIC = 4;

/**
 * Returns the metadata record that deletes a topic. If `hiddenAtMs` is given, the topic is only hidden, so that it can be undeleted. The
 * deletion is always permanent for an internal topic.
 */
export function toDeletionRecord({ draft }: DraftEditor, topic: TopicState, hiddenAtMs: number | undefined): MetadataRecord {
  const { topicId } = topic;
  if (hiddenAtMs === undefined || topic.isInternal) return { type: "topic-deleted", topicId };
  return { type: "topic-hidden", topicId, hidden: describeHidden(topic, HiddenCause.DELETION, hiddenAtMs, draft.slot) };
}

/** Returns why a topic must not be deleted under `stopMark`. Without that mark, it may have records that came after its last upload. */
export function findStopError({ draft }: DraftEditor, topicId: string, stopMark: string | undefined): string | undefined {
  const topic = draft.getTopic(topicId);
  if (topic === undefined || stopMark === undefined || STOPPED_WRITES.get(draft, topicId) === stopMark) return undefined;
  return `The deletion of topic ${topic.name} took too long, and the topic accepts records again. Try again.`;
}

/** Marks a topic that was created automatically in the place of a deleted one. A running client has probably asked for the deleted one. */
export function noteRecreation(editor: DraftEditor, topicId: string, name: string): void {
  const hasNamesake = Iterator.from(editor.draft.hiddenTopics()).some((each) => each.name === name);
  if (hasNamesake) editor.add(RECREATED.record(topicId, true));
}

/** Permanently removes deleted topics that were kept for `weir topic undelete`. Skips unknown topic ids and those of live topics. */
export function removeHidden(editor: DraftEditor, topicIds: readonly string[]): ChangeOutcome {
  for (const topicId of topicIds) {
    if (editor.draft.getTopicOrHidden(topicId)?.hidden === undefined) continue;
    editor.add({ type: "topic-deleted", topicId });
    TABLE_BINDINGS.remove(editor, topicId);
  }
  return { kind: "done" };
}

export function noteFirstRetention(editor: DraftEditor, topicId: string, retention: TopicRetention | undefined): void {
  if (retention !== undefined) noteRetention(editor, { topicId, retention, fork: undefined });
}

/**
 * Records a topic's retention settings in the metadata. If the retention got shorter, the topic is cloned first, so that
 * `weir topic undelete` can bring back the records that now expire. The leaders of several partitions may report the same change, and only
 * the first report makes a clone.
 */
export function noteRetention(editor: DraftEditor, { topicId, retention, fork }: RetentionNote): void {
  const { draft } = editor;
  const topic = draft.getTopic(topicId);
  if (topic === undefined || topic.isInternal) return;
  const noted = topic.retention;
  const isForked = fork !== undefined && noted !== undefined && isShorter(retention, noted);
  if (isForked && draft.getTopicOrHidden(fork.topicId) === undefined) {
    const earlier = [...draft.hiddenTopics()].filter((each) => isForkOf(each, topicId)).sort((a, b) => a.hidden.slot - b.hidden.slot);
    if (earlier.length >= MAX_FORKS_PER_TOPIC) editor.add({ type: "topic-deleted", topicId: earlier[1]!.topicId });
    const hidden = describeHidden(topic, HiddenCause.RETENTION, fork.hiddenAtMs, draft.slot);
    editor.add({ type: "hidden-forked", topicId: fork.topicId, sourceTopicId: topicId, hidden });
  }
  const next = isForked || noted === undefined ? retention : widen(noted, retention);
  if (!isSameRetention(next, noted)) editor.add({ type: "retention-noted", topicId, retention: next });
}

function isForkOf({ hidden, fork }: TopicState, topicId: string): boolean {
  return hidden?.cause === HiddenCause.RETENTION && fork?.sources.at(-1)?.topicId === topicId;
}

function describeHidden({ partitions }: TopicState, cause: string, hiddenAtMs: number, slot: number): HiddenState {
  let sizeBytes = 0;
  let oldestMs: number | undefined;
  for (const { ranges, logStartOffset } of partitions) {
    ranges.forEach((range) => {
      if (range.endOffset <= logStartOffset) return;
      sizeBytes += range.sizeBytes;
      if (range.maxTimestampMs >= 0) oldestMs = Math.min(oldestMs ?? range.maxTimestampMs, range.maxTimestampMs);
    });
  }
  return { cause, hiddenAtMs, slot, sizeBytes, oldestMs };
}
