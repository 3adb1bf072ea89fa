/** Finds the schema of a record's key or value for an Iceberg table, and caches the reader of each schema. */
import { decodeRecord } from "../../schema/avro/decode.ts";
import { parseSchema } from "../../schema/avro/parse.ts";
import { describeAmbiguity, isLikelyId } from "../../schema/chosen-schema.ts";
import { createAvroShape } from "../../schema/columns/avro/avro-shape.ts";
import { MAX_FIELDS } from "../../schema/columns/column-types.ts";
import { Cursor } from "../../schema/columns/cursor.ts";
import { ConnectRecords, createConnectShape, isConnectSchema } from "../../schema/columns/json/connect-json.ts";
import { createJsonShape } from "../../schema/columns/json/json-shape.ts";
import { OPEN_OBJECT, peek } from "../../schema/columns/json/json-text.ts";
import { MessageChooser } from "../../schema/columns/protobuf/message-chooser.ts";
import { createProtobufShape } from "../../schema/columns/protobuf/protobuf-shape.ts";
import { type Shape, ShapeScope } from "../../schema/columns/shape.ts";
import { jsonFormat } from "../../schema/json/json-format.ts";
import type { LinkedSchema } from "../../schema/protobuf/link/link.ts";
import type { MessageType } from "../../schema/protobuf/model.ts";
import { protobufFormat } from "../../schema/protobuf/protobuf-format.ts";
import { checkChosenMessage, findMessage } from "../../schema/protobuf/records/records.ts";
import { SchemaError, type SchemaSource } from "../../schema/schema.ts";
import { measureSchemaId, type RecordPart, readSchemaId, SCHEMA_ID_HEADERS, type SchemaId } from "../../schema/wire-format.ts";
import { findIdHeader } from "./id-header.ts";
import { CHANGE_FIELDS, NO_CHANGE_EVENT, Reading, type Role } from "./reading.ts";
import type { Choice, RecordView, RowOptions } from "./row-builder.ts";
import type { TableRows } from "./table-rows.ts";

/** The decoder for a record's key or value. A string says why the key or value cannot be decoded. Undefined means that it has no schema. */
export type Found = Reading | string | undefined;
/** The decoder of a schema. For Protobuf it is a function, because the record's message indexes choose among the messages of the schema. */
type Prepared = Found | ((cursor: Cursor) => Found);

/** The size limit of the cache, in characters of schema text. A parsed schema can be 70 times larger. */
const MAX_WEIGHT = 1024 ** 2;
/** One schema counts towards the cache's size limit with at most this many characters, so that a few very large schemas fit in at once. */
const MAX_SCHEMA_WEIGHT = MAX_WEIGHT / 8;
const ENTRY_WEIGHT = 20;
const FIELD_WEIGHT = 10;

/** The Connect schema that is assumed for a Debezium change event that has no schema. Its `after` is stored as JSON text. */
const UNTYPED_CHANGE = JSON.stringify({
  type: "struct",
  fields: [
    { field: "op", type: "string" },
    { field: "after" },
    { field: "source", type: "struct", fields: [{ field: "ts_ms", type: "int64" }] },
  ],
});

export class Readings {
  /** After `find`, this cursor covers the data of the key or value that is to be decoded, without its schema id or embedded schema. */
  readonly cursor = new Cursor();
  readonly #role: Role;
  readonly #part: RecordPart;
  readonly #options: RowOptions;
  readonly #isChosen: boolean;
  readonly #rows: TableRows;
  readonly #connect = new ConnectRecords();
  readonly #byId = new Map<SchemaId | undefined, Prepared>();
  readonly #byConnectSchema = new Map<string, Found>();
  #weight = 0;

  constructor(part: RecordPart, options: RowOptions, rows: TableRows) {
    this.#role = options.mode === "debezium" && part === "value" ? "change" : part;
    this.#part = part;
    this.#options = options;
    this.#isChosen = options.chosenParts?.includes(part) === true;
    this.#rows = rows;
  }

  /** Finds the reader for the key or value that lies between `start` and `end` of the record. */
  find(record: RecordView, start: number, end: number): Found {
    if (this.#weight > MAX_WEIGHT) this.#forget();
    const { cursor } = this;
    const { bytes, headerBounds } = record;
    const header = findIdHeader(record, this.#part);
    const id = header < 0 ? readSchemaId(bytes, start, end) : readSchemaId(bytes, headerBounds[header + 2], headerBounds[header + 3]);
    const plain = this.#isChosen && header < 0 && id !== undefined ? this.#findDespiteId(id, bytes.subarray(start, end)) : undefined;
    if (plain !== undefined) {
      cursor.reset(bytes, start, end);
      return plain;
    }
    if (header < 0) cursor.reset(bytes, id === undefined ? start : start + measureSchemaId(id), end);
    else if (id === undefined) return `The header ${SCHEMA_ID_HEADERS[this.#part]} holds no schema id.`;
    else {
      const indexes = bytes.subarray(headerBounds[header + 2]! + measureSchemaId(id), headerBounds[header + 3]);
      if (indexes.length === 0) cursor.reset(bytes, start, end);
      else cursor.reset(Buffer.concat([indexes, bytes.subarray(start, end)]), 0, indexes.length + end - start);
    }
    const prepared = this.#getPrepared(id);
    if (typeof prepared === "function") return prepared(cursor);
    return prepared ?? (id === undefined ? this.#findConnectSchema() : undefined);
  }

  #getPrepared(id: SchemaId | undefined): Prepared {
    let prepared = this.#byId.get(id);
    if (prepared === undefined && !this.#byId.has(id)) {
      prepared = this.#prepare(id);
      this.#byId.set(id, prepared);
    }
    return prepared;
  }

  /**
   * Chooses the decoder for a key or value whose first bytes look like a schema id. The topic's settings may name a schema for records
   * without an id, and plain Avro data can begin with such bytes by chance. `schema/chosen-schema.ts` has the rules for deciding. Returns
   * undefined if the bytes are to be treated as a schema id.
   */
  #findDespiteId(id: SchemaId, bytes: Uint8Array): Found {
    const reading = this.#getPrepared(undefined);
    if (typeof reading !== "object" || !reading.chosen?.isAvro) return undefined;
    const isRegistered = () => ["object", "function"].includes(typeof this.#getPrepared(id));
    // The bytes may not fit the schema that the topic's settings name. If their apparent schema id is not registered either, return the
    // decoder of the configured schema anyway, so that the error message names that schema.
    if (reading.chosen.findMisfit(bytes) !== undefined) return isRegistered() ? undefined : reading;
    return isLikelyId(id) && isRegistered() ? `${reading.chosen.name}: ${describeAmbiguity(id)}` : reading;
  }

  #findConnectSchema(): Found {
    const embedded = this.#connect.trySplit(this.cursor);
    const text = embedded !== undefined && embedded !== "null" ? embedded : this.#role === "change" ? UNTYPED_CHANGE : undefined;
    if (text === undefined) return undefined;
    if (embedded === undefined && peek(this.cursor) !== OPEN_OBJECT) return NO_CHANGE_EVENT;
    return this.#byConnectSchema.getOrInsertComputed(text, () => {
      this.#weight += Math.min(ENTRY_WEIGHT + text.length, MAX_SCHEMA_WEIGHT);
      if (this.#role !== "change" && !isConnectSchema(text)) return undefined;
      return this.#createReading("The schema in the record", (scope) => createConnectShape(text, scope));
    });
  }

  #prepare(id: SchemaId | undefined): Prepared {
    const found = this.#options.findSchema(this.#part, id);
    this.#weight += ENTRY_WEIGHT;
    if (found === undefined || "refusal" in found) return found?.refusal;
    const { text, references } = found.source;
    const characters = references.reduce((sum, reference) => sum + reference.text.length, text.length);
    this.#weight += Math.min(characters, MAX_SCHEMA_WEIGHT);
    if (found.chosen !== undefined && found.source.type !== "JSON") return this.#prepareChosen(found.chosen, found.source);
    return this.#prepareSource(found.chosen?.name ?? (id === undefined ? "The latest schema" : `Schema ${id}`), found.source);
  }

  #prepareChosen({ name, message: messageName }: Choice, { type, text, references, isLenient }: SchemaSource): Found {
    const format = refuseErrors(name, () => {
      if (type === "AVRO") {
        const { root } = parseSchema(text, references);
        return { shape: (scope: ShapeScope) => createAvroShape(root, scope), check: (bytes: Uint8Array) => decodeRecord(root, bytes) };
      }
      const schema = protobufFormat.parse(text, references, isLenient);
      const message = findMessage(schema, messageName);
      return {
        shape: (scope: ShapeScope) => createProtobufShape(schema, message, scope),
        check: (bytes: Uint8Array) => checkChosenMessage(schema, message, bytes),
      };
    });
    if (typeof format === "string") return format;
    const reading = this.#createReading(name, format.shape);
    if (typeof reading === "object")
      reading.chosen = { name, isAvro: type === "AVRO", findMisfit: (bytes) => findFault(() => format.check(bytes)) };
    return reading;
  }

  #prepareSource(subject: string, { type, text, references, isLenient }: SchemaSource): Prepared {
    if (type === "AVRO") {
      const schema = refuseErrors(subject, () => parseSchema(text, references));
      return typeof schema === "string" ? schema : this.#createReading(subject, (scope) => createAvroShape(schema.root, scope));
    }
    if (type === "JSON") {
      const schema = refuseErrors(subject, () => jsonFormat.parse(text, references, isLenient));
      return typeof schema === "string" ? schema : this.#createReading(subject, (scope) => createJsonShape(schema.graph, scope));
    }
    const schema = refuseErrors(subject, () => protobufFormat.parse(text, references, isLenient));
    return typeof schema === "string" ? schema : this.#prepareMessages(subject, schema);
  }

  #prepareMessages(subject: string, schema: LinkedSchema): Prepared {
    const readings = new Map<MessageType, Found>();
    const create = (message: MessageType) => this.#createReading(subject, (scope) => createProtobufShape(schema, message, scope));
    const chooser = new MessageChooser(schema);
    return (cursor) => {
      try {
        return readings.getOrInsertComputed(chooser.choose(cursor), create);
      } catch (error) {
        if (error instanceof SchemaError) return error.message;
        throw error;
      }
    };
  }

  /**
   * Creates the decoder for a schema. If the table has no room for all its columns, the fields at the deepest level of nesting are stored
   * as JSON text. If that is not enough, so are those one level up, and so on.
   */
  #createReading(subject: string, createRoot: (scope: ShapeScope) => Shape): Found {
    const isChange = this.#role === "change";
    for (let maxDepth: number | undefined; ;) {
      const scope: ShapeScope = new ShapeScope(isChange ? CHANGE_FIELDS : undefined, maxDepth);
      const root = refuseErrors(subject, () => createRoot(scope));
      const reading = typeof root === "string" ? root : Reading.create(root, this.#role, this.#rows);
      if (typeof reading !== "string") {
        this.#weight += FIELD_WEIGHT * scope.fieldCount;
        return reading;
      }
      const isTooLarge = typeof root === "string" ? scope.fieldCount > MAX_FIELDS : reading !== NO_CHANGE_EVENT;
      maxDepth = scope.reachedDepth - 1;
      if (!isTooLarge || maxDepth < (isChange ? 2 : 1)) return reading;
    }
  }

  #forget(): void {
    this.#byId.clear();
    this.#byConnectSchema.clear();
    this.#weight = 0;
  }
}

function findFault(check: () => unknown): string | undefined {
  try {
    check();
    return undefined;
  } catch (error) {
    if (error instanceof SchemaError) return error.message;
    throw error;
  }
}

function refuseErrors<Result extends object>(subject: string, work: () => Result): Result | string {
  try {
    return work();
  } catch (error) {
    if (error instanceof SchemaError) return `${subject} cannot be used. ${error.message}`;
    if (error instanceof RangeError && /call stack/i.test(error.message)) return `${subject} cannot be used. It is nested too deeply.`;
    throw error;
  }
}
