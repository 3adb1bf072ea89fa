/**
 * Decides which Iceberg snapshots a commit expires, and how far it raises the table's *floor*. Each file that Weir writes has a sequence
 * number in its name. An unused file may be deleted only if that number is below the floor.
 *
 * The floor is the sequence number of the oldest snapshot of the main branch whose files are still needed. It changes only in a commit that
 * also adds a snapshot. So every commit that succeeds has checked its new files against the current floor, and the deletion of unused files
 * may safely use an outdated floor.
 *
 * A snapshot can expire while its files are still needed. A query may need them if the limit of 1,000 snapshots has cut the history short.
 * A running job may need them if the configured history is very short. Some of those snapshots are then listed in the table property
 * `weir.kept`, and the floor does not rise above them. Their files are not deleted, and neither are the files that Weir has removed from
 * the table since.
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
/**
 * The minimum time for which the files of a replaced snapshot are kept. If a table job runs for longer than this, its result may be
 * rejected.
 */
export const MIN_KEPT_MS = 5 * 60_000;
/**
 * A snapshot can expire while queries or jobs still need its files. The time for which they are needed is divided into this many spans. One
 * expired snapshot from each span is listed in the table property `weir.kept`, which protects its files from deletion.
 */
const KEPT_PARTS = 8;
/**
 * A key in the summary of an Iceberg snapshot. Its value is an upper bound for the wall time of the commit. It is set only if the
 * snapshot's own timestamp is more than a second from that bound, as when a clock may be wrong.
 */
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
 * Chooses the snapshots to expire in a catalog that deletes unused files itself, such as S3 Tables. Weir deletes no files there, so only
 * the list of snapshots changes. Without this expiry, the table's metadata would outgrow the size that Weir reads in one response.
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

/**
 * Chooses the snapshots that the next Iceberg commit expires, and the sequence number below which unused files may then be deleted.
 * `earliestMs` and `latestMs` are the bounds of the current wall time.
 */
export function planExpiry(history: History, historyMs: number, earliestMs: number, latestMs: number, minKeptMs = MIN_KEPT_MS): Expiry {
  const { metadata, progress, ancestors } = history;
  const named = new Set(Object.values(metadata.refs).map((ref) => ref["snapshot-id"]));
  const onMain = new Set(ancestors);
  // Matches Weir's own snapshots that are neither ancestors of the main snapshot nor named by a tag or branch. A snapshot can end up like
  // that in two ways: it had a tag while the snapshots around it expired, or another engine has expired a later snapshot. Snapshots of
  // other engines are left to those engines.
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
  // A job that began before the table's first snapshot names its files with the sequence number 0. Unused files with a number below `floor`
  // may be deleted. So `floor` stays at 0 while such a job may still be running, which protects its uncommitted files.
  const hasFirstJobs = needed === 1 && (kept.length > 0 || isNeeded(getCommitMs(ancestors[oldest]!)));
  const floor = Math.max(progress.floor, hasFirstJobs ? 0 : needed);
  const isPassed = (sequenceNumber: number) => sequenceNumber > progress.floor && sequenceNumber <= floor;
  const hasLapsed = progress.kept.length > 0 && floor > progress.floor;
  const hasPassedRemoval = ancestors.some((each) => isPassed(each["sequence-number"]) && removesFiles(each));
  return { expired, floor, kept, freesFiles: hasPassedRemoval || hasLapsed || unreferenced.length > 0 };
}
