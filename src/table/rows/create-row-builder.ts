/** Decides what each record becomes in an Iceberg table: a row, an error row or a deletion. */
import { evolveSchema } from "../../schema/columns/evolution.ts";
import { OPEN_OBJECT } from "../../schema/columns/json/json-text.ts";
import type { RowGroup } from "../../schema/columns/row-group.ts";
import type { TableSchema } from "../../schema/columns/table-schema.ts";
import { show } from "../../schema/json/values.ts";
import { findJsonPlaceholders } from "./placeholders.ts";
import { NO_CHANGE_EVENT, type Reading } from "./reading.ts";
import { type Found, Readings } from "./readings.ts";
import type { RecordView, RowBuilder, RowOptions, RowOutcome } from "./row-builder.ts";
import { TableRows } from "./table-rows.ts";
import { Tombstones } from "./tombstones.ts";

const MAX_ERROR_CHARACTERS = 1000;

/**
 * The error messages for Debezium's truncate and message events, by their `op`. Such an event does not replace or delete the row of any
 * key.
 */
const LONE_OPERATIONS: ReadonlyMap<string | undefined, string> = new Map([
  ["t", "The source table was truncated. Its earlier rows stay in this table."],
  ["m", "The change event is a message, and has no row."],
]);

/** Returns the error message for a row whose field `name` had Debezium's placeholder. Without a name there is no error. */
function explainPlaceholder(name: string | undefined): string | undefined {
  if (name === undefined) return undefined;
  return `The field ${show(name)} is unknown, because the source has left out a large value that has not changed. In PostgreSQL, set REPLICA IDENTITY FULL on the table.`;
}

export function createRowBuilder(options: RowOptions): RowBuilder {
  return new Builder(options);
}

class Builder implements RowBuilder {
  lastError: string | undefined;
  unfitValues = 0;
  truncatedOffset: number | undefined;
  readonly #isKeyed: boolean;
  readonly #isDebezium: boolean;
  readonly #rows: TableRows;
  readonly #keys: Readings;
  readonly #values: Readings;
  readonly #tombstones = new Tombstones();

  constructor(options: RowOptions) {
    this.#isKeyed = options.mode !== "append";
    this.#isDebezium = options.mode === "debezium";
    this.#rows = new TableRows(options.schema);
    this.#keys = new Readings("key", options, this.#rows);
    this.#values = new Readings("value", options, this.#rows);
  }

  get rowCount(): number {
    return this.#rows.count;
  }

  get sizeBytes(): number {
    return this.#rows.state.sizeBytes;
  }

  add(record: RecordView): RowOutcome {
    const { keyStart, valueStart } = record;
    if (this.#isKeyed && keyStart >= 0 && this.#tombstones.has(record)) return "deletion";
    const value = valueStart < 0 ? undefined : this.#values.find(record, valueStart, record.valueEnd);
    if (this.#isKeyed && keyStart < 0) {
      // A record without a key may be a Debezium truncate event. Its field `op` can be read only once the table has the columns of the
      // record's schema, so request those columns first.
      const wanted = this.#isDebezium && typeof value === "object" ? value.wanted : undefined;
      return wanted ?? this.#addLoneError(record, this.#explainKeyless(record, value));
    }
    const found = keyStart < 0 ? undefined : this.#keys.find(record, keyStart, record.keyEnd);
    const key = typeof found === "object" ? found : undefined;
    const wanted = this.#findWanted(typeof value === "object" ? value : undefined, key);
    if (wanted !== undefined) return wanted;
    if (typeof value !== "object") return this.#endRow(record, key, true, value ?? this.#explainUntyped(record));
    const problem = value.read(this.#values.cursor);
    if (problem !== undefined) return this.#endRow(record, key, true, problem);
    if (this.#isDebezium) return this.#endChange(record, key, value);
    if (!this.#isKeyed || !value.isNull) return this.#endDecoded(record, key, value);
    value.undo();
    return "deletion";
  }

  addError(record: RecordView, problem: string): "error-row" | "lone-error-row" {
    if (this.#isKeyed && record.keyStart < 0) return this.#addLoneError(record, problem);
    this.#endRow(record, undefined, true, problem);
    return "error-row";
  }

  takeRowGroup(): RowGroup {
    return this.#rows.take();
  }

  /**
   * Returns the table schema with the new columns that the record's value and key need, or undefined if the table already has them. If the
   * columns of both would exceed the table's limits, only those of the value are added.
   */
  #findWanted(value: Reading | undefined, key: Reading | undefined): TableSchema | undefined {
    if (value?.wanted === undefined || key?.wanted === undefined) return value?.wanted ?? key?.wanted;
    const both = evolveSchema(this.#rows.schema, key.fields, value.fields, value.notes);
    return typeof both === "string" ? value.wanted : both;
  }

  /** Returns the error message for a record without a key. It reads the value, because Debezium's truncate events have no key either. */
  #explainKeyless(record: RecordView, value: Found): string {
    let operation: string | undefined;
    if (this.#isDebezium && typeof value === "object" && value.read(this.#values.cursor) === undefined) {
      operation = value.operation;
      value.undo();
    }
    return this.#explainLone(record, operation) ?? "The record has no key.";
  }

  #explainLone({ offset }: RecordView, operation: string | undefined): string | undefined {
    if (operation === "t") this.truncatedOffset = offset;
    return LONE_OPERATIONS.get(operation);
  }

  #endChange(record: RecordView, key: Reading | undefined, value: Reading): RowOutcome {
    const { operation } = value;
    const isUpsert = operation === "c" || operation === "u" || operation === "r";
    if (isUpsert && value.hasRow) return this.#endDecoded(record, key, value);
    value.undo();
    if (operation === "d" || value.isNull) return "deletion";
    const lone = this.#explainLone(record, operation);
    if (lone !== undefined) return this.#addLoneError(record, lone);
    if (operation === undefined) return this.#endRow(record, key, true, NO_CHANGE_EVENT);
    return this.#endRow(
      record,
      key,
      true,
      isUpsert ? 'The change event has no "after".' : `The change event has the unknown "op" ${show(operation)}.`,
    );
  }

  #endDecoded(record: RecordView, key: Reading | undefined, value: Reading): RowOutcome {
    const { isPartial, nulledCount } = this.#rows.state;
    this.unfitValues += nulledCount;
    value.addNotes();
    // An append table is a log of the events as they were sent. There, the placeholder is what tells an unchanged value from a null.
    const problem = this.#isKeyed ? explainPlaceholder(value.removePlaceholders()) : undefined;
    if (problem !== undefined) return this.#endRow(record, key, true, problem);
    // The raw bytes are kept in `_kafka_value` if the columns do not hold all of the value, or if it decodes to null. Without them, such a
    // row would look like a tombstone.
    return this.#endRow(record, key, isPartial || !value.hasRow, undefined);
  }

  /** Returns the error message for a value without a schema, or undefined if it is an ordinary row that has only raw bytes. */
  #explainUntyped({ bytes, valueStart, valueEnd }: RecordView): string | undefined {
    if (this.#isDebezium) return "The value has a schema id that the registry does not know.";
    if (!this.#isKeyed || bytes[valueStart] !== OPEN_OBJECT) return undefined;
    return explainPlaceholder(findJsonPlaceholders(bytes, valueStart, valueEnd)?.name);
  }

  /**
   * Finishes the row with the record's key and the other `_kafka_*` columns. If the key cannot be decoded, `_kafka_typed_key` stays null.
   * `_kafka_key` has the raw bytes anyway.
   */
  #endRow(record: RecordView, key: Reading | undefined, keepsValue: boolean, problem: string | undefined): "row" | "error-row" {
    key?.read(this.#keys.cursor);
    this.#rows.addKey(record);
    if (keepsValue) this.#rows.addValue(record);
    if (problem !== undefined) this.#noteError(problem);
    this.#rows.endRow(record);
    return problem === undefined ? "row" : "error-row";
  }

  #addLoneError(record: RecordView, problem: string): "lone-error-row" {
    this.#rows.addValue(record);
    this.#noteError(problem);
    this.#rows.endRow(record);
    return "lone-error-row";
  }

  #noteError(problem: string): void {
    this.lastError = problem.slice(0, MAX_ERROR_CHARACTERS).toWellFormed();
    this.#rows.addError(this.lastError);
  }
}
