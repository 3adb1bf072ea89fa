/** Merges Parquet files of an Iceberg table on this broker. */
import { assert } from "../../base/assert.ts";
import { parseFileName } from "../files/file-names.ts";
import { OUTCOME } from "../worker/answers.ts";
import type { MergeTask } from "../worker/messages.ts";
import type { JobContext } from "./job-context.ts";
import { expectThat, JobFiles } from "./job-files.ts";
import type { JobFile, JobResult, MergeJob } from "./table-job.ts";

const NO_CHANGE: JobResult = { partitions: [], added: [], removed: [], gaps: [], errorRows: 0 };

export async function runMergeJob(job: MergeJob, context: JobContext): Promise<JobResult> {
  const { table, partition } = job;
  const files = [...new Map([...job.merged, ...job.files].map((file) => [file.path, file])).values()];
  const merged = job.merged.map((_, index) => index);
  const schemaIds = new Set(job.merged.map(({ path }) => parseFileName(table.location, path)?.schemaId));
  assert(schemaIds.size <= 1 && !schemaIds.has(undefined), "merged files are Weir's own, and have one schema");
  if (merged.length === 0 && files.every(({ content }) => content === "rows")) return { ...NO_CHANGE, deadRows: {} };
  const [schemaId = table.schema["schema-id"]] = schemaIds;
  const jobFiles = new JobFiles(context, table, files, table.mode === "append" ? undefined : partition, schemaId);
  return context.workers.use(context.signal, false, async (worker) => {
    const inputBytes = job.merged.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    context.workers.noteInput(worker, inputBytes);
    const outcome = await worker.order("merge", { files, merged } satisfies MergeTask, OUTCOME, { readRanges: jobFiles.readRanges });
    const { deadCounts, rows } = outcome;
    if (merged.length === 0) return { ...NO_CHANGE, deadRows: listDeadRows(files, deadCounts) };
    const liveCount = merged.reduce((sum, index) => sum + files[index]!.rowCount - (deadCounts[index] ?? 0), 0);
    expectThat((rows?.rowCount ?? 0) === liveCount && deadCounts.at(-1) === 0, "a merged file with the wrong number of rows");
    return { ...NO_CHANGE, ...(await jobFiles.settle(worker, outcome, merged)) };
  });
}

function listDeadRows(files: readonly JobFile[], deadCounts: readonly number[]): Record<string, number> {
  const entries = files.flatMap(({ path, content, rowCount }, index) => {
    const count = deadCounts[index] ?? 0;
    expectThat(count <= (content === "rows" ? rowCount : 0), "impossible dead rows");
    return count === 0 ? [] : [[path, count] as const];
  });
  return Object.fromEntries(entries);
}
