/**
 * Validates the result of a job that converts records or merges files for an Iceberg table. A result that adds files must also advance an
 * offset or replace a file. That rule lets `draft.ts` recognize a result that is already committed, and reject it the second time.
 */
import { parseFileName } from "../files/file-names.ts";
import type { ConvertJob, JobResult, MergeJob, TableJob } from "../jobs/table-job.ts";
import { getFilePartition } from "./draft.ts";

/** Returns what is wrong with a job's result, such as "has written a file with a wrong name", or undefined if the result is valid. */
export function findResultError(job: TableJob, result: JobResult): string | undefined {
  const { location, sequenceNumber } = job.table;
  for (const { path, partition } of result.added) {
    if (parseFileName(location, path)?.sequenceNumber !== sequenceNumber) return "has written a file with a wrong name";
    if (partition !== getFilePartition(job)) return "has written a file of another partition";
  }
  return job.kind === "convert" ? findConversionError(job, result) : findMergeError(job, result);
}

export function hasAdvanced({ partitions }: JobResult): boolean {
  return partitions.some(({ from, to }) => to !== from);
}

function findConversionError(job: ConvertJob, result: JobResult): string | undefined {
  const starts = new Map(job.partitions.map(({ partition, from }) => [partition, from]));
  for (const { partition, from, to } of result.partitions) {
    const isAsked = starts.get(partition) === from && starts.delete(partition);
    if (!isAsked || !Number.isSafeInteger(to) || to < (from ?? 0)) return `has returned wrong offsets of partition ${partition}`;
  }
  if (job.table.mode === "append" && result.removed.length > 0) return "has removed files of an append table";
  return hasAdvanced(result) || result.added.length + result.removed.length === 0 ? undefined : "has changed files without a record";
}

function findMergeError({ merged }: MergeJob, { partitions, added, removed }: JobResult): string | undefined {
  if (partitions.length > 0) return "has changed offsets in a merge";
  const isReplacement = merged.every(({ path }) => removed.includes(path)) && (added.length === 0 || removed.length > 0);
  return isReplacement ? undefined : "has not replaced the files of a merge";
}
