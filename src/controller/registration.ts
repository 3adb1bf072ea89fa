/** Decides whether a broker may register, and raises the cluster's format (`metadata/cluster-format.ts`). */

import { assert } from "../base/assert.ts";
import { Trouble } from "../base/trouble.ts";
import { markNote, markRemovals } from "../metadata/balance/marks.ts";
import { readQuarantine } from "../metadata/balance/quarantines.ts";
import { hasLeft, isRunning, RESTORE_WAL_ID } from "../metadata/broker-status.ts";
import { allows, SERVED_FORMAT } from "../metadata/cluster-format.ts";
import type { BrokerState } from "../metadata/entities.ts";
import type { ImageDraft } from "../metadata/image-draft.ts";
import {
  EMPTY_WAL_NOTES,
  HTTP_NOTES,
  type HttpAddress,
  isEmptyWalNoted,
  MEMBER_NOTES,
  REGION_NOTES,
} from "../metadata/maps/broker-notes.ts";
import { listProxyModeRecords } from "../metadata/maps/cluster-defaults.ts";
import { endedEpochNote } from "../metadata/maps/ended-epochs.ts";
import { FAILURES } from "../metadata/maps/event-maps.ts";
import { listRebootNotes } from "../metadata/maps/reboots.ts";
import { settledCountRecord } from "../metadata/maps/settled-counts.ts";
import { FORMER_WAL_PLACES } from "../metadata/maps/wal-places.ts";
import { isInUse } from "../metadata/takeovers/remote-wals.ts";
import type { BrokerRegistration, LeaveReason, Request, Verdict } from "./changes.ts";
import { wasNodeIdUsed } from "./node-id.ts";
import { forgetBroker, forgetWal, type RecordEditor } from "./removal-rules.ts";
import { beginCounts } from "./settling-rules.ts";
import { isClaimCurrent, retireWal } from "./takeover-rules.ts";

/**
 * Lets the controller's rules add records to the metadata log entry that is being built. `moveToWal` adds the records that reassign all
 * partitions of one WAL to another broker or WAL.
 */
export interface DraftEditor extends RecordEditor {
  moveToWal(fromWalId: string, nodeId: number, walId: string): void;
}

export function register(evaluation: DraftEditor, { registration }: Extract<Request, { kind: "register" }>): Verdict {
  const { draft } = evaluation;
  const { member, isNodeIdChosen: _, expectedEpoch, side, takeover, regionBytes, http, ...registered } = registration;
  const { nodeId, incarnation, walId } = registration;
  assert(draft.formatLevel >= SERVED_FORMAT, `broker ${nodeId} registers in a cluster of format ${draft.formatLevel}`);
  const current = draft.getBroker(nodeId);
  if (current?.incarnation === incarnation) return { kind: "registered", brokerEpoch: current.brokerEpoch };
  if (expectedEpoch !== undefined && current?.brokerEpoch !== expectedEpoch) return { kind: "changed" };
  const wal = draft.getWal(walId);
  if (wal !== undefined && wal.nodeId !== nodeId) {
    return { kind: "fenced", message: `WAL ${walId} belongs to broker ${wal.nodeId}, not ${nodeId}` };
  }
  const isTaken = current === undefined ? wasNodeIdUsed(draft, draft.takeovers.removedNodeId, nodeId) : current.walId !== walId;
  if (registration.isNodeIdChosen === true && isTaken) return { kind: "taken" };
  const remoteWalVerdict = judgeRemoteWal(draft, registration);
  if (remoteWalVerdict !== undefined) return remoteWalVerdict;
  const brokerEpoch = draft.slot;
  // The new broker epoch must be higher than the old one, because that fences the previous process with this node id.
  assert(current === undefined || brokerEpoch > current.brokerEpoch, `broker ${nodeId} registers twice in slot ${brokerEpoch}`);
  const isReplaceable = current !== undefined && current.walId !== walId && isEmptyWalNoted(draft, current);
  assert(!isReplaceable || !isRunning(current), `the WAL of broker ${nodeId} is noted as empty while the broker runs`);
  // When a broker registers again, its previous broker epoch is recorded as ended. Garbage collection can then delete the objects that were
  // uploaded in that epoch but never recorded in the metadata log. After a clean stop this is not needed. The stop has already ended the
  // old epoch, and nothing was uploaded in the new epoch that the stop began.
  if (current !== undefined && !hasLeft(current) && !isEmptyWalNoted(draft, current)) evaluation.add(endedEpochNote(current.brokerEpoch));
  if (current !== undefined && current.walId !== walId && !isReplaceable) noteFormerWal(evaluation, current);
  const isOverwritten = current !== undefined && side !== undefined && isFormattedOver(draft, current, member.walPlace);
  for (const record of listRebootNotes(draft, nodeId, walId, member.machineId)) evaluation.add(record);
  FORMER_WAL_PLACES.remove(evaluation, walId);
  evaluation.add({ type: "broker-registered", ...registered });
  evaluation.add(settledCountRecord(draft, { brokerEpoch, walId }, 0));
  if (side !== undefined) evaluation.add({ type: "side-listed", walId, side });
  if (takeover !== undefined) evaluation.add({ type: "takeover-begun", walId, recoveringBroker: takeover.recoveringBroker });
  EMPTY_WAL_NOTES.remove(evaluation, nodeId);
  if (regionBytes === undefined) REGION_NOTES.remove(evaluation, nodeId);
  else evaluation.add(REGION_NOTES.record(nodeId, { brokerEpoch, regionBytes }));
  if (http !== undefined) noteHttpAddress(evaluation, nodeId, { ...http, brokerEpoch });
  for (const record of markRemovals(draft, nodeId)) evaluation.add(record);
  if (readQuarantine(draft, registration) !== undefined) evaluation.add(markNote({ nodeId, brokerEpoch }, "unwritable", undefined));
  // If a broker registers with a new WAL, and had fully uploaded its old WAL before it stopped, its partitions switch to the new WAL.
  if (isReplaceable) evaluation.moveToWal(current.walId, nodeId, walId);
  if (isOverwritten && !draft.hasPartitionsOf(current.walId)) forgetWal(evaluation, current.walId);
  evaluation.add({ type: "broker-member", nodeId, brokerEpoch, member });
  // A starting broker takes over the partitions of brokers that have stopped cleanly. A process that registers only to recover a failed
  // broker's WAL does not. If that recovery failed, it would keep those partitions offline too, for no reason.
  if (takeover === undefined) adoptPartitions(evaluation, nodeId, walId);
  return { kind: "registered", brokerEpoch };
}

/** Stores a broker's HTTP address, and removes the addresses of brokers that are neither registered nor remembered as failed. */
function noteHttpAddress(evaluation: DraftEditor, nodeId: number, note: HttpAddress & { readonly brokerEpoch: number }): void {
  const { draft } = evaluation;
  for (const id of [...HTTP_NOTES.resources(draft)].map(Number)) {
    if (draft.getBroker(id) === undefined && FAILURES.getText(draft, id) === undefined) HTTP_NOTES.remove(evaluation, id);
  }
  evaluation.add(HTTP_NOTES.record(nodeId, note));
}

/**
 * Returns the rejection of a broker's registration if it breaks a rule for WALs with a remote replica. The main rules are:
 * - Only one process ever writes to such a WAL. So only a failover, which recovers the WAL, may register with it a second time.
 * - The broker may register with a new WAL only after the old one is fully uploaded to the bucket.
 * - An operator's command that abandons the old WAL need not wait for the upload. It must state the broker epoch that it expects.
 */
function judgeRemoteWal(draft: ImageDraft, { nodeId, walId, expectedEpoch, side, takeover }: BrokerRegistration): Verdict | undefined {
  const current = draft.getBroker(nodeId);
  if (takeover !== undefined) {
    assert(expectedEpoch !== undefined, `the takeover of broker ${nodeId} names no epoch`);
    return current?.walId === walId && isClaimCurrent(draft, current, takeover) ? undefined : { kind: "changed" };
  }
  const { remoteWals } = draft.takeovers;
  if (remoteWals.has(walId) || (side !== undefined && draft.getWal(walId) !== undefined)) return { kind: "changed" };
  return current !== undefined && isInUse(remoteWals.get(current.walId)) && expectedEpoch === undefined ? { kind: "unretired" } : undefined;
}

/**
 * Returns whether a broker's new WAL, at `place`, has overwritten its old one. That is so if both are on the same device, and the old WAL
 * had no remote replica. The old WAL can then be removed from the metadata.
 *
 * An old WAL on another device must stay in the metadata, because the broker may be started on that device again. A broker refuses to start
 * with a used WAL that the metadata does not know.
 */
function isFormattedOver(draft: ImageDraft, { nodeId, walId }: BrokerState, place: string): boolean {
  return !draft.takeovers.remoteWals.has(walId) && draft.getMember(nodeId)?.member.walPlace === place;
}

/**
 * Records the location of a broker's old WAL, such as `file:/path`, when the broker registers with a new WAL. The new registration
 * overwrites the old location, so it is saved here if partitions still belong to the old WAL.
 */
function noteFormerWal(evaluation: DraftEditor, { nodeId, walId }: BrokerState): void {
  const { draft } = evaluation;
  const place = draft.getMember(nodeId)?.member.walPlace;
  const isNeeded = [...draft.topics()].some(({ partitions }) => partitions.some(({ ownerWalId }) => ownerWalId === walId));
  if (place && isNeeded) evaluation.add(FORMER_WAL_PLACES.record(walId, place));
}

/**
 * Gives a starting broker the partitions of all brokers that have stopped with everything uploaded. The last broker of a cluster to stop
 * has nobody to give its partitions to, so they wait for whichever broker starts next.
 */
function adoptPartitions(evaluation: DraftEditor, nodeId: number, walId: string): void {
  const { draft } = evaluation;
  const stopped = [...draft.brokers()].filter((other) => other.nodeId !== nodeId && isEmptyWalNoted(draft, other));
  for (const other of stopped) {
    assert(!isRunning(other), `broker ${nodeId} adopts the partitions of broker ${other.nodeId}, which runs`);
    evaluation.moveToWal(other.walId, nodeId, walId);
    if (!other.walId.startsWith(RESTORE_WAL_ID)) continue;
    evaluation.add({
      type: "broker-ended",
      nodeId: other.nodeId,
      brokerEpoch: other.brokerEpoch,
      reason: "evacuated" satisfies LeaveReason,
    });
    forgetBroker(evaluation, other.nodeId);
  }
}

/** Raises the cluster's format to `level`. Returns false and changes nothing if a running broker cannot read that level. */
export function tryRaiseFormat(evaluation: DraftEditor, level: number): boolean {
  const { draft } = evaluation;
  if (draft.formatLevel >= level) return true;
  const canRead = (broker: BrokerState): boolean => {
    const state = draft.getMember(broker.nodeId);
    return !isRunning(broker) || (state?.brokerEpoch === broker.brokerEpoch && state.member.formatLevel >= level);
  };
  if (![...draft.brokers()].every(canRead)) return false;
  evaluation.add({ type: "cluster-format", level });
  return true;
}

/**
 * Raises a cluster of an old format to the one that this release serves (`broker/start/migration.ts`). A cluster below format 11 gets its
 * settled counts. Format 1 stores the details of each broker's process in a note, which becomes a record of its own type.
 */
export function migrate(evaluation: DraftEditor): void {
  const { draft } = evaluation;
  const [hadMembers, hadCounts] = [allows(draft, "members"), allows(draft, "pages")];
  evaluation.add({ type: "cluster-format", level: SERVED_FORMAT });
  if (!hadCounts) beginCounts(evaluation);
  for (const record of listProxyModeRecords(draft)) evaluation.add(record);
  for (const { nodeId, brokerEpoch } of [...draft.brokers()]) {
    const note = MEMBER_NOTES.get(draft, nodeId);
    if (note === undefined) continue;
    evaluation.add(MEMBER_NOTES.record(nodeId, undefined));
    if (note.brokerEpoch === brokerEpoch) evaluation.add({ type: "broker-member", ...note });
  }
  if (!hadMembers) endLeftoverBrokers(evaluation);
}

/**
 * Format 1 allowed one broker, and had no record that ends another. So a former node id can still look as if it were running, for example
 * after a restore. Nothing could take it over, and the cluster would stay unhealthy.
 */
function endLeftoverBrokers(evaluation: DraftEditor): void {
  const { draft } = evaluation;
  const brokers = [...draft.brokers()];
  const newestEpoch = Math.max(...brokers.map(({ brokerEpoch }) => brokerEpoch));
  for (const { nodeId, brokerEpoch } of brokers.filter(isRunning)) {
    if (brokerEpoch === newestEpoch || draft.countPartitionsOf(nodeId) > 0) continue;
    evaluation.add({ type: "broker-ended", nodeId, brokerEpoch, reason: "evacuated" satisfies LeaveReason });
    evaluation.add(endedEpochNote(brokerEpoch));
  }
}

export const REGISTRATION_CHANGED = "registration-changed";

export function changedTrouble(nodeId: number): Trouble {
  return new Trouble({
    code: REGISTRATION_CHANGED,
    message: `broker ${nodeId} has registered again since it was found dead; nothing was changed`,
    remedy: "if the broker does not run, repeat the command",
    retryable: true,
  });
}

export function unretiredTrouble(nodeId: number): Trouble {
  return new Trouble({
    code: "wal-unretired",
    message: `another process has just registered with node.id=${nodeId}, and its WAL has a remote replica`,
    remedy: "give each broker its own node.id, or none",
    retryable: true,
  });
}

/**
 * Handles the last request of a stopping broker. The stop is stored as a new registration of that broker with no listeners. The broker
 * keeps its partitions.
 */
export function signOff(evaluation: DraftEditor, { nodeId, brokerEpoch, isWalEmpty }: Extract<Request, { kind: "sign-off" }>): Verdict {
  const current = evaluation.draft.getBroker(nodeId);
  // A request to record a broker's stop must name that broker's current epoch. Otherwise a late request could mark a newer process with the
  // same node id as stopped.
  if (current?.brokerEpoch === brokerEpoch && !hasLeft(current)) {
    const { incarnation, walId, rack } = current;
    const state = evaluation.draft.getMember(nodeId);
    evaluation.add(endedEpochNote(brokerEpoch));
    evaluation.add({ type: "broker-registered", nodeId, incarnation, walId, rack, listeners: [] });
    if (isWalEmpty) evaluation.add(EMPTY_WAL_NOTES.record(nodeId, evaluation.draft.slot));
    if (isWalEmpty) retireWal(evaluation, walId);
    // A broker's stop is stored as a new registration, which gives the broker a new epoch. The broker's details, such as the location of
    // its WAL, are copied to that epoch, so that other brokers can still find the WAL.
    if (state?.brokerEpoch === brokerEpoch) evaluation.add({ ...state, type: "broker-member", brokerEpoch: evaluation.draft.slot });
  }
  return { kind: "signed-off" };
}
