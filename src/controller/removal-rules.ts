/**
 * Removes fully uploaded (retired) WALs from the metadata, after two cleanup passes have deleted their objects from the bucket. A WAL's
 * stopped broker is removed with it. Neither is removed while a partition is assigned to it, or while the broker still stores another
 * broker's WAL replica.
 */
import { markRemovals } from "../metadata/balance/marks.ts";
import { hasLeft, isRunning } from "../metadata/broker-status.ts";
import type { BrokerState } from "../metadata/entities.ts";
import type { ClusterImage } from "../metadata/image.ts";
import type { ImageDraft } from "../metadata/image-draft.ts";
import { EMPTY_WAL_NOTES, REGION_NOTES } from "../metadata/maps/broker-notes.ts";
import { FORMER_WAL_PLACES } from "../metadata/maps/wal-places.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import { listHeldBy } from "../metadata/takeovers/remote-wals.ts";
import { ALL_SIDES, getDeadSideLimit, readSweepNote, SWEEP_NOTES, type SweepNote } from "../metadata/takeovers/sweep-notes.ts";
import type { RemoteWal } from "../metadata/takeovers/takeover-state.ts";
import { type ChangeOutcome, type LeaveReason, refused } from "./changes.ts";

export interface RecordEditor {
  readonly draft: ImageDraft;
  /** Adds a record to the metadata log entry that is being built, and applies it to the working copy of the cluster's metadata. */
  add(record: MetadataRecord): void;
}

type Dependents = Pick<ClusterImage, "getWal" | "getBroker" | "hasPartitionsOf" | "wals">;

/**
 * Handles a broker's report that it has deleted a WAL's obsolete objects from the bucket, by noting that in the metadata log. Two brokers
 * may do the same deletion, so a report that adds nothing new is ignored.
 */
export function noteSweep(editor: RecordEditor, walId: string, note: SweepNote): ChangeOutcome {
  const remoteWal = editor.draft.takeovers.remoteWals.get(walId);
  if (remoteWal === undefined || note.belowSide > getDeadSideLimit(remoteWal)) return { kind: "done" };
  const before = readSweepNote(editor.draft, walId);
  const isSecond = note.belowSide === before.belowSide && before.firstAtMs !== undefined;
  if (note.firstAtMs === undefined ? isSecond : note.belowSide > before.belowSide) editor.add(SWEEP_NOTES.record(walId, note));
  return { kind: "done" };
}

/**
 * Once all records of a WAL are uploaded, the WAL's own objects in the bucket are deleted in two rounds. The second round catches objects
 * from PUTs that finished after the first. Returns whether the metadata log says that both rounds are done.
 */
export function isSweptTwice({ belowSide, firstAtMs }: SweepNote): boolean {
  return belowSide === ALL_SIDES && firstAtMs === undefined;
}

/**
 * Returns whether a fully uploaded WAL must stay in the metadata. It must stay while partitions are assigned to it. Removing a WAL also
 * removes its broker. So the WAL must also stay while that broker is running, has partitions, or stores a replica of another broker's WAL.
 */
export function isStillNeeded(image: Dependents, remoteWals: Iterable<RemoteWal>, walId: string): boolean {
  if (image.hasPartitionsOf(walId)) return true;
  const broker = findRegistration(image, walId);
  if (broker === undefined) return false;
  const { nodeId } = broker;
  const hasPartitions = [...image.wals()].some((wal) => wal.nodeId === nodeId && image.hasPartitionsOf(wal.walId));
  return isRunning(broker) || hasPartitions || listHeldBy(remoteWals, nodeId).length > 0;
}

export function removeWal(editor: RecordEditor, walId: string): ChangeOutcome {
  const { draft } = editor;
  if (!isSweptTwice(readSweepNote(draft, walId))) return refused("wal-not-swept", `WAL ${walId} has not been swept twice`);
  if (isStillNeeded(draft, draft.takeovers.remoteWals.values(), walId))
    return refused("wal-still-needed", `partitions or WAL replicas depend on WAL ${walId} or its broker`);
  const broker = findRegistration(draft, walId);
  if (broker !== undefined) {
    const { nodeId, brokerEpoch } = broker;
    if (!hasLeft(broker)) editor.add({ type: "broker-ended", nodeId, brokerEpoch, reason: "drained" satisfies LeaveReason });
    forgetBroker(editor, nodeId);
  }
  editor.add(SWEEP_NOTES.record(walId, undefined));
  forgetWal(editor, walId);
  return { kind: "done" };
}

/** Removes a broker from the metadata. It must have left the cluster, and must lead no partitions. */
export function forgetBroker(editor: RecordEditor, nodeId: number): void {
  editor.add({ type: "broker-removed", nodeId });
  for (const record of markRemovals(editor.draft, nodeId)) editor.add(record);
  EMPTY_WAL_NOTES.remove(editor, nodeId);
  REGION_NOTES.remove(editor, nodeId);
}

/** Removes a WAL from the metadata. No partition and no registered broker may refer to it. */
export function forgetWal(editor: RecordEditor, walId: string): void {
  FORMER_WAL_PLACES.remove(editor, walId);
  editor.add({ type: "wal-removed", walId });
}

function findRegistration(image: Dependents, walId: string): BrokerState | undefined {
  const wal = image.getWal(walId);
  const broker = wal && image.getBroker(wal.nodeId);
  return broker?.walId === walId ? broker : undefined;
}
