/**
 * Decides which Iceberg snapshots a commit expires, and how far it raises the floor, the sequence number below which unused files may be
 * deleted.
 *
 * The floor is the sequence number of the oldest snapshot of the main branch whose files are still needed. It changes only together with the
 * main snapshot. So every commit that succeeds has checked its files against the floor that is current, and a sweep may use any earlier one.
 *
 * A snapshot can expire while its files are still needed: by a query if the limit of 1,000 has cut the history short, or by a running job if
 * the history is very short. Some of those snapshots are then *kept* in a property. They hold the floor down, and the sweep spares their files
 * and those that Weir has removed since.
 */
import type { TableFolderId } from "../files/file-names.ts";
import { isOwnList } from "./manifests/manifest-names.ts";
import { findStat, removesFiles } from "./snapshot-summary.ts";
import type { Snapshot, TableMetadata } from "./table-metadata.ts";
import { type KeptSnapshot, MAX_KEPT, type Progress } from "./table-properties.ts";

export const MAX_SNAPSHOTS = 1_000;
/**
 * The maximum number of snapshots if the catalog expires them itself. S3 Tables keeps 120 hours, which are 7,200 commits at the default
 * interval.
 */
export const MAX_MAINTAINED_SNAPSHOTS = 10_000;
/** The maximum number of snapshots that one commit expires in such a catalog, where each expiry is a separate update. */
const MAX_MAINTAINED_EXPIRIES = 100;
/** The files of a replaced snapshot stay at least this long. A job that is older may be rejected. */
export const MIN_KEPT_MS = 5 * 60_000;
/** The number of parts into which the history is divided. One snapshot is kept for each part. */
const KEPT_PARTS = 8;
/** The summary key for the latest possible time of the commit. It is set if a suspect clock has given the snapshot another timestamp. */
export const LATEST_MS_KEY = "weir.latest-ms";

export interface History extends TableFolderId {
  readonly metadata: TableMetadata;
  readonly progress: Progress;
  /** From `listAncestors`. */
  readonly ancestors: readonly Snapshot[];
}

export interface Expiry extends Pick<Progress, "floor" | "kept"> {
  readonly expired: readonly bigint[];
  /** Whether the sweep will probably find a data file or a delete file to remove after this expiry. */
  readonly freesFiles: boolean;
}

/** Returns the main snapshot and its ancestors, oldest first, back to the first missing one. */
export function listAncestors(metadata: TableMetadata): Snapshot[] {
  const byId = new Map<bigint | undefined, Snapshot>(metadata.snapshots.map((snapshot) => [snapshot["snapshot-id"], snapshot]));
  const ancestors: Snapshot[] = [];
  for (let next = byId.get(metadata["current-snapshot-id"]); next !== undefined; next = byId.get(next["parent-snapshot-id"])) {
    ancestors.push(next);
    byId.delete(next["snapshot-id"]);
  }
  return ancestors.reverse();
}

const getCommitMs = (snapshot: Snapshot): number => findStat(snapshot, LATEST_MS_KEY) ?? snapshot["timestamp-ms"];

export const keepAll = ({ floor, kept }: Progress): Expiry => ({ expired: [], floor, kept, freesFiles: false });

/**
 * Plans the expiry for a catalog that deletes files itself, so the floor stays. Its history would otherwise outgrow what Weir reads in one
 * response.
 */
export function planMaintainedExpiry({ metadata, progress, ancestors }: History, historyMs: number, earliestMs: number): Expiry {
  const named = new Set(Object.values(metadata.refs).map((ref) => ref["snapshot-id"]));
  const expired: bigint[] = [];
  for (let oldest = 0; oldest < ancestors.length - 1 && expired.length < MAX_MAINTAINED_EXPIRIES; oldest++) {
    const isOld = earliestMs - getCommitMs(ancestors[oldest + 1]!) >= historyMs;
    if (!isOld && metadata.snapshots.length - expired.length < MAX_MAINTAINED_SNAPSHOTS) break;
    if (!named.has(ancestors[oldest]!["snapshot-id"])) expired.push(ancestors[oldest]!["snapshot-id"]);
  }
  return { ...keepAll(progress), expired };
}

/** Plans the expiry for a commit that adds a snapshot to `history`. The true time is between `earliestMs` and `latestMs`. */
export function planExpiry(history: History, historyMs: number, earliestMs: number, latestMs: number, minKeptMs = MIN_KEPT_MS): Expiry {
  const { metadata, progress, ancestors } = history;
  const named = new Set(Object.values(metadata.refs).map((ref) => ref["snapshot-id"]));
  const onMain = new Set(ancestors);
  // These snapshots were tagged when their neighbours expired, or another engine has expired a later one. Snapshots of other engines are
  // left to them.
  const isUnreferenced = (each: Snapshot) =>
    !onMain.has(each) && !named.has(each["snapshot-id"]) && isOwnList(history, each["manifest-list"]);
  const areUnreferencedOld = ancestors[0] !== undefined && earliestMs - getCommitMs(ancestors[0]) >= historyMs;
  const unreferenced = areUnreferencedOld || metadata.snapshots.length >= MAX_SNAPSHOTS ? metadata.snapshots.filter(isUnreferenced) : [];
  const expired = unreferenced.map((snapshot) => snapshot["snapshot-id"]);

  const keptMs = Math.max(historyMs, minKeptMs);
  const partMs = Math.ceil(keptMs / KEPT_PARTS);
  const isNeeded = (replacedMs: number) => earliestMs - replacedMs < keptMs;
  // A time from a clock that was ahead must not hold the floor for ever.
  const limit = (timeMs: number) => Math.min(timeMs, latestMs + partMs, Number.MAX_SAFE_INTEGER);
  const kept: KeptSnapshot[] = progress.kept.map((each) => ({ ...each, replacedMs: limit(each.replacedMs) }));
  while (kept.length > 0 && !isNeeded(kept[0]!.replacedMs)) kept.shift();

  let oldest = 0;
  for (; oldest < ancestors.length - 1; oldest++) {
    const { "snapshot-id": id, "sequence-number": sequenceNumber, "manifest-list": manifestList } = ancestors[oldest]!;
    const replacedMs = getCommitMs(ancestors[oldest + 1]!);
    if (earliestMs - replacedMs < historyMs && metadata.snapshots.length - expired.length < MAX_SNAPSHOTS) break;
    if (!named.has(id)) expired.push(id);
    const last = kept.at(-1);
    if (!isNeeded(replacedMs) || Math.min(replacedMs, latestMs) <= (last?.replacedMs ?? -1)) continue;
    const entry = kept.length < MAX_KEPT ? { sequenceNumber, manifestList } : kept.pop()!;
    kept.push({ ...entry, replacedMs: limit(replacedMs + partMs) });
  }

  const needed = Math.min(kept[0]?.sequenceNumber ?? Infinity, ancestors[oldest]?.["sequence-number"] ?? 0);
  // The files of a job that began before the first snapshot have the number 0.
  const hasFirstJobs = needed === 1 && (kept.length > 0 || isNeeded(getCommitMs(ancestors[oldest]!)));
  const floor = Math.max(progress.floor, hasFirstJobs ? 0 : needed);
  const isPassed = (sequenceNumber: number) => sequenceNumber > progress.floor && sequenceNumber <= floor;
  const hasLapsed = progress.kept.length > 0 && floor > progress.floor;
  const hasPassedRemoval = ancestors.some((each) => isPassed(each["sequence-number"]) && removesFiles(each));
  return { expired, floor, kept, freesFiles: hasPassedRemoval || hasLapsed || unreferenced.length > 0 };
}
