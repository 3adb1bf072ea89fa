/** Collects the rows of one Parquet row group of an Iceberg table, and fills in each row's `_kafka_*` columns. */
import { assert } from "../../base/assert.ts";
import { type Column, RowState } from "../../schema/columns/buffers/column.ts";
import type { BytesColumn, FixedColumn, Source } from "../../schema/columns/buffers/leaves.ts";
import { toRowGroup } from "../../schema/columns/buffers/levels.ts";
import { createStruct, type ListColumn, type StructColumn } from "../../schema/columns/buffers/nested.ts";
import { Cursor } from "../../schema/columns/cursor.ts";
import type { RowGroup } from "../../schema/columns/row-group.ts";
import type { TableSchema } from "../../schema/columns/table-schema.ts";
import { KAFKA_ERROR, KAFKA_HEADERS, KAFKA_KEY, KAFKA_OFFSET, KAFKA_PARTITION, KAFKA_TIMESTAMP, KAFKA_VALUE } from "./kafka-columns.ts";
import type { RecordView } from "./row-builder.ts";

/** The latest timestamp that a column takes, which is the end of the year 9999. */
const MAX_TIMESTAMP_MS = 253_402_300_799_999;

/** Adds a timestamp, or leaves it null if it is outside the years 1970 to 9999. */
export function addTimestamp(column: FixedColumn, position: number, timestampMs: number): void {
  if (timestampMs >= 0 && timestampMs <= MAX_TIMESTAMP_MS) column.addProduct(position, timestampMs, 1000, 0);
}

export class TableRows {
  readonly schema: TableSchema;
  readonly state = new RowState();
  readonly table: StructColumn;
  /** The number of rows. It is also the position of the row that is being built. */
  count = 0;
  /** Wraps a record's bytes for the columns. It is reused, so its typed-array views are created again only when the buffer changes. */
  readonly #cursor = new Cursor();
  readonly #partition: FixedColumn;
  readonly #offset: FixedColumn;
  readonly #timestamp: FixedColumn;
  readonly #key: BytesColumn;
  readonly #headers: ListColumn;
  readonly #value: BytesColumn;
  readonly #error: BytesColumn;

  constructor(schema: TableSchema) {
    this.schema = schema;
    this.table = createStruct(this.state, schema);
    const find = <Found extends Column>(name: string): Found => {
      const column = this.table.children[schema.fields.findIndex((field) => field.name === name)];
      assert(column !== undefined, "the table lacks a column", name);
      return column as Found;
    };
    this.#partition = find(KAFKA_PARTITION);
    this.#offset = find(KAFKA_OFFSET);
    this.#timestamp = find(KAFKA_TIMESTAMP);
    this.#key = find(KAFKA_KEY);
    this.#headers = find(KAFKA_HEADERS);
    this.#value = find(KAFKA_VALUE);
    this.#error = find(KAFKA_ERROR);
  }

  addKey({ bytes, keyStart, keyEnd }: RecordView): void {
    if (keyStart >= 0) this.#key.addBytes(this.count, this.#toSource(bytes), keyStart, keyEnd);
  }

  addValue({ bytes, valueStart, valueEnd }: RecordView): void {
    if (valueStart >= 0) this.#value.addBytes(this.count, this.#toSource(bytes), valueStart, valueEnd);
  }

  addError(problem: string): void {
    this.#error.addText(this.count, problem);
  }

  /** Finishes the row with the columns that every row has: partition, offset, timestamp and headers. */
  endRow(record: RecordView): void {
    this.#partition.addInt(this.count, record.partition);
    this.#offset.addProduct(this.count, record.offset, 1, 0);
    addTimestamp(this.#timestamp, this.count, record.timestampMs);
    this.#headers.open(this.count);
    if (record.headerCount > 0) this.#addHeaders(record);
    this.state.sizeBytes += this.table.levelBytes;
    this.count++;
  }

  take(): RowGroup {
    const group = toRowGroup(this.table, this.count);
    this.table.clear();
    this.count = 0;
    this.state.sizeBytes = 0;
    return group;
  }

  #toSource(bytes: Uint8Array): Source {
    this.#cursor.reset(bytes, 0, 0);
    return this.#cursor;
  }

  #addHeaders({ bytes, headerCount, headerBounds }: RecordView): void {
    const source = this.#toSource(bytes);
    const header = this.#headers.children[0] as StructColumn;
    const key = header.children[0] as BytesColumn;
    const value = header.children[1] as BytesColumn;
    for (let at = 0; at < 4 * headerCount; at += 4) {
      const position = this.#headers.addElement();
      header.open(position);
      const keyStart = headerBounds[at]!;
      const keyEnd = headerBounds[at + 1]!;
      // A header key that is not valid UTF-8 is stored with U+FFFD in place of the invalid bytes, as Kafka's clients show it.
      if (keyStart >= 0 && !key.tryAddUtf8(position, source, keyStart, keyEnd)) {
        key.addText(position, Buffer.from(bytes.subarray(keyStart, keyEnd)).toString());
      }
      if (headerBounds[at + 2]! >= 0) value.addBytes(position, source, headerBounds[at + 2]!, headerBounds[at + 3]!);
    }
  }
}
