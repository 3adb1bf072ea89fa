/**
 * Converts record batches to one Parquet file of an Iceberg table. For an upsert table, it also writes delete files that name the replaced
 * rows.
 */
import { readStoredBatch } from "../../partition/batch/batch-layout.ts";
import { viewOf } from "../../protocol/big-endian.ts";
import { DecodeError } from "../../protocol/codec-error.ts";
import type { TableSchema } from "../../schema/columns/table-schema.ts";
import { measureSchemaId, type RecordPart, readSchemaId, type SchemaId } from "../../schema/wire-format.ts";
import type { FileWriter, KeyChanges } from "../parquet/parquet-files.ts";
import { KeyForms } from "../rows/key-forms.ts";
import type { FoundSchema, RecordView, RowBuilder, RowOutcome } from "../rows/row-builder.ts";
import { BatchRecords } from "./batch-records.ts";
import { type BatchesOrder, type ConvertTask, type Exclusions, MAX_PROBLEM_LENGTH, type Progress } from "./messages.ts";
import type { ParentChannel } from "./parent-channel.ts";
import { listIndexes, PartitionDeletes } from "./partition-deletes.ts";
import { openFiles } from "./remote-files.ts";
import type { TaskOutput, WorkerTools } from "./worker-tools.ts";

const REPORT_EVERY_MS = 100;
const STRETCH_PROBLEM = "The record was not decoded, because several records before it with the same schema need too much time or memory.";

export class Conversion {
  readonly #task: ConvertTask;
  readonly #channel: ParentChannel;
  readonly #tools: WorkerTools;
  readonly #builder: RowBuilder;
  readonly #records: BatchRecords;
  readonly #keys: KeyChanges | undefined;
  readonly #keyForms: KeyForms;
  /**
   * The last key schema that was looked up. It is cached because `#builder` and `#keyForms` ask for the same schema, one after the other.
   */
  #keySchema: { readonly id: SchemaId; readonly found: FoundSchema } | undefined;
  #writer: FileWriter | undefined;
  #rowCount = 0;
  #deletionCount = 0;
  #errorRows = 0;
  #isFull = false;
  #reportedMs = 0;
  /** Whether `#prepareSchemas` is running, so that the worker is only preparing a schema and decodes no data. */
  #isPreparing = false;

  constructor(task: ConvertTask, channel: ParentChannel, tools: WorkerTools) {
    const { mode, schema, chosenParts } = task;
    this.#task = task;
    this.#channel = channel;
    this.#tools = tools;
    this.#records = new BatchRecords(tools.codecs);
    this.#keys = mode === "append" ? undefined : tools.parquet.createKeyChanges();
    this.#builder = tools.createRowBuilder({ mode, schema, chosenParts, findSchema: (part, id) => this.#findSchema(part, id) });
    this.#keyForms = new KeyForms(task.keyForms ?? [], (id) => this.#findSchema("key", id));
  }

  addBatches({ partition, from, to, withinMs, exclusions }: BatchesOrder, bytes: Uint8Array): Progress {
    const records = this.#records;
    const { record } = records;
    const view = viewOf(bytes);
    const endMs = this.#tools.clock.monotonicMs() + withinMs;
    let recordCount = 0;
    let nextOffset = from;
    for (let at = 0; at < bytes.length;) {
      const batch = readStoredBatch(view, at);
      at = batch.end;
      if (batch.lastOffset < from) continue;
      nextOffset = Math.max(nextOffset, batch.baseOffset);
      if (this.#task.isProbe) this.#channel.report({ at: "records" });
      try {
        records.open(partition, bytes, batch);
        while (records.next()) {
          if (record.offset < from) continue;
          if (this.#isFull || record.offset >= to) return { recordCount, isFull: true, stopOffset: record.offset };
          const wantedSchema = this.#add(record, exclusions);
          if (wantedSchema !== undefined) return { recordCount, isFull: true, stopOffset: record.offset, wantedSchema };
          recordCount += 1;
          nextOffset = record.offset + 1;
          this.#watchLimits(endMs);
        }
      } catch (error) {
        if (!(error instanceof DecodeError)) throw error;
        return { recordCount, isFull: this.#isFull, stopOffset: nextOffset, damage: error.message.slice(0, MAX_PROBLEM_LENGTH) };
      }
    }
    return { recordCount, isFull: this.#isFull };
  }

  finish(): TaskOutput {
    const { files, path, schema } = this.#task;
    const { clock, parquet } = this.#tools;
    this.#channel.report({ at: "files" });
    this.#writeRowGroup();
    const rows = this.#writer?.finish();
    const lastError = this.#errorRows === 0 ? undefined : this.#builder.lastError?.slice(0, MAX_PROBLEM_LENGTH);
    const { unfitValues, truncatedOffset } = this.#builder;
    const counts = { deletionCount: this.#deletionCount, errorRows: this.#errorRows, unfitValues };
    const output = { rows, ...counts, lastError, truncatedOffset, keyForms: this.#keyForms.added };
    if (this.#keys === undefined) return { ...output, deadCounts: [0], scanMs: 0 };
    const startMs = clock.monotonicMs();
    const deletes = new PartitionDeletes(this.#channel, parquet, files);
    deletes.addFile(path, this.#rowCount);
    deletes.add(path, this.#keys.listReplaced());
    const keyFieldId = schema.fields.find(({ name }) => name === "_kafka_key")!.id;
    for (const [, file] of openFiles(this.#channel, files, listIndexes(files, "rows"))) {
      this.#channel.report({ at: "files" });
      deletes.add(file.path, this.#keys.findRows(file, keyFieldId));
    }
    const deadCounts = [...files.map((file) => deletes.count(file.path)), deletes.count(path)];
    return { ...output, deletes: deletes.write(), deadCounts, scanMs: clock.monotonicMs() - startMs };
  }

  #findSchema(part: RecordPart, id: SchemaId | undefined): FoundSchema {
    if (part === "key" && id !== undefined && id === this.#keySchema?.id) return this.#keySchema.found;
    const found = this.#channel.findSchema({ part, id, isAlone: this.#isPreparing });
    if (part === "key" && id !== undefined) this.#keySchema = { id, found };
    return found;
  }

  /** Converts one record. If the table lacks columns for it, nothing is added, and the needed table schema is returned. */
  #add(record: RecordView, exclusions: Exclusions | undefined): TableSchema | undefined {
    const problem = exclusions && findProblem(exclusions, record);
    if (this.#task.isProbe) this.#announce(record, problem === undefined);
    const outcome = problem === undefined ? this.#builder.add(record) : this.#addUndecoded(record, problem);
    if (typeof outcome !== "string") return outcome;
    if (this.#keys !== undefined && outcome !== "lone-error-row" && record.keyStart >= 0) {
      for (const alias of this.#keyForms.findAliases(record)) this.#keys.note(alias, 0, alias.length, -1);
      this.#keys.note(record.bytes, record.keyStart, record.keyEnd, outcome === "deletion" ? -1 : this.#rowCount);
    }
    if (outcome === "deletion") {
      this.#deletionCount += 1;
      return undefined;
    }
    this.#rowCount += 1;
    if (outcome !== "row") this.#errorRows += 1;
    if (this.#builder.sizeBytes < this.#task.rowGroupBytes) return undefined;
    // A task with `isProbe` searches for a record that exceeds the worker's limits. Such a task does not tell the parent process that it is
    // writing a row group. So a failure here is blamed on the record that filled the row group, which may be the only record in it.
    if (!this.#task.isProbe) this.#channel.report({ at: "files" });
    this.#writeRowGroup();
    if (!this.#task.isProbe) this.#channel.report({ at: "records" });
    return undefined;
  }

  /**
   * Adds an error row for a record that is excluded from decoding. A tombstone in an upsert table needs no decoding, so it still deletes
   * its key.
   */
  #addUndecoded(record: RecordView, problem: string): RowOutcome {
    const isTombstone = this.#keys !== undefined && record.keyStart >= 0 && record.valueStart < 0;
    return isTombstone ? "deletion" : this.#builder.addError(record, problem);
  }

  #announce(record: RecordView, isDecoded: boolean): void {
    const step = { at: "record", offset: record.offset, label: getLabel(record) } as const;
    this.#channel.report(step);
    if (!isDecoded) return;
    this.#prepareSchemas(record);
    this.#channel.report(step);
  }

  /**
   * Makes the row builder fetch and parse the record's schemas without decoding its data. It does so by adding a copy of the record whose
   * key and value are cut off after their schema ids. If the worker exceeds a limit here, the broker knows that a schema is the cause.
   */
  #prepareSchemas(record: RecordView): void {
    const { bytes, keyStart, keyEnd, valueStart, valueEnd } = record;
    this.#isPreparing = true;
    this.#builder.add({ ...record, keyEnd: findDataStart(bytes, keyStart, keyEnd), valueEnd: findDataStart(bytes, valueStart, valueEnd) });
    this.#isPreparing = false;
  }

  #writeRowGroup(): void {
    if (this.#builder.rowCount === 0) return;
    this.#writer ??= this.#tools.parquet.createWriter(this.#task.schema);
    const bytesBefore = this.#writer.sizeBytes;
    this.#writer.add(this.#builder.takeRowGroup());
    const { sizeBytes } = this.#writer;
    // The file counts as full once it is within half a row group of its target size. Another row group like the last one would take it
    // further from that target.
    this.#isFull ||= sizeBytes + (sizeBytes - bytesBefore) / 2 >= this.#task.fileBytes;
  }

  #watchLimits(endMs: number): void {
    const nowMs = this.#tools.clock.monotonicMs();
    this.#isFull ||= nowMs >= endMs || (this.#keys?.sizeBytes ?? 0) >= this.#task.keyBytes;
    // The job ends early at a changed key schema, or at a Debezium truncate event. Either may stop the table. A stopped table retries its
    // last job periodically, so that job should be short.
    this.#isFull ||= this.#keyForms.hasChanged || this.#builder.truncatedOffset !== undefined;
    if (nowMs - this.#reportedMs < REPORT_EVERY_MS) return;
    this.#reportedMs = nowMs;
    this.#channel.report({ at: "records" });
  }
}

function getLabel({ bytes, valueStart, valueEnd }: RecordView): string {
  return valueStart < 0 ? "" : String(readSchemaId(bytes, valueStart, valueEnd) ?? "");
}

/**
 * Returns the position at which to cut off a key or value, so that its schema is loaded but no data is decoded. One byte after the schema
 * id is kept, because an empty value would not load a schema at all. For Protobuf, that byte selects the schema's first message type.
 */
function findDataStart(bytes: Uint8Array, start: number, end: number): number {
  if (start < 0) return end;
  const id = readSchemaId(bytes, start, end);
  return Math.min(end, start + 1 + (id === undefined ? 0 : measureSchemaId(id)));
}

function findProblem({ records, stretches }: Exclusions, record: RecordView): string | undefined {
  const { offset } = record;
  for (const [excluded, problem] of records) if (excluded === offset) return problem;
  for (const { from, to, labels } of stretches) {
    if (offset >= from && offset < to && labels.includes(getLabel(record))) return STRETCH_PROBLEM;
  }
  return undefined;
}
