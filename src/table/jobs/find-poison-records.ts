/**
 * Finds the *poison records* that made an Iceberg worker process exceed its time or memory limit. New worker processes convert the same
 * batches again, and report each record before they decode it. Their rows are discarded.
 *
 * A record counts as poison if it exceeds the time limit, or if a process dies on it as its first record. So a record is never blamed for
 * memory that earlier records have used, and it is blamed only after two processes have failed.
 */
import { NOTHING, PROGRESS } from "../worker/answers.ts";
import type { BatchesOrder, ConvertTask, Step } from "../worker/messages.ts";
import { type Replies, WorkerExhausted, type WorkerProcess } from "../worker/worker-process.ts";
import type { JobContext } from "./job-context.ts";
import { expectThat } from "./job-files.ts";
import type { Chunk } from "./partition-reader.ts";
import type { FindSchema } from "./table-schemas.ts";

/** The maximum number of worker processes in one search. The findings are remembered, and the next search continues from there. */
const MAX_PROCESSES = 32;
const SEARCH_MS = 60_000;

export interface Search {
  readonly topicName: string;
  readonly task: ConvertTask;
  readonly chunk: Chunk;
  readonly findSchema: FindSchema;
}

export interface Finding {
  readonly isAnyGuilty: boolean;
  /** The offset up to which a fresh worker process can probably convert the searched batches without exceeding its limits. */
  readonly safeEnd: number;
}

/** What a worker process was doing when it ended. */
interface Trace {
  firstOffset?: number;
  step?: Step;
  /** The schema that the worker process was parsing, as the registry returned it. It is undefined if the process was decoding a record. */
  schema?: Uint8Array | undefined;
}

/**
 * Finds the records that make a worker process exceed its time or memory limit. To do so, it repeats the conversion of the batches on which
 * a worker failed. The records that it finds are remembered, and later become error rows. Rejects with a `Trouble` error.
 */
export async function findPoisonRecords(search: Search, context: JobContext): Promise<Finding> {
  const { clock, history, logger, schemas, signal, workers } = context;
  const { chunk, topicName: topic } = search;
  const { partition, endOffset } = chunk.reader;
  const endMs = clock.monotonicMs() + SEARCH_MS;
  let isAnyGuilty = false;
  /**
   * The first offset at which a worker process failed for an unproven reason, so that its record cannot be blamed. If there is no such
   * offset, it is the end of the searched batches.
   */
  let safeEnd = chunk.to;
  let from = chunk.from;
  for (let count = 0; ; count++) {
    const isOver = count === MAX_PROCESSES || clock.monotonicMs() >= endMs || (isAnyGuilty && context.isWorkerWanted());
    if (isOver) return { isAnyGuilty, safeEnd: Math.min(safeEnd, from + 1) };
    const trace: Trace = {};
    const exclusions = history.findExclusions(partition, from, chunk.to);
    const order = { partition, from, to: chunk.to, withinMs: endMs - clock.monotonicMs(), exclusions };
    const end = await workers.use(signal, true, (worker) => probe(worker, search, order, trace)).catch(keepExhaustion);
    if (end === undefined) break;
    const { step, schema } = trace;
    if (step?.at !== "record") break;
    from = step.offset;
    if (!end.isOwnFault && from !== trace.firstOffset) {
      safeEnd = Math.min(safeEnd, from);
      continue;
    }
    // Give up if this record was already excluded from decoding. The worker has then failed even to turn it into an error row.
    if (exclusions?.records.some(([offset]) => offset === from)) break;
    const problem = `${schema === undefined ? "Decoding the record" : "Preparing the record's schema"} ${end.excess}.`;
    const fields = { topic, partition, offset: from, stack: end.bugStack };
    logger.warn("table.record-too-costly", `A record becomes an error row in its Iceberg table. ${problem}`, fields);
    if (schema === undefined) history.addPoisonRecord(partition, { offset: from, label: step.label, problem }, endOffset);
    else schemas.condemn(schema, problem);
    isAnyGuilty = true;
    if (safeEnd === from) safeEnd = chunk.to;
  }
  return { isAnyGuilty, safeEnd };
}

export function keepExhaustion(error: unknown): WorkerExhausted {
  if (error instanceof WorkerExhausted) return error;
  throw error;
}

async function probe(worker: WorkerProcess, { task, chunk, findSchema }: Search, order: BatchesOrder, trace: Trace): Promise<undefined> {
  const replies: Replies = {
    findSchema: async (question) => {
      const found = await findSchema(question);
      trace.schema = question.isAlone && found.length > 0 ? found : undefined;
      return found;
    },
    onStep: (step) => {
      trace.step = step;
      trace.schema = undefined;
      if (step.at !== "record") return;
      expectThat(step.offset >= order.from && step.offset < chunk.to, "a step outside its batches");
      trace.firstOffset ??= step.offset;
    },
  };
  await worker.order("convert", { ...task, files: [], isProbe: true } satisfies ConvertTask, NOTHING);
  await worker.order("batches", order, PROGRESS, replies, chunk.bytes);
}
