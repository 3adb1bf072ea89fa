/** The interface that turns records into rows of an Iceberg table. It runs in the worker process. */
import type { TableMode } from "../../config/tables/table-config.ts";
import type { RowGroup } from "../../schema/columns/row-group.ts";
import type { TableSchema } from "../../schema/columns/table-schema.ts";
import type { SchemaSource } from "../../schema/schema.ts";
import type { RecordPart, SchemaId } from "../../schema/wire-format.ts";

/** One record inside `bytes`. The caller reuses the object. A start of -1 is null. */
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
  /** Four numbers for each header: start and end of its key, and of its value. */
  headerBounds: Int32Array;
}

/** A schema that the topic's settings choose. `name` begins a sentence. `message` is a full name. */
export interface Choice {
  readonly name: string;
  readonly message?: string;
}

/**
 * With a rejection, a value becomes an error row, and a key stays untyped. Undefined means that there is no schema, and the part stays raw.
 */
export type FoundSchema = { readonly source: SchemaSource; readonly chosen?: Choice } | { readonly refusal: string } | undefined;

export interface RowOptions {
  readonly mode: TableMode;
  readonly schema: TableSchema;
  /** The topic's settings choose a schema for these parts, where they have no id. */
  readonly chosenParts?: readonly RecordPart[] | undefined;
  /** It may block, and the builder asks once for each pair, unless its cache overflows. Without an id: the chosen or the latest schema. */
  findSchema(part: RecordPart, id: SchemaId | undefined): FoundSchema;
}

/**
 * - row, error-row: one row was added. With a key, and not in an append table, it replaces that key's earlier rows.
 * - lone-error-row: an error row that replaces no row, and that no row replaces. Its `_kafka_key` is null.
 * - deletion: no row was added, and the key's earlier rows are dead. Never in an append table.
 * - a schema: nothing was added, because the record needs these columns. The ids of new fields are provisional.
 */
export type RowOutcome = "row" | "error-row" | "lone-error-row" | "deletion" | TableSchema;

export interface RowBuilder {
  add(record: RecordView): RowOutcome;
  /** An error row for a record that must not be decoded. */
  addError(record: RecordView, problem: string): "error-row" | "lone-error-row";
  readonly lastError: string | undefined;
  /** The number of values of all rows that are null, because their columns cannot hold them. */
  readonly unfitValues: number;
  /** The offset of the last change event that says that the source table was truncated. */
  readonly truncatedOffset: number | undefined;
  /** Both count since the last `takeRowGroup`. */
  readonly rowCount: number;
  readonly sizeBytes: number;
  /** Its arrays are valid until the next row is added. */
  takeRowGroup(): RowGroup;
}
