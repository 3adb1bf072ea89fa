/**
 * One call to the schema decoder process, from its first request to its result. A job runs in steps. It first parses each schema, one per
 * step. It then runs its task in one step, or in one step per record if it has records. The decoder's limits apply to each step separately.
 * A job with records can take several requests.
 */
import { nonRetryable, type Trouble } from "../../base/trouble.ts";
import { MAX_DECODED_BYTES } from "../limits.ts";
import type { Converted } from "../schema-decoder.ts";
import { encodeRequest, hasRecords, type Task } from "./frames.ts";
import type { RecentRefusals } from "./recent-refusals.ts";

const MAX_REQUEST_RECORDS = 500;
const MAX_REQUEST_RECORD_BYTES = 256 * 1024;

export type RecordInput = Uint8Array | string;

export interface JobOrder<Value> {
  readonly task: Task;
  /** The schemas, as encoded by `encodeSource`. */
  readonly schemas: readonly Buffer[];
  readonly records: readonly RecordInput[];
  /** Parses one result from the decoder process. Throws BrokenProtocol if the result is malformed. */
  readValue(body: Buffer): Value;
  /** Receives one result for each record. A task without records has one result, which always has a `value` and no `problem`. */
  resolve(results: Converted<Value>[]): void;
  reject(trouble: Trouble): void;
}

const hash = (input: RecordInput): string => Bun.SHA256.hash(input, "base64");

export class Job<Value = unknown> {
  readonly task: Task;
  readonly inputBytes: number;
  isSettled = false;
  /** The monotonic time at which the job was queued, or at which its current step in the decoder process began. Timeouts count from it. */
  sinceMs = 0;
  usedMs = 0;
  outputBytes = 0;
  costlyRecords = 0;
  readonly #order: JobOrder<Value>;
  readonly #refusals: RecentRefusals;
  readonly #results: Converted<Value>[] = [];
  #schemaKeys: readonly string[] | undefined;
  #parsedCount = 0;
  /**
   * The job's current request to the decoder process covers the results from index `#requestStart` up to, but not including, `#requestEnd`.
   */
  #requestStart = 0;
  #requestEnd = 0;

  constructor(order: JobOrder<Value>, refusals: RecentRefusals) {
    this.#order = order;
    this.#refusals = refusals;
    this.task = order.task;
    this.inputBytes = [...order.schemas, ...order.records].reduce((sum, input) => sum + input.length, 0);
  }

  get recordCount(): number {
    return this.#order.records.length;
  }

  get isParsing(): boolean {
    return this.#parsedCount < this.#order.schemas.length;
  }

  get isAtRecord(): boolean {
    return !this.isParsing && hasRecords(this.task);
  }

  /** Whether the job's current request to the decoder process has produced at least one result. */
  get hasAdvanced(): boolean {
    return this.#results.length > this.#requestStart;
  }

  get isRequestAnswered(): boolean {
    return this.isSettled || (!this.isParsing && this.#results.length === this.#requestEnd);
  }

  /**
   * Fails the job, or its next records, if identical input has recently exceeded the decoder's time or memory limit. That input is then not
   * sent to the decoder process again.
   */
  applyRefusals(): void {
    for (const step of [...this.#order.schemas.keys(), "task" as const]) {
      if (step === "task" && hasRecords(this.task)) break;
      const message = this.#refusals.tryGet(() => (step === "task" ? this.#getTaskKey() : this.#getSchemaKeys()[step]!));
      if (message !== undefined) this.fail(nonRetryable("schema-too-costly", message));
    }
    while (!this.isSettled) {
      const problem = this.#tryGetKnownProblem(this.#results.length);
      if (problem === undefined) break;
      this.#addResult({ problem });
    }
  }

  /** Encodes the job's next request for the child process. Call `applyRefusals` first. */
  beginRequest(): Uint8Array[] {
    const records: Uint8Array[] = [];
    this.#parsedCount = 0;
    this.#requestStart = this.#results.length;
    for (let bytes = 0; bytes < MAX_REQUEST_RECORD_BYTES && records.length < MAX_REQUEST_RECORDS;) {
      const index = this.#requestStart + records.length;
      const record = this.#order.records[index];
      if (record === undefined || (records.length > 0 && this.#tryGetKnownProblem(index) !== undefined)) break;
      records.push(typeof record === "string" ? Buffer.from(record) : record);
      bytes += record.length;
    }
    this.#requestEnd = hasRecords(this.task) ? this.#requestStart + records.length : 1;
    return encodeRequest(this.task, this.#order.schemas, records);
  }

  takeParsed(): void {
    this.#parsedCount += 1;
    if (this.isAtRecord && this.#order.records.length === 0) this.skipRest("");
  }

  /** Adds a result that the decoder process has sent. Throws BrokenProtocol if the result is malformed. */
  takeValue(body: Buffer): void {
    this.outputBytes += body.length;
    this.#addResult({ value: this.#order.readValue(body) });
  }

  /** Fails the current step. If the step is a record, only that record gets the error. Otherwise the whole job fails. */
  refuseStep(code: "schema-invalid" | "schema-too-costly", message: string): void {
    if (this.isAtRecord) this.#addResult({ problem: message });
    else this.fail(nonRetryable(code, message));
  }

  /**
   * Fails the current step because it has exceeded a limit, and remembers that for retries. `excess` is the end of the message, such as
   * "needs more than 2000 ms".
   */
  refuseCostlyStep(excess: string): void {
    const message = `${this.#describeStep()} ${excess}.`;
    if (this.isAtRecord) {
      this.costlyRecords += 1;
      this.#refusals.add(this.#getRecordKey(this.#results.length), message);
      this.#refusals.add(this.#getTaskKey(), message);
    } else {
      // Remember a schema as too expensive only if it was the first one that the job parsed. If the job compares two schemas, the first may
      // have used up the memory that the second needed. So if the second one fails, only this comparison is remembered as too expensive.
      this.#refusals.add(this.#parsedCount === 0 ? this.#getSchemaKeys()[0]! : this.#getTaskKey(), message);
    }
    this.refuseStep("schema-too-costly", message);
  }

  /** Finishes the job, and reports `problem` as the error of every record that has no result yet. */
  skipRest(problem: string): void {
    while (this.#results.length < this.#order.records.length) this.#results.push({ problem });
    this.#resolve();
  }

  fail(trouble: Trouble): void {
    this.isSettled = true;
    this.#order.reject(trouble);
  }

  #addResult(result: Converted<Value>): void {
    if (this.#results.push(result) >= this.#order.records.length) this.#resolve();
  }

  #resolve(): void {
    this.isSettled = true;
    this.#order.resolve(this.#results);
  }

  #describeStep(): string {
    const { verb } = this.task;
    if (this.#parsedCount === 0 && this.isParsing) return "Parsing the schema";
    return {
      print: "Printing the schema",
      compare: "Comparing the schemas",
      listNames: "Listing the names of the schema",
      listFields: "Listing the fields of the schema",
      listTags: "Listing the tags of the schema",
      changeTags: "Changing the tags of the schema",
      locateMaps: "Listing the maps of the schema",
      check: "Checking the batch",
      decode: "Decoding the record",
      encode: "Encoding the record",
      makeExample: "Making an example of the schema",
    }[verb];
  }

  #tryGetKnownProblem(index: number): string | undefined {
    const record = this.#order.records[index];
    if (record === undefined) return undefined;
    if (record.length > MAX_DECODED_BYTES && this.task.verb !== "check") return `The record has more than ${MAX_DECODED_BYTES} bytes.`;
    // Check the task's key first, to avoid hashing the record. Whenever a record exceeds a time or memory limit, the key of its task (the
    // operation and its schemas) is remembered too. So if the task's key is absent, no failure of this record is remembered either.
    if (this.#refusals.tryGet(() => this.#getTaskKey()) === undefined) return undefined;
    return this.#refusals.tryGet(() => this.#getRecordKey(index));
  }

  #getSchemaKeys(): readonly string[] {
    this.#schemaKeys ??= this.#order.schemas.map(hash);
    return this.#schemaKeys;
  }

  #getTaskKey(): string {
    return hash(`${this.#getSchemaKeys().join()} ${JSON.stringify(this.task)}`);
  }

  #getRecordKey(index: number): string {
    return `${this.#getTaskKey()} ${hash(this.#order.records[index]!)}`;
  }
}
