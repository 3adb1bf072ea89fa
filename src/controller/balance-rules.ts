/**
 * The controller's rules that restrict the load balancer. They cover brokers that must receive no partitions (cordoned, or *marked*),
 * partitions that are pinned to a broker, and topics that are bound to an availability zone. The balancer plans a move some seconds before
 * the controller gets it, so the rules are checked again against the newest metadata.
 */

import { getHomeZone, listHeldZones } from "../metadata/balance/home-zone.ts";
import { BROKER_MARKS, listMarks, markNote } from "../metadata/balance/marks.ts";
import { isPinned, isTopicPinned, PINS } from "../metadata/balance/pins.ts";
import { isRunning } from "../metadata/broker-status.ts";
import type { BrokerState } from "../metadata/entities.ts";
import type { ImageDraft } from "../metadata/image-draft.ts";
import { getAssignment } from "../metadata/replica-assignments.ts";
import { type Change, type ChangeOutcome, type HandedPartition, refused } from "./changes.ts";
import type { RecordEditor } from "./removal-rules.ts";

export function setMark(
  editor: RecordEditor,
  { nodeId, brokerEpoch, mark, isSet, untilMs }: Extract<Change, { kind: "mark" }>,
): ChangeOutcome {
  const { draft } = editor;
  const broker = draft.getBroker(nodeId);
  if (broker?.brokerEpoch !== brokerEpoch || !isRunning(broker))
    return refused("broker-changed", `broker ${nodeId} has stopped or restarted`);
  if (isSet) editor.add(markNote(broker, mark, untilMs));
  else BROKER_MARKS.remove(editor, [nodeId, mark]);
  return { kind: "done" };
}

/**
 * Whether the balancer may move a partition to the broker `toNodeId`. It may not if that broker is unknown or cordoned, if the topic or the
 * partition is pinned, or if the partition would leave the zone that its topic is bound to.
 */
export function mayBalance(draft: ImageDraft, handed: HandedPartition, toNodeId: number | undefined, nowMs: number): boolean {
  const target = toNodeId === undefined ? undefined : draft.getBroker(toNodeId);
  if (target === undefined || listMarks(draft, target).length > 0) return false;
  const { topicId, partition } = handed;
  return !isTopicPinned(draft.getTopic(topicId)!) && !isPinned(draft, topicId, partition, nowMs) && !leavesHome(draft, handed, target);
}

/**
 * Whether the move would take the partition out of the zone that its topic is bound to. A move back to the broker that a client has
 * explicitly assigned is always allowed.
 */
function leavesHome(draft: ImageDraft, { topicId, partition, leaderEpoch }: HandedPartition, target: BrokerState): boolean {
  const topic = draft.getTopic(topicId)!;
  const zone = getHomeZone(topic);
  if (zone === undefined || target.rack === zone || draft.getBroker(topic.partitions[partition]!.ownerNodeId)?.rack !== zone) return false;
  return listHeldZones(draft).has(zone) && getAssignment(draft, topicId, partition, leaderEpoch).replicas?.[0] !== target.nodeId;
}

export function pinOwn(editor: RecordEditor, { partitions, untilMs }: Extract<Change, { kind: "pin" }>, walId: string): ChangeOutcome {
  for (const { topicId, partition } of partitions) {
    if (editor.draft.getTopic(topicId)?.partitions[partition]?.ownerWalId === walId) notePin(editor, topicId, partition, untilMs);
  }
  return { kind: "done" };
}

/** Pins the partition to its broker until `untilMs`, so that the balancer leaves it there. Undefined removes the pin. */
export function notePin(editor: RecordEditor, topicId: string, partition: number, untilMs: number | undefined): void {
  const { draft } = editor;
  if (PINS.get(draft, [topicId, partition]) === untilMs) return;
  editor.add(PINS.record([topicId, partition], untilMs));
}
