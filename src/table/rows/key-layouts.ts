/**
 * Reduces a key's schema to its *layout*, the parts that decide the bytes of the key's fields. Only parts that are known not to affect
 * those bytes are left out: comments, defaults and the width of integers. Any other change of the schema gives another layout.
 */
import { isObject, tryParseJson } from "../../base/text/json.ts";
import type { SchemaSource } from "../../schema/schema.ts";
import { type KeyForm, MAX_KEY_NAME_LENGTH } from "./key-history.ts";

const WITHOUT_EFFECT = /^(?:(?:connect\.)?(?:doc|default|version)|aliases|description|optional)$/;
const INTEGER = /^(?:int|long|int(?:8|16|32|64))$/;
const MAX_DEPTH = 64;

export type KeyLayout = Pick<KeyForm, "name" | "layout">;

export const hashLayout = (text: string): string => Bun.hash.wyhash(text).toString(16);

/**
 * Returns the record name and the layout hash of a key's schema. The type "CONNECT" is for the schemas that Kafka Connect's JsonConverter
 * embeds.
 */
export function describeKeySchema(type: SchemaSource["type"] | "CONNECT", texts: readonly string[]): KeyLayout {
  const reduced = texts.map((text) => (type === "PROTOBUF" ? reduceProtobuf(text) : reduceJson(tryParseJson(text) ?? text, "type", 0)));
  const name = type === "PROTOBUF" ? findMessageName(reduced[0] as string) : findRecordName(reduced[0]);
  return { name: name.slice(0, MAX_KEY_NAME_LENGTH), layout: hashLayout(JSON.stringify([type, reduced])) };
}

/**
 * Returns a copy of a schema's JSON without the parts that do not affect the bytes of a key, such as docs and defaults. `key` is the name
 * of the JSON member whose value is `value`.
 */
function reduceJson(value: unknown, key: string, depth: number): unknown {
  if (typeof value === "string") return (key === "type" || key === "connect.type") && INTEGER.test(value) ? "long" : value;
  if (depth >= MAX_DEPTH) return null;
  if (Array.isArray(value)) return value.map((item) => reduceJson(item, key, depth + 1));
  if (!isObject(value)) return value;
  // Inside JSON Schema's `properties`, all members are kept. They are field names there, so a field called "description" must not be
  // dropped as an annotation.
  const kept = Object.entries(value).filter(([name]) => key === "properties" || !WITHOUT_EFFECT.test(name));
  return Object.fromEntries(kept.map(([name, item]) => [name, reduceJson(item, name, depth + 1)]));
}

function reduceProtobuf(text: string): string {
  return text
    .replace(/\/\/.*/g, "")
    .replace(/\b([su]?int)32\b/g, (_, kind) => `${kind}64`)
    .replace(/\s+/g, " ");
}

function findRecordName(schema: unknown): string {
  const { namespace, name, title } = isObject(schema) ? schema : ({} as Record<string, unknown>);
  const own = name ?? title;
  if (typeof own !== "string") return "";
  return typeof namespace === "string" && !own.includes(".") ? `${namespace}.${own}` : own;
}

function findMessageName(text: string): string {
  return [/\bpackage ([\w.]+)/, /\bmessage (\w+)/].flatMap((pattern) => pattern.exec(text)?.[1] ?? []).join(".");
}
