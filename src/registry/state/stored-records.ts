/**
 * The records of `_schemas`, in the format of Confluent's registry. Keys and values are JSON. A null value deletes its key.
 *
 * | Key, with its fields in this order                          | Value                                                                       |
 * |-------------------------------------------------------------|-----------------------------------------------------------------------------|
 * | `{"keytype":"SCHEMA","subject":S,"version":V,"magic":1}`    | `subject`, `version`, `id`, `schema`, `deleted`; perhaps `guid`,            |
 * |                                                             | `schemaType` (absent: AVRO), `references`, `metadata`, `ruleSet`            |
 * | `{"keytype":"CONFIG","subject":S or null,"magic":0}`        | `compatibilityLevel`, `normalize`, `alias` and others                       |
 * | `{"keytype":"MODE","subject":S or null,"magic":0}`          | `mode`                                                                      |
 * | `{"keytype":"DELETE_SUBJECT","subject":S,"magic":0}`        | `version`: those up to it are soft-deleted. Weir only reads this type       |
 * | `{"keytype":"CLEAR_SUBJECT","subject":S or null,"magic":0}` | The soft-deleted versions are gone. Weir only reads this type               |
 *
 * Records of other types stay in the topic and have no effect. Unknown fields of a value are kept when Weir rewrites it.
 */
import { isObject, type JsonObject, tryParseJson } from "../../base/text/json.ts";
import { DecodeError } from "../../protocol/codec-error.ts";
import { MAX_DEPTH } from "../../schema/limits.ts";

export interface Reference {
  readonly name: string;
  readonly subject: string;
  readonly version: number;
}

/** The content that a schema id identifies. */
export interface SchemaContent {
  /** The schema type, such as "AVRO". It is any string, because another registry may have stored a type that Weir cannot parse. */
  readonly type: string;
  readonly text: string;
  readonly references: readonly Reference[];
  readonly metadata: JsonObject | undefined;
  readonly ruleSet: JsonObject | undefined;
}

export interface SchemaValue {
  readonly id: number;
  readonly guid: string | undefined;
  readonly content: SchemaContent;
  readonly isDeleted: boolean;
  readonly unknownFields: JsonObject | undefined;
}

export type SettingKind = "CONFIG" | "MODE";

export type StoredRecord =
  | { readonly kind: "SCHEMA"; readonly subject: string; readonly version: number; readonly value: SchemaValue | null }
  /** The subject "" stands for the whole registry. */
  | { readonly kind: SettingKind; readonly subject: string; readonly value: JsonObject | null };

export type ReadRecord =
  | StoredRecord
  | { readonly kind: "DELETE_SUBJECT"; readonly subject: string; readonly version: number }
  | { readonly kind: "CLEAR_SUBJECT"; readonly subject: string };

export const NO_REFERENCES: readonly Reference[] = [];
export const MAX_INT32 = 2 ** 31 - 1;
export const RULE_LISTS = ["migrationRules", "domainRules", "encodingRules"] as const;
/** The values that Java's client assumes for a rule without these fields. */
export const RULE_DEFAULTS = { kind: "TRANSFORM", mode: "WRITEREAD" } as const;

export function formatKey(record: StoredRecord): string {
  const { kind: keytype, subject } = record;
  if (record.kind === "SCHEMA") return JSON.stringify({ keytype, subject, version: record.version, magic: 1 });
  return JSON.stringify({ keytype, subject: subject === "" ? null : subject, magic: 0 });
}

export function formatValue(record: StoredRecord): string | null {
  if (record.value === null) return null;
  if (record.kind !== "SCHEMA") return JSON.stringify(record.value);
  const { subject, version } = record;
  const { id, guid, content, isDeleted, unknownFields } = record.value;
  return JSON.stringify({ subject, version, id, guid, ...showContent(content), deleted: isDeleted, ...unknownFields });
}

/** Returns a schema's JSON fields, which are the same in `_schemas` and in the REST API. */
export function showContent({ type, text, references, metadata, ruleSet }: SchemaContent) {
  return {
    schemaType: type === "AVRO" ? undefined : type,
    references: references.length === 0 ? undefined : references,
    metadata,
    ruleSet,
    schema: text,
  };
}

/**
 * Parses the key and the value of one `_schemas` record. Returns undefined for a record that has no effect, such as one of an unknown type.
 * Throws a DecodeError if it is malformed.
 */
export function parseRecord(keyText: string, valueText: string | null): ReadRecord | undefined {
  const key = parseObject(keyText, "key");
  const kind = key.keytype;
  if (kind !== "SCHEMA" && kind !== "CONFIG" && kind !== "MODE" && kind !== "DELETE_SUBJECT" && kind !== "CLEAR_SUBJECT") return undefined;
  const subject = expectText(key.subject ?? "", "subject");
  // Some registries write the text "null" or no bytes for a deletion.
  const value = valueText === null || valueText === "" || valueText === "null" ? null : parseObject(valueText, "value");
  if (kind === "SCHEMA") return { kind, subject, version: expectInt(key.version, "version"), value: value && toSchemaValue(value) };
  if (kind === "CONFIG" || kind === "MODE") return { kind, subject, value };
  if (value === null) return undefined;
  return kind === "CLEAR_SUBJECT" ? { kind, subject } : { kind, subject, version: expectInt(value.version, "version") };
}

function toSchemaValue(value: JsonObject): SchemaValue {
  const { subject: _subject, version: _version, id, guid, schemaType, references, metadata, ruleSet, schema, deleted, ...rest } = value;
  return {
    id: expectInt(id, "id"),
    guid: typeof guid === "string" ? guid.toLowerCase() : undefined,
    content: {
      type: expectText(schemaType ?? "AVRO", "schemaType"),
      text: expectText(schema, "schema"),
      references: Array.isArray(references) && references.length > 0 ? references.map(toReference) : NO_REFERENCES,
      metadata: isObject(metadata) ? metadata : undefined,
      ruleSet: isObject(ruleSet) ? ruleSet : undefined,
    },
    isDeleted: deleted === true,
    unknownFields: Object.keys(rest).length === 0 ? undefined : rest,
  };
}

function toReference(value: unknown): Reference {
  const { name, subject, version } = isObject(value) ? value : ({} as JsonObject);
  return {
    name: expectText(name, "the name of a reference"),
    subject: expectText(subject, "the subject of a reference"),
    version: version === -1 ? version : expectInt(version, "the version of a reference"),
  };
}

function parseObject(text: string, what: string): JsonObject {
  const value = tryParseJson(text);
  if (value === undefined) throw new DecodeError(`the ${what} is not JSON`);
  if (!isObject(value) || isTooDeep(value)) throw new DecodeError(`the ${what} is not a JSON object of at most ${MAX_DEPTH} levels`);
  return value;
}

/** Returns whether the value is nested more than `levels` deep. `JSON.parse` accepts any depth, but `JSON.stringify` does not. */
export function isTooDeep(value: unknown, levels = MAX_DEPTH): boolean {
  if (typeof value !== "object" || value === null) return false;
  // Arrays are not passed to Object.values, which takes a second for a million items.
  return levels === 0 || (Array.isArray(value) ? value : Object.values(value)).some((inner) => isTooDeep(inner, levels - 1));
}

function expectText(value: unknown, what: string): string {
  if (typeof value !== "string") throw new DecodeError(`${what} is not a string`);
  return value;
}

function expectInt(value: unknown, what: string): number {
  if (typeof value === "number" && Number.isInteger(value) && value >= 0 && value <= MAX_INT32) return value;
  throw new DecodeError(`${what} is not a number from 0 to ${MAX_INT32}`);
}
