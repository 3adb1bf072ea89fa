/**
 * Chooses the next Parquet files to merge in one partition of an Iceberg table.
 *
 * Small files fall into four size tiers, a factor of ten apart. Ten files of one tier are merged into one file. So a row is rewritten about
 * once for each tier, and at most 36 files wait for a merge. Only files with the same schema are merged.
 *
 * If the table has a retention, time is divided into windows of a quarter of the retention. Files are merged only if their newest rows lie
 * in the same window. So with a retention of 4 days, merges prolong the life of a row by at most 1 day.
 */
import { FULL_FILE_BYTES, TARGET_FILE_BYTES } from "../files/data-file.ts";
import { parseFileName } from "../files/file-names.ts";
import type { OpenFile } from "../iceberg/tables.ts";

const FILES_PER_MERGE = 10;
const TIER_LIMITS = [1_000, 100, 10].map((divisor) => FULL_FILE_BYTES / divisor);
const MAX_MERGED_FILES = 100;
const WINDOWS_PER_RETENTION = 4;
/** Small files are normally merged once ten of them have a similar size. Fewer are merged if no new file has arrived for this long. */
const QUIET_MS = 3_600_000;
const DEAD_SHARE = 0.3;
const DEAD_AGE_MS = 7 * 86_400_000;

export interface MergeRules {
  readonly location: string;
  /** The id of the table's current schema. */
  readonly schemaId: number;
  /** The table's retention, or -1 if it has none. */
  readonly retentionMs: number;
  /** The current wall time. A wrong clock here, or in the time at which a file was added, only makes a merge happen earlier or later. */
  readonly nowMs: number;
}

/** The number of deleted rows in each file, by URI. */
export type DeadCounts = Readonly<Record<string, number>>;

/**
 * Returns the files to merge next. Returns an empty array if a job must first count the deleted rows, and undefined if there is nothing to
 * do. `files` must be sorted oldest first. `deadRows` has the number of deleted rows in each file, or is undefined if they have not been
 * counted.
 */
export function planMerge(
  files: readonly OpenFile[],
  deadRows: DeadCounts | undefined,
  rules: MergeRules,
): readonly OpenFile[] | undefined {
  const groups = groupFiles(files, rules);
  const deletedRows = files.reduce((sum, { content, rowCount }) => sum + (content === "deletes" ? rowCount : 0), 0);
  const isWasteful = (file: OpenFile, dead: number): boolean =>
    dead > 0 && (dead >= DEAD_SHARE * file.rowCount || rules.nowMs - file.addedAtMs >= DEAD_AGE_MS);
  const getLiveBytes = ({ path, sizeBytes, rowCount }: OpenFile) => sizeBytes * (1 - (deadRows?.[path] ?? 0) / Math.max(1, rowCount));
  for (const group of groups) {
    const wasteful = group.files.filter((file) => isWasteful(file, deadRows?.[file.path] ?? 0));
    if (wasteful.length > 0) return takeUpToTarget(wasteful, getLiveBytes);
  }
  for (const group of groups) {
    const small = group.files.filter(({ sizeBytes }) => sizeBytes < FULL_FILE_BYTES);
    const merged = group.isOldSchema ? small : (findFullTier(small) ?? findLeftovers(small, rules));
    if (merged.length > 1) return takeUpToTarget(merged, ({ sizeBytes }) => sizeBytes);
  }
  const mayBeWasteful = groups.some((group) => group.files.some((file) => isWasteful(file, deletedRows)));
  return deadRows === undefined && mayBeWasteful ? [] : undefined;
}

/** Groups the data files that may be merged with each other. Files of other programs are in no group. */
function groupFiles(files: readonly OpenFile[], rules: MergeRules) {
  const groups = new Map<string, { readonly isOldSchema: boolean; readonly files: OpenFile[] }>();
  for (const file of files) {
    const schemaId = parseFileName(rules.location, file.path)?.schemaId;
    if (schemaId === undefined) continue;
    const key = `${schemaId} ${findWindow(file, rules)}`;
    groups.getOrInsertComputed(key, () => ({ isOldSchema: schemaId !== rules.schemaId, files: [] })).files.push(file);
  }
  return [...groups.values()];
}

/**
 * Returns the time window of the file's newest row. Only files of one window are merged. All timestamps far in the future share one window,
 * because scattered timestamps would otherwise give each file its own.
 */
function findWindow({ newestRowMs }: OpenFile, { retentionMs, nowMs }: MergeRules): number | undefined {
  if (retentionMs === -1 || newestRowMs === undefined) return undefined;
  return newestRowMs > nowMs + retentionMs ? Number.POSITIVE_INFINITY : Math.floor((newestRowMs * WINDOWS_PER_RETENTION) / retentionMs);
}

/**
 * Small files are grouped into tiers by size. Finds a tier with at least ten files, and returns all its files. There can be many more than
 * ten, for example with many partitions or after an outage. Merging them all at once takes fewer jobs.
 */
function findFullTier(small: readonly OpenFile[]): readonly OpenFile[] | undefined {
  const tiers = Map.groupBy(small, ({ sizeBytes }) => TIER_LIMITS.findIndex((limit) => sizeBytes < limit));
  return tiers.values().find(({ length }) => length >= FILES_PER_MERGE);
}

/**
 * Returns the small files to merge once no new file has arrived for a while. The largest file is left out if the merge would make it grow
 * by less than half. Otherwise a table with little traffic would rewrite its largest file for each new file.
 */
function findLeftovers(small: readonly OpenFile[], { nowMs, retentionMs }: MergeRules): readonly OpenFile[] {
  const quietMs = retentionMs === -1 ? QUIET_MS : Math.min(QUIET_MS, retentionMs / WINDOWS_PER_RETENTION);
  if (small.some(({ addedAtMs }) => nowMs - addedAtMs < quietMs)) return [];
  let restBytes = small.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  for (const { sizeBytes: largest } of small.toSorted((left, right) => right.sizeBytes - left.sizeBytes)) {
    restBytes -= largest;
    if (largest <= 2 * restBytes) return small.filter(({ sizeBytes }) => sizeBytes <= largest);
  }
  return [];
}

/** Returns as many of the first files as fit into one merged file of the target size. It always includes the first file. */
function takeUpToTarget(files: readonly OpenFile[], getBytes: (file: OpenFile) => number): readonly OpenFile[] {
  let totalBytes = 0;
  const count = files.findIndex((file, index) => {
    totalBytes += getBytes(file);
    return index === MAX_MERGED_FILES || (index > 0 && totalBytes > TARGET_FILE_BYTES);
  });
  return count === -1 ? files : files.slice(0, count);
}
