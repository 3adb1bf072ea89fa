/**
 * Converts records for an Iceberg table. If the worker process exceeds its time or memory limit, the job searches for the record that
 * caused that. It then retries the conversion, up to the offsets that the failed attempt had reached.
 */
import { readTableMode } from "../../config/tables/topic-table.ts";
import { WorkerExhausted } from "../worker/worker-process.ts";
import { ConvertAttempt } from "./convert-attempt.ts";
import { findPoisonRecords, keepExhaustion } from "./find-poison-records.ts";
import type { JobContext } from "./job-context.ts";
import type { ConvertJob, JobResult } from "./table-job.ts";

const MAX_ATTEMPTS = 4;

export async function runConvertJob(job: ConvertJob, context: JobContext): Promise<JobResult> {
  const { clock, history, logger, metadata, meters, schemas } = context;
  const { topicId } = job.table;
  // If this broker does not see the table as enabled, its metadata is outdated. Catch up first, because the settings change that enabled
  // the table may also have chosen the records' schemas.
  if (readTableMode(metadata.image.getTopicById(topicId)?.configs ?? new Map()) === undefined) await metadata.readOn();
  const topic = metadata.image.getTopicById(topicId);
  if (topic === undefined) return { partitions: [], added: [], removed: [], gaps: [], errorRows: 0 };
  const findSchema = schemas.open(topic);
  let ends: Map<number, number> | undefined;
  for (let count = 1; ; count++) {
    const attempt = new ConvertAttempt(job, context, topic, findSchema, ends);
    const result = await attempt.run().catch(keepExhaustion);
    if (!(result instanceof WorkerExhausted)) return result;
    if (count === MAX_ATTEMPTS) throw result;
    meters.failures.add(1);
    logger.warn("table.worker-failed", result.message, { topic: topic.name, stack: result.bugStack });
    const { task, chunk } = attempt;
    const finding = chunk && (await findPoisonRecords({ topicName: topic.name, task, chunk, findSchema }, context));
    if (finding?.isAnyGuilty !== true) history.shrink(clock.monotonicMs());
    if (attempt.sentEnds.size > 0) ends = attempt.sentEnds;
    if (chunk === undefined || finding === undefined) continue;
    // If no single record made the worker process exceed its limits, the earlier batches of this job may have used up its memory. The retry
    // then ends before the batches at which the worker failed.
    const isLeftOut = !finding.isAnyGuilty && attempt.recordCount > 0;
    attempt.sentEnds.set(chunk.reader.partition, isLeftOut ? chunk.from : finding.safeEnd);
  }
}
