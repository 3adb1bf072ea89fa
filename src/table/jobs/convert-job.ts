/**
 * Converts records for an Iceberg table. If the worker exceeds a limit, it finds the cause, and retries up to the offsets that it had
 * reached.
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
  // The settings that have enabled the table may also choose its schemas.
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
    // Without a poison record, the earlier chunks may have used up the memory.
    const isLeftOut = !finding.isAnyGuilty && attempt.recordCount > 0;
    attempt.sentEnds.set(chunk.reader.partition, isLeftOut ? chunk.from : finding.safeEnd);
  }
}
