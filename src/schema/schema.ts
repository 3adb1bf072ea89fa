/**
 * What the three schema formats have in common. Only a sandboxed child process may call a `SchemaFormat`, because its input comes from
 * users.
 */

export const SCHEMA_TYPES = ["AVRO", "PROTOBUF", "JSON"] as const;
export type SchemaType = (typeof SCHEMA_TYPES)[number];

/** A schema that another one refers to. */
export interface ReferencedSchema {
  /** The name that the referring text uses: a full Avro name, the path of an import, or the URL of a `$ref`. */
  readonly name: string;
  readonly text: string;
}

/** A schema with all that is needed to parse it. */
export interface SchemaSource {
  readonly type: SchemaType;
  /** The schema's text. For Protobuf it is a .proto file, or a FileDescriptorProto in base64. */
  readonly text: string;
  /** The direct and indirect references, each name once. A schema comes after those that it refers to. */
  readonly references: readonly ReferencedSchema[];
  /**
   * Whether to tolerate flaws that other registries accept and that affect no record, such as an undefined Protobuf option. In referenced
   * schemas they are always tolerated.
   */
  readonly isLenient?: boolean;
}

/**
 * The forms in which a schema can be printed. A form that applies to one schema type gives the canonical form for the other types.
 * - canonical: what is stored and compared. White space and comments do not matter. Order, defaults and docs do.
 * - normalized: canonical, and sorted wherever the order has no meaning.
 * - serialized: Protobuf's FileDescriptorProto in base64.
 * - resolved: Avro with its referenced types inlined.
 * - unextended: Protobuf without extensions and custom options.
 * - maps-last: Protobuf in which map entry types that are written as messages come after the other messages.
 * - short-maps: Protobuf with each map written as `map<K, V>`. It is for compilers that count a map's entry type as a nested message.
 * - comparable, comparable-normalized: identical for all the ways in which clients write one schema. It is only compared, and may not
 *   parse.
 */
export type SchemaForm =
  | "canonical"
  | "normalized"
  | "serialized"
  | "resolved"
  | "unextended"
  | "maps-last"
  | "short-maps"
  | "comparable"
  | "comparable-normalized";

/**
 * The positions of a Protobuf schema's map fields that come before nested messages, as opaque strings. They matter because a record names a
 * nested message by its position, and a map's entry type can shift that position. The "comparable" printed forms of a schema omit these
 * positions, so they are compared separately.
 */
export interface MapPositions {
  /**
   * The positions of the map fields whose entry types are counted when a record numbers the nested messages. `uncounted` has the positions
   * of the other map fields.
   */
  readonly counted: string;
  readonly uncounted: string;
  /**
   * True if an earlier release of Weir stored the schema. Those releases did not record whether a Protobuf map's entry type counts when
   * nested messages are numbered. Such a schema matches the same schema from any client, whichever way that client counts.
   */
  readonly isEarlier: boolean;
}

export const NO_MAPS: MapPositions = { counted: "", uncounted: "", isEarlier: false };

export const ENTITY_TYPES = ["sr_record", "sr_field"] as const;
export type EntityType = (typeof ENTITY_TYPES)[number];

export interface EntityTags {
  readonly entityType: EntityType;
  readonly entityPath: string;
  readonly tags: readonly string[];
}

export interface TagChange extends EntityTags {
  /**
   * "inherit" adds the tags if the schema has that record or field, and otherwise does nothing. "add" and "remove" fail if the schema lacks
   * it.
   */
  readonly action: "inherit" | "add" | "remove";
}

/** A record or a field of a schema, which can have tags such as PII. */
export interface Taggable {
  readonly type: EntityType;
  /** The paths by which a request may address this record or field, such as "Order.email". Responses use the first one. */
  readonly paths: readonly string[];
  readonly tags: readonly string[];
  /** The field's name, if this is a field of the outermost record. */
  readonly topLevelName?: string | undefined;
}

export interface TaggedSchema {
  readonly entities: readonly Taggable[];
  /**
   * Returns the schema's text, with the tags of the records and fields in `changed` replaced. Call it only once, because it may modify the
   * parsed schema.
   */
  print(changed: ReadonlyMap<Taggable, readonly string[]>): string;
}

/**
 * The compatibility policies for JSON Schema. LENIENT lets the reader's schema declare a new optional property, even if the writer's schema
 * allowed any value under that name.
 */
export const POLICIES = ["STRICT", "LENIENT"] as const;
export type Policy = (typeof POLICIES)[number];

/** backward: the new schema must read the data of the old one. forward: the old schema must read the data of the new one. */
export type Direction = "backward" | "forward";

export interface Incompatibility {
  /** The rule's name, which is stable and in upper case, such as READER_FIELD_MISSING_DEFAULT_VALUE. */
  readonly rule: string;
  /** The place in the schema, as its author would look for it: "Order.customer.email", "#/properties/email". */
  readonly path: string;
  /** One sentence that says what is incompatible. It calls the two schemas "the new schema" and "the old schema". */
  readonly reason: string;
  /** An imperative sentence that says how to change the new schema so that it becomes compatible. */
  readonly remedy: string;
}

/**
 * With "rest-proxy", the JSON of a record is read as Confluent's REST Proxy reads it, where that differs from what `decode` writes.
 * console/rest-proxy/README.md has the differences.
 */
export type Dialect = "rest-proxy";

/** Ends the JSON of a record that has fields which its schema lacks. It is white space, so the text is valid JSON either way. */
export const UNKNOWN_FIELDS_MARK = " ";

/** A schema or a record is wrong or beyond a limit. The message says where and why, and never holds more than a line of the input. */
export class SchemaError extends Error {
  override readonly name = "SchemaError";
}

/**
 * Each method throws a SchemaError for bad input. A *payload* is what follows the schema id in a record. With Protobuf it begins with the
 * indexes of its message.
 */
export interface SchemaFormat<Parsed> {
  parse(text: string, references: readonly ReferencedSchema[], isLenient?: boolean): Parsed;
  /**
   * Prints the schema in the given form. Parsing the result and printing it again gives the same text, except for the two "comparable"
   * forms.
   */
  print(schema: Parsed, form: SchemaForm): string;
  /** Returns at most MAX_INCOMPATIBILITIES incompatibilities, and none if the change is compatible. */
  compare(newer: Parsed, older: Parsed, direction: Direction, policy?: Policy): Incompatibility[];
  /**
   * Returns the names from which a serializer's RecordNameStrategy or TopicRecordNameStrategy may form a subject: the full name of the Avro
   * record or of each Protobuf message, or the JSON Schema's title.
   */
  listNames(schema: Parsed): string[];
  locateMaps?(schema: Parsed): MapPositions;
  openTags(schema: Parsed): TaggedSchema;
  /**
   * Decodes a record's payload to JSON text on one line, without rounding any number. A Protobuf payload normally begins with indexes that
   * name its message type. If `messageName` is given, that type is used, and the payload must have no indexes. The text ends with
   * `UNKNOWN_FIELDS_MARK` if it leaves out fields that the schema lacks.
   */
  decode(schema: Parsed, payload: Uint8Array, messageName?: string): string;
  /**
   * Encodes JSON text, as `decode` returns it, to a record's payload. For Protobuf, `messageName` selects the message type, by name or by
   * message indexes such as "1.0". The default is the first message of the file.
   */
  encode(schema: Parsed, json: string, messageName?: string, dialect?: Dialect): Uint8Array;
  /** Returns example JSON text for `encode`, for a person to fill in. */
  makeExample?(schema: Parsed, messageName?: string): string;
}
