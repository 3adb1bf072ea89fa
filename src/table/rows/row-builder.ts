/** The interface that turns records into rows of an Iceberg table. It runs in the worker process. */
import type { TableMode } from "../../config/table-config.ts";
import type { RowGroup } from "../../schema/columns/row-group.ts";
import type { TableSchema } from "../../schema/columns/table-schema.ts";
import type { SchemaSource } from "../../schema/schema.ts";
import type { RecordPart, SchemaId } from "../../schema/wire-format.ts";

/** The positions of one record's parts inside `bytes`. The caller reuses the object. A start of -1 means that the key or value is null. */
export interface RecordView {
  bytes: Uint8Array;
  partition: number;
  offset: number;
  timestampMs: number;
  keyStart: number;
  keyEnd: number;
  valueStart: number;
  valueEnd: number;
  headerCount: number;
  /** Four numbers for each header: the start and end of its key, and the start and end of its value. */
  headerBounds: Int32Array;
}

/**
 * A schema that the topic's settings choose for records without a schema id. `name` describes it at the start of an error message.
 * `message` is the full name of a Protobuf message.
 */
export interface Choice {
  readonly name: string;
  readonly message?: string;
}

/**
 * The result of a schema lookup for a record's key or value:
 * - With `source`, the schema was found.
 * - With `refusal`, a value becomes an error row, and a key is stored only as raw bytes.
 * - Undefined means that there is no schema, so the key or value is stored as raw bytes.
 */
export type FoundSchema = { readonly source: SchemaSource; readonly chosen?: Choice } | { readonly refusal: string } | undefined;

export interface RowOptions {
  readonly mode: TableMode;
  readonly schema: TableSchema;
  /**
   * The parts of a record (key, value) for which the topic's settings choose a schema. That schema applies to records without a schema id.
   */
  readonly chosenParts?: readonly RecordPart[] | undefined;
  /**
   * Looks up the schema of a key or value, and may block. The builder asks once for each `part` and `id`, unless its cache overflows.
   * Without an id, it returns the schema that the topic's settings choose, or else the subject's latest one.
   */
  findSchema(part: RecordPart, id: SchemaId | undefined): FoundSchema;
}

/**
 * What a record has become in the table:
 * - "row" or "error-row": one row was added. In an upsert table it replaces the earlier rows of the record's key.
 * - "lone-error-row": an error row with a null `_kafka_key` was added. It neither replaces a row nor is ever replaced.
 * - "deletion": no row was added, and the key's earlier rows are deleted. This never occurs in an append table.
 * - a `TableSchema`: nothing was added, because the table first needs the columns of that schema. The ids of new fields are provisional.
 */
export type RowOutcome = "row" | "error-row" | "lone-error-row" | "deletion" | TableSchema;

export interface RowBuilder {
  add(record: RecordView): RowOutcome;
  /**
   * Adds an error row for a record without decoding it, for example because decoding it has exceeded the worker's limits. `problem` goes
   * into `_kafka_error`.
   */
  addError(record: RecordView, problem: string): "error-row" | "lone-error-row";
  readonly lastError: string | undefined;
  /** How many values, over all rows, were stored as null because they do not fit their column's type. */
  readonly unfitValues: number;
  /** The offset of the last change event that says that the source table was truncated. */
  readonly truncatedOffset: number | undefined;
  /** The number and the size of the rows that were added since the last `takeRowGroup`. */
  readonly rowCount: number;
  readonly sizeBytes: number;
  /** Returns the collected rows, and begins a new row group. The returned arrays are valid until the next row is added. */
  takeRowGroup(): RowGroup;
}
