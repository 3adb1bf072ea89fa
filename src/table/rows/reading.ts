/** Decodes the keys or values of one schema into their columns of an Iceberg table. */

import { BadRecord, type Column } from "../../schema/columns/buffers/column.ts";
import { type BytesColumn, type FixedColumn, type Source, toSource } from "../../schema/columns/buffers/leaves.ts";
import { StructColumn } from "../../schema/columns/buffers/nested.ts";
import { foldName, isMetadataColumn, MAX_NAME_LENGTH } from "../../schema/columns/column-names.ts";
import type { Cursor } from "../../schema/columns/cursor.ts";
import { bindShapes, evolveSchema, type TopFields } from "../../schema/columns/evolution.ts";
import { addToPath, bindScratch, createShape, type FieldChoice, type Shape, type ShapeType, withName } from "../../schema/columns/shape.ts";
import type { TableSchema } from "../../schema/columns/table-schema.ts";
import { clip } from "../../schema/json/values.ts";
import { KAFKA_OPERATION, KAFKA_PREFIX, KAFKA_SOURCE_TIMESTAMP, KAFKA_TYPED_KEY, KAFKA_VALUE_TYPE } from "./kafka-columns.ts";
import { removeJsonPlaceholders, removePlaceholders } from "./placeholders.ts";
import { addTimestamp, type TableRows } from "./table-rows.ts";

/** The part of a record that is decoded. "change" is a value that is a Debezium change event with its envelope. */
export type Role = "key" | "value" | "change";

export const CHANGE_FIELDS: FieldChoice = new Map([
  ["after", undefined],
  ["op", undefined],
  ["source", new Map([["ts_ms", undefined]])],
]);
export const NO_CHANGE_EVENT =
  'The value is not a change event of Debezium, because it has no "op". If ExtractNewRecordState has removed the envelope, use weir.table=upsert.';
/** The name of the column that holds the whole value if its schema is not a record, for example a plain string. */
const ONLY_COLUMN = "value";

interface Shapes {
  readonly root: Shape;
  /** The part of the value whose fields become columns. That is the root, or the field `after` of a Debezium change event. */
  readonly row: Shape | undefined;
  readonly operation: Shape | undefined;
  readonly source: Shape | undefined;
}

/** Validates keys or values without a schema id against the schema that the topic's settings name for them. */
export interface ChosenCheck {
  /** The name of the schema for error messages. It is capitalized, because it begins a sentence. */
  readonly name: string;
  /** Whether the schema is Avro, whose records can begin with the same bytes as a schema id. */
  readonly isAvro: boolean;
  /** Returns why the bytes do not fit the schema, or undefined if they do. It is slow, so it is called only in doubtful cases. */
  findMisfit(bytes: Uint8Array): string | undefined;
}

export class Reading {
  chosen: ChosenCheck | undefined;
  /** The fields of the record's schema. */
  readonly fields: TopFields;
  /**
   * The additional `_kafka_*` columns that records of this schema get, such as `_kafka_value_type`. There are none if they would exceed the
   * table's column limit.
   */
  readonly notes: TopFields;
  /**
   * The table's schema, extended by the columns that these records need. It is undefined if the table already has all those columns. `read`
   * may be called only if it is undefined.
   */
  readonly wanted: TableSchema | undefined;
  readonly #rows: TableRows;
  readonly #root: Shape;
  readonly #row: Shape | undefined;
  readonly #typeName: Source;
  readonly #operation: BytesColumn | undefined;
  readonly #source: Column | undefined;
  readonly #sourceMs: FixedColumn | undefined;
  /**
   * The buffers for the root struct and for Debezium's `after`, which are not columns of the table. They only show whether those structs
   * were null in the last record.
   */
  readonly #outerStructs: Column[] = [];

  /** Creates the decoder for a schema. If the table cannot take records of that schema, it returns the reason as a string. */
  static create(root: Shape, role: Role, rows: TableRows): Reading | string {
    const find = (name: string) => (role === "change" ? findField(root, name) : undefined);
    const shapes = { root, row: role === "change" ? find("after") : root, operation: find("op"), source: find("source") };
    if (role === "change" && shapes.operation?.type !== "string") return NO_CHANGE_EVENT;
    const fields =
      role === "key"
        ? { shapes: [withName(KAFKA_TYPED_KEY, root)], isReserved: () => false }
        : { shapes: listColumns(shapes.row), isReserved };
    const notes = { shapes: listNotes(role, shapes), isReserved: () => false };
    const withNotes = evolveSchema(rows.schema, fields, notes);
    if (typeof withNotes !== "string") return new Reading(shapes, fields, notes, withNotes, rows);
    const evolved = evolveSchema(rows.schema, fields);
    return typeof evolved === "string" ? evolved : new Reading(shapes, fields, { ...notes, shapes: [] }, evolved, rows);
  }

  private constructor(
    { root, row, operation, source }: Shapes,
    fields: TopFields,
    notes: TopFields,
    evolved: TableSchema,
    rows: TableRows,
  ) {
    this.fields = fields;
    this.notes = notes;
    this.wanted = evolved === rows.schema ? undefined : evolved;
    this.#rows = rows;
    this.#root = root;
    this.#row = row;
    this.#typeName = toSource(Buffer.from(root.typeName?.slice(0, MAX_NAME_LENGTH) ?? ""));
    if (this.wanted !== undefined) return;
    for (const part of [fields, notes]) bindShapes(rows.schema, rows.table, part);
    for (const shape of [row, root]) {
      if (shape === undefined || shape.column !== undefined) continue;
      shape.column = new StructColumn(rows.state, shape === row ? fields.shapes.map(({ column }) => column) : []);
      this.#outerStructs.push(shape.column);
    }
    this.#operation = operation && (bindScratch(rows.state, operation) as BytesColumn);
    this.#source = source && bindScratch(rows.state, source);
    this.#sourceMs = findSourceMs(source)?.column as FixedColumn | undefined;
  }

  /**
   * Whether the value that `read` has just decoded is null as a whole, such as JSON's `null`. Kafka Connect's converters write some
   * tombstones that way.
   */
  get isNull(): boolean {
    return !this.#root.column.has(this.#rows.count) && !this.#rows.state.isPartial;
  }

  /** After `read`, whether the value has a row. That means that its root, or `after` in a Debezium change event, is not null. */
  get hasRow(): boolean {
    return this.#row?.column.has(this.#rows.count) === true;
  }

  /** The field `op` of the Debezium change event that `read` has just decoded, such as "c", "u" or "d". */
  get operation(): string | undefined {
    const column = this.#operation;
    if (column === undefined || column.count === 0) return undefined;
    return column.getStart(1) === 1 ? String.fromCharCode(column.bytes[0]!) : Buffer.from(column.values).toString();
  }

  /**
   * Decodes the key or value at the cursor into the columns of the table's next row. If the bytes do not fit the schema, it adds nothing
   * and returns the reason.
   */
  read(cursor: Cursor): string | undefined {
    const { chosen } = this;
    if (chosen === undefined) return this.#fill(cursor);
    const { bytes, at, end } = cursor;
    let problem = this.#fill(cursor);
    if (problem === undefined && this.#rows.state.isPartial) {
      problem = chosen.findMisfit(bytes.subarray(at, end));
      if (problem !== undefined) this.undo();
    }
    return problem && `${chosen.name}: ${problem}`;
  }

  #fill(cursor: Cursor): string | undefined {
    const { state, count } = this.#rows;
    for (const struct of this.#outerStructs) struct.count = 0;
    this.#operation?.clear();
    this.#source?.clear();
    state.begin(cursor.end - cursor.at);
    try {
      this.#root.read(cursor, this.#root.column, count);
    } catch (thrown) {
      const error = addToPath(thrown, undefined);
      if (!(error instanceof BadRecord)) throw error;
      this.undo();
      return error.path.length === 0 ? error.problem : `Field ${clip(error.path.join("."), 300)}: ${error.problem}`;
    }
    state.finish();
    if (cursor.at < cursor.end) state.isPartial = true;
    return undefined;
  }

  /**
   * Fills the row's columns `_kafka_value_type`, `_kafka_operation` and `_kafka_source_timestamp`, as far as this schema has them. Call it
   * after a successful `read` whose row is kept.
   */
  addNotes(): void {
    const { count } = this.#rows;
    for (const { name, column } of this.notes.shapes) {
      if (name === KAFKA_VALUE_TYPE) (column as BytesColumn).addBytes(count, this.#typeName, 0, this.#typeName.bytes.length);
      else if (name === KAFKA_OPERATION) (column as BytesColumn).addText(count, this.operation!);
      else addTimestamp(column as FixedColumn, count, this.#sourceMs!.getFirstInteger());
    }
  }

  /** After `read`, replaces Debezium's placeholders in the row by nulls. Returns the name of the first such field. */
  removePlaceholders(): string | undefined {
    const { count } = this.#rows;
    const row = this.#row;
    return (
      (row?.type === "string" ? removeJsonPlaceholders(row.column, count) : undefined) ?? removePlaceholders(this.fields.shapes, count)
    );
  }

  /** Removes the values that the last `read` has added to the columns. */
  undo(): void {
    for (const { column } of this.fields.shapes) column.truncate(this.#rows.count);
    this.#rows.state.restoreSize();
  }
}

function findField(shape: Shape | undefined, name: string): Shape | undefined {
  return shape?.type === "struct" ? shape.members.find((member) => member.name === name) : undefined;
}

function findSourceMs(source: Shape | undefined): Shape | undefined {
  const shape = findField(source, "ts_ms");
  return shape?.type === "long" ? shape : undefined;
}

function listNotes(role: Role, { root, source }: Shapes): readonly Shape[] {
  const note = (name: string, type: ShapeType) =>
    withName(
      name,
      createShape(type, () => {}),
    );
  if (role !== "change") return role === "value" && root.typeName !== undefined ? [note(KAFKA_VALUE_TYPE, "string")] : [];
  return [note(KAFKA_OPERATION, "string"), ...(findSourceMs(source) === undefined ? [] : [note(KAFKA_SOURCE_TIMESTAMP, "timestamptz")])];
}

function listColumns(row: Shape | undefined): readonly Shape[] {
  if (row === undefined) return [];
  return row.type === "struct" && !row.isUnion ? row.members : [withName(ONLY_COLUMN, row)];
}

/**
 * Whether this column name is reserved, so that a record's field may not use it. The whole prefix `_kafka_` is reserved, so that a later
 * release can add columns.
 */
function isReserved(name: string): boolean {
  return isMetadataColumn(name) || (foldName(name).startsWith(KAFKA_PREFIX) && !name.endsWith("_"));
}
