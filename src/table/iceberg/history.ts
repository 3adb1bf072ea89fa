/**
 * Decides which Iceberg snapshots a commit expires, and how far it raises the table's *floor*. Each file has a sequence number in its name,
 * and only unused files below the floor may be deleted.
 *
 * The floor is the sequence number of the oldest snapshot of the main branch whose files are still needed. It changes only together with
 * the main snapshot. So every commit that succeeds has checked its files against the current floor, and the deletion of unused files may
 * use any earlier floor.
 *
 * A snapshot can expire while its files are still needed. A query may need them if the limit of 1,000 snapshots has cut the history short.
 * A running job may need them if the configured history is very short. Some of those snapshots are then *kept*, which means listed in a
 * table property. The floor does not rise above them. Their files are not deleted, and neither are the files that Weir has removed from the
 * table since.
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
/**
 * The maximum number of snapshots that one commit expires in a catalog that maintains its tables itself. Each expiry is a separate update.
 */
const MAX_MAINTAINED_EXPIRIES = 100;
/** The minimum time for which the files of a replaced snapshot are kept. The result of a job that has run for longer may be rejected. */
export const MIN_KEPT_MS = 5 * 60_000;
/**
 * The number of time spans into which a table's history is divided. In each span, the files of one expired snapshot are protected from
 * deletion.
 */
const KEPT_PARTS = 8;
/** The summary key for the latest possible time of the commit. It is set if a suspect clock has given the snapshot another timestamp. */
export const LATEST_MS_KEY = "weir.latest-ms";

export interface History extends TableFolderId {
  readonly metadata: TableMetadata;
  readonly progress: Progress;
  /** The main snapshot and its ancestors, oldest first, from `listAncestors`. */
  readonly ancestors: readonly Snapshot[];
}

export interface Expiry extends Pick<Progress, "floor" | "kept"> {
  readonly expired: readonly bigint[];
  /** Whether this expiry probably leaves a data file or a delete file unused, so that the file can be deleted. */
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
 * Plans the snapshot expiry for a catalog that deletes unused files itself. The floor for Weir's own deletion of files stays unchanged.
 * Without this expiry, the table's metadata would outgrow what Weir reads in one response.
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
  // Finds Weir's own snapshots that are neither ancestors of the main snapshot nor named by a tag or branch. Such a snapshot had a tag when
  // the snapshots around it expired, or another engine has expired a later one. Snapshots of other engines are left to those engines.
  const isUnreferenced = (each: Snapshot) =>
    !onMain.has(each) && !named.has(each["snapshot-id"]) && isOwnList(history, each["manifest-list"]);
  const areUnreferencedOld = ancestors[0] !== undefined && earliestMs - getCommitMs(ancestors[0]) >= historyMs;
  const unreferenced = areUnreferencedOld || metadata.snapshots.length >= MAX_SNAPSHOTS ? metadata.snapshots.filter(isUnreferenced) : [];
  const expired = unreferenced.map((snapshot) => snapshot["snapshot-id"]);

  const keptMs = Math.max(historyMs, minKeptMs);
  const partMs = Math.ceil(keptMs / KEPT_PARTS);
  const isNeeded = (replacedMs: number) => earliestMs - replacedMs < keptMs;
  // Times in the future are capped. A time from a clock that was ahead must not prevent the deletion of old files for ever.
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
  // The files of a job that began before the table's first snapshot have the sequence number 0. The floor stays at 0 while such a job may
  // still run.
  const hasFirstJobs = needed === 1 && (kept.length > 0 || isNeeded(getCommitMs(ancestors[oldest]!)));
  const floor = Math.max(progress.floor, hasFirstJobs ? 0 : needed);
  const isPassed = (sequenceNumber: number) => sequenceNumber > progress.floor && sequenceNumber <= floor;
  const hasLapsed = progress.kept.length > 0 && floor > progress.floor;
  const hasPassedRemoval = ancestors.some((each) => isPassed(each["sequence-number"]) && removesFiles(each));
  return { expired, floor, kept, freesFiles: hasPassedRemoval || hasLapsed || unreferenced.length > 0 };
}
