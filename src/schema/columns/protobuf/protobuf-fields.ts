/**
 * Reads the fields of one Protobuf message into the columns of an Iceberg table. Fields come in any order. A later value replaces an
 * earlier one, except that messages merge and lists grow. A member of a oneof clears the other members.
 */
import { WireType } from "@bufbuild/protobuf/wire";
import { type Field, hasImplicitPresence, isDelimited, isMapEntry, isNumeric, isRepeated } from "../../protobuf/model.ts";
import { getWireType } from "../../protobuf/wire-types.ts";
import { BadRecord, type RowState } from "../buffers/column.ts";
import type { ListColumn } from "../buffers/nested.ts";
import { Cursor } from "../cursor.ts";
import { addToPath, NulledMark, type Shape } from "../shape.ts";
import { enterBytes, readTag, skipField, toTag } from "./protobuf-wire.ts";

/**
 * How the end of a Protobuf message is found:
 * - "root": the message ends where the Kafka record's key or value ends.
 * - "length": the message has a length prefix.
 * - a number: the message is a Protobuf group, and ends at the end-group tag with this value.
 */
export type Framing = "root" | "length" | number;

interface Handler {
  readonly shape: Shape;
  /** For a repeated Protobuf field, the column and the reader of one element. It is undefined for other fields. */
  readonly element: Shape | undefined;
  readonly isPacked: boolean;
  readonly merges: boolean;
  /** If the field is in a oneof, all members of that oneof, including the field itself. */
  readonly rivals: readonly Shape[] | undefined;
  readonly nulled: NulledMark;
}

/**
 * The handlers of Protobuf tags (field number and wire type) below this value are kept in an array, for speed. Those of higher tags are
 * kept in a Map.
 */
const DENSE_TAGS = 1024;
/** Zero bytes decode as the default value of any Protobuf type, so absent fields are read from this array. */
const ZEROS = new Uint8Array(8);
const zeros = new Cursor();

export class FieldReader {
  readonly #dense: (Handler | undefined)[] = [];
  readonly #sparse = new Map<number, Handler>();
  readonly #names = new Map<number, Shape>();
  readonly #oneofs = new Map<unknown, Shape[]>();
  readonly #defaulted: Handler[] = [];
  readonly #lists: Shape[] = [];
  readonly #framing: Framing;
  readonly #skipsOthers: boolean;

  /**
   * An unknown Protobuf field normally makes the table row also store the raw record (`RowState.isPartial`). With `skipsOthers`, unknown
   * fields are just ignored.
   */
  constructor(framing: Framing, skipsOthers = false) {
    this.#framing = framing;
    this.#skipsOthers = skipsOthers;
  }

  /**
   * Registers a field of the Protobuf message. `shape` has the field's Iceberg column and its reader. For a repeated field that column is a
   * list or a map, and `element` reads one element.
   */
  add(field: Field, shape: Shape, element?: Shape): void {
    const { number, type } = field.proto;
    const rivals = field.oneof && this.#oneofs.getOrInsert(field.oneof, []);
    rivals?.push(shape);
    const handler = { shape, element, isPacked: false, merges: field.message !== undefined, rivals, nulled: new NulledMark() };
    this.#register(toTag(number, isDelimited(field) ? WireType.StartGroup : getWireType(type)), handler);
    if (isRepeated(field) && isNumeric(field)) this.#register(toTag(number, WireType.LengthDelimited), { ...handler, isPacked: true });
    this.#names.set(number, shape);
    if (element !== undefined) this.#lists.push(shape);
    else if (hasImplicitPresence(field) || isMapEntry(field.parent)) this.#defaulted.push(handler);
  }

  /**
   * Reads one Protobuf message into the columns, at `position`. A message field may occur twice in a record, and the occurrences are
   * merged. `isMerged` is true for a later occurrence, for which default values are not added again.
   */
  read(cursor: Cursor, state: RowState, position: number, isMerged: boolean): void {
    const framing = this.#framing;
    const end = framing === "length" ? enterBytes(cursor) : cursor.end;
    while (cursor.at < cursor.end || typeof framing === "number") {
      const tag = readTag(cursor);
      const handler = tag < this.#dense.length ? this.#dense[tag] : this.#sparse.get(tag);
      if (handler === undefined) {
        if (tag === framing) break;
        this.#skip(cursor, state, tag);
        continue;
      }
      try {
        if (handler.element === undefined) readSingle(cursor, handler, position);
        else readElements(cursor, handler, position);
      } catch (error) {
        throw addToPath(error, handler.shape.name === "" ? undefined : handler.shape);
      }
    }
    cursor.end = end;
    if (!isMerged) this.#addDefaults(position);
  }

  #register(tag: number, handler: Handler): void {
    if (tag >= DENSE_TAGS) this.#sparse.set(tag, handler);
    else {
      while (this.#dense.length <= tag) this.#dense.push(undefined);
      this.#dense[tag] = handler;
    }
  }

  /**
   * Skips an unknown field. A known field number with the wrong wire type is an error, although Protobuf's libraries would skip it. It
   * shows that the record was written with another schema.
   */
  #skip(cursor: Cursor, state: RowState, tag: number): void {
    const known = this.#names.get(tag >>> 3);
    if (known !== undefined) throw addToPath(new BadRecord(`The wire type ${tag & 7} does not fit the schema.`), known);
    skipField(cursor, tag);
    if (!this.#skipsOthers) state.isPartial = true;
  }

  #addDefaults(position: number): void {
    for (const { shape, nulled } of this.#defaulted) {
      const { column } = shape;
      if (column.has(position) || nulled.isSet(column, position)) continue;
      zeros.reset(ZEROS, 0, ZEROS.length);
      shape.read(zeros, column, position);
    }
    for (const { column } of this.#lists) if (!column.has(position)) (column as ListColumn).open(position);
  }
}

function readSingle(cursor: Cursor, { shape, merges, rivals, nulled }: Handler, position: number): void {
  const { column } = shape;
  if (column.has(position)) {
    if (!merges) column.truncate(position);
  } else if (rivals !== undefined) for (const rival of rivals) rival.column.truncate(position);
  shape.read(cursor, column, position);
  if (!column.has(position)) nulled.set(column, position);
}

function readElements(cursor: Cursor, handler: Handler, position: number): void {
  const list = handler.shape.column as ListColumn;
  const element = handler.element!;
  if (!list.has(position)) list.open(position);
  if (!handler.isPacked) {
    // The entries of a Protobuf map have no column of their own. Only their keys and values do. So an entry's reader gets the map's column.
    element.read(cursor, element.column ?? list, list.addCheckedElement());
    return;
  }
  const end = enterBytes(cursor);
  while (cursor.at < cursor.end) element.read(cursor, element.column, list.addCheckedElement());
  cursor.end = end;
}
