/**
 * The controller's rules for remote WAL replicas (sides), suspected brokers and failovers (takeovers).
 * The brokers that send the requests apply the timeouts. Here only the order of the metadata log decides.
 *
 * For example, a broker switches its WAL from replica 2 to replica 3, while a failover is about to read replica 2:
 * - If the switch is logged first, the failover is rejected, because replica 2 may lack acknowledged records.
 * - If the failover is logged first, the broker is fenced, and its switch is rejected.
 */

import { isRunning } from "../metadata/broker-status.ts";
import type { BrokerState } from "../metadata/entities.ts";
import type { ClusterImage } from "../metadata/image.ts";
import type { ImageDraft } from "../metadata/image-draft.ts";
import { isInUse, listHeldBy } from "../metadata/takeovers/remote-wals.ts";
import type { Accusation } from "../metadata/takeovers/takeover-state.ts";
import type { SideListing } from "../storage/wal/sides/wal-side.ts";
import { type ChangeOutcome, type Request, refused, type TakeoverClaim } from "./changes.ts";
import type { RecordEditor } from "./removal-rules.ts";

export function suspect(editor: RecordEditor, accusation: Accusation): ChangeOutcome {
  const { draft } = editor;
  const { nodeId, brokerEpoch } = accusation;
  const broker = draft.getBroker(nodeId);
  if (broker?.brokerEpoch !== brokerEpoch || !isRunning(broker)) return refused("broker-changed", `broker ${nodeId} has another epoch`);
  if (!draft.takeovers.suspicions.has(nodeId)) editor.add({ type: "broker-suspected", ...accusation });
  return { kind: "done" };
}

export function closeSuspicion(editor: RecordEditor, { nodeId }: BrokerState): ChangeOutcome {
  if (editor.draft.takeovers.suspicions.has(nodeId)) editor.add({ type: "suspicion-closed", nodeId });
  return { kind: "done" };
}

export function setSide(editor: RecordEditor, side: SideListing, { nodeId, walId }: BrokerState): ChangeOutcome {
  const { draft } = editor;
  const remoteWal = draft.takeovers.remoteWals.get(walId);
  if (!isInUse(remoteWal) || remoteWal.attempt !== undefined)
    return refused("wal-without-side", `WAL ${walId} cannot change its remote replica`);
  if (side.number <= remoteWal.side.number)
    return refused("side-stale", `side ${side.number} of WAL ${walId} after ${remoteWal.side.number}`);
  if (side.place.kind === "peer") {
    const holder = draft.getBroker(side.place.nodeId);
    if (holder === undefined || holder.nodeId === nodeId || !isRunning(holder))
      return refused("holder-gone", `broker ${side.place.nodeId} cannot store a WAL replica`);
  }
  editor.add({ type: "side-listed", walId, side });
  return { kind: "done" };
}

/**
 * Returns whether a failover is still allowed to fence a broker. That has two conditions:
 * - The WAL replica that the failover reads is still the broker's current one.
 * - If the failover began because the broker did not answer a liveness challenge in the metadata log, that challenge is still unanswered.
 */
export function isClaimCurrent(draft: ImageDraft, { nodeId, walId }: BrokerState, { source, suspicionSlot }: TakeoverClaim): boolean {
  const remoteWal = draft.takeovers.remoteWals.get(walId);
  if (!isInUse(remoteWal)) return false;
  if (suspicionSlot !== undefined && draft.takeovers.suspicions.get(nodeId)?.slot !== suspicionSlot) return false;
  if (source.kind === "none") return draft.getWal(walId)?.walEpoch === 0 || !draft.hasPartitionsOf(walId);
  return source.kind === "device" || source.number === remoteWal.side.number;
}

/**
 * Builds the request that tells the controller that a failover's recovery process has exited without finishing. Returns undefined if that
 * process's failover attempt is no longer the current one.
 */
export function findSignOff(image: ClusterImage, nodeId: number, attemptEpoch: number | undefined): Request | undefined {
  const broker = image.getBroker(nodeId);
  if (broker === undefined || broker.brokerEpoch !== attemptEpoch || !isInUse(image.getRemoteWal(broker.walId))) return undefined;
  return { kind: "sign-off", nodeId, brokerEpoch: attemptEpoch, isWalEmpty: false };
}

/**
 * Records in the metadata that a WAL with a remote replica will never be used again. Call it only when all the WAL's records are uploaded
 * to the bucket or accepted as lost. It does nothing for a WAL without a remote replica, because a broker reuses such a WAL after a
 * restart.
 */
export function retireWal(editor: RecordEditor, walId: string): void {
  if (isInUse(editor.draft.takeovers.remoteWals.get(walId))) editor.add({ type: "wal-retired", walId });
}

/** Rejects the departure of a broker that still stores the replica of another broker's WAL. That WAL would be left without its replica. */
export function findHeldReplica(draft: ImageDraft, nodeId: number): ChangeOutcome | undefined {
  const [held] = listHeldBy(draft.takeovers.remoteWals.values(), nodeId);
  return held && refused("broker-holds-copies", `broker ${nodeId} stores the replica of WAL ${held.walId}`);
}
