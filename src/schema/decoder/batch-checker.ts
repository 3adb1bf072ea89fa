/**
 * The broker's interface to the checker, a sandboxed child process. The child validates a whole record batch against its schemas, and sends
 * one response.
 *
 * The broker does not parse the batch, so it does not know the batch's schema ids. The child caches schemas by scope and id. If it lacks
 * one, it responds with all ids of the batch, and the broker sends the batch again with their schemas.
 * `registry/validation/check-runner.ts` runs in the child.
 */
import { tryParseJson } from "../../base/text/json.ts";
import { BrokenProtocol } from "../../machine/child-frames.ts";
import type { Converted } from "../schema-decoder.ts";
import type { SchemaId } from "../wire-format.ts";
import { type DecoderParts, Dispatcher } from "./dispatcher.ts";
import { type CheckTask, MAX_LIST_BYTES } from "./frames.ts";
import { Job } from "./job.ts";
import { JobQueue } from "./job-queue.ts";
import { RecentRefusals } from "./recent-refusals.ts";

export type StartChecker = DecoderParts["start"];

/** Stands in for the schema id of a record value that has none. Such a value is checked against the latest schema of its subject. */
export const LATEST = "latest";

/**
 * An invalid record of a batch: its index, and the error message. If `mismatched` is set, the record's value does not match the schema with
 * that id, and `message` may quote the value.
 */
export type Fault = readonly [index: number, message: string, mismatched?: SchemaId];

export interface BatchResult {
  /**
   * If the child lacks a schema, this lists each schema id in the batch, with the index of the first record that has it. `faults` is empty
   * then.
   */
  readonly needs: readonly (readonly [id: SchemaId, index: number])[];
  readonly faults: readonly Fault[];
  /** Whether one of the invalid records has a value without a schema id, which was checked against the subject's latest schema. */
  readonly blamesLatest: boolean;
  readonly usedMs: number;
}

export interface PendingCheck {
  /**
   * The outcome of validating the batch. It has a `problem` if the validation exceeded the time or memory limit. The promise rejects with a
   * Trouble if the checker process is overloaded or unavailable.
   */
  readonly result: Promise<Converted<BatchResult>>;
  /** Call this when the result is no longer needed. Afterwards the caller may reuse the memory of the batch. */
  abandon(): void;
}

export class BatchChecker {
  readonly #queue = new JobQueue();
  readonly #dispatcher: Dispatcher;
  readonly #refusals: RecentRefusals;

  constructor(parts: DecoderParts) {
    this.#dispatcher = new Dispatcher(parts, this.#queue);
    this.#refusals = new RecentRefusals(parts.clock);
  }

  get waitingBytes(): number {
    return this.#queue.bytes;
  }

  /**
   * Queues a produced batch for validation in the checker process. `schemas` has the schema registry's response for each id in `task.ids`.
   */
  check(task: CheckTask, schemas: readonly Buffer[], batch: Uint8Array): PendingCheck {
    const { promise: result, resolve, reject } = Promise.withResolvers<Converted<BatchResult>>();
    const records = [batch];
    const job = new Job({ task, schemas, records, readValue, resolve: ([only]) => resolve(only!), reject }, this.#refusals);
    this.#dispatcher.submit(job);
    const abandon = (): void => {
      // If the check has already begun, it continues with a copy of the batch. Should it exceed the time or memory limit, that result is
      // remembered, and the producer's retry is rejected at once.
      if (this.#queue.takeAll((each) => each === job).length === 0) records[0] = new Uint8Array(batch);
    };
    return { result, abandon };
  }
}

const isTuples = (list: unknown, fits: (tuple: readonly unknown[]) => boolean): boolean =>
  Array.isArray(list) && list.every((tuple) => Array.isArray(tuple) && fits(tuple));
const isIndex = (value: unknown): boolean => typeof value === "number" && value >= 0 && (value | 0) === value;
/** Validates an id from the child, because it becomes part of a registry URL. */
const isId = (value: unknown): boolean =>
  Number.isInteger(value) || value === LATEST || (typeof value === "string" && /^[\da-f-]{36}$/.test(value));

/** Parses and validates the result of a check, because the child process is not trusted. Throws BrokenProtocol. */
function readValue(body: Buffer): BatchResult {
  const result = (body.length <= MAX_LIST_BYTES ? tryParseJson(body.toString()) : undefined) as Partial<BatchResult> | null | undefined;
  const isResult =
    isTuples(result?.needs, ([id, index]) => isId(id) && isIndex(index)) &&
    isTuples(result?.faults, ([index, message, id]) => isIndex(index) && typeof message === "string" && (id === undefined || isId(id))) &&
    Number.isFinite(result?.usedMs) &&
    result!.usedMs! >= 0;
  if (!isResult) throw new BrokenProtocol("something other than the result of a check");
  return result as BatchResult;
}
