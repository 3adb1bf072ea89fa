/**
 * Computes the two kinds of schema GUID from a schema's content: Weir's own hash, and that of Confluent's registry. Produced records carry
 * these GUIDs, so neither function may ever change.
 */
import { createHash, type Hash } from "node:crypto";
import { isObject, type JsonObject } from "../../base/text/json.ts";
import { getContext } from "../../schema/subject-names.ts";
import { RULE_DEFAULTS, RULE_LISTS, type SchemaContent } from "./stored-records.ts";

/**
 * Computes Weir's own hash of a schema. If the schema has references, the context of `subject` is hashed too, because the same references
 * name other schemas in another context.
 */
export function digestContent(subject: string, { type, text, references, metadata, ruleSet }: SchemaContent): string {
  const context = references.length === 0 ? undefined : getContext(subject);
  return toUuid(
    createHash("sha256")
      .update(JSON.stringify([type, context, references, metadata, ruleSet]))
      .update(text),
  );
}

/**
 * The GUID that Confluent's registry computes and does not store. It is the MD5 of these parts, without separators. Texts are UTF-8, absent
 * ones are empty, and maps and sets are sorted.
 *
 * | Part           | Bytes                                                                                                          |
 * |----------------|----------------------------------------------------------------------------------------------------------------|
 * | the text       |                                                                                                                |
 * | each reference | name, subject, and the version in 4 bytes, big-endian                                                          |
 * | metadata       | the byte 1, each path with its tags, each property with its value, each sensitive name                         |
 * | rule set       | the byte 1, the rules of each list, `enableAt`                                                                 |
 * | a rule         | name, doc, kind, mode, type, tags, each parameter with its value, expr, onSuccess, onFailure, 1 if disabled    |
 */
export function computeContentGuid({ text, references, metadata, ruleSet }: SchemaContent): string {
  const hash = createHash("md5").update(text);
  for (const { name, subject, version } of references) {
    const number = Buffer.alloc(4);
    number.writeInt32BE(version);
    hash.update(name).update(subject).update(number);
  }
  const parts = [
    metadata && [PRESENT, metadata.tags, metadata.properties, metadata.sensitive],
    ruleSet && [PRESENT, ...RULE_LISTS.flatMap((name) => [ruleSet[name]].flat().filter(isObject).flatMap(listRuleParts)), ruleSet.enableAt],
  ];
  for (const part of parts.flat()) hash.update(toText(part));
  return toUuid(hash);
}

const PRESENT = "\x01";

function listRuleParts({ name, doc, kind, mode, type, tags, params, expr, onSuccess, onFailure, disabled }: JsonObject): unknown[] {
  const head = [name, doc, kind ?? RULE_DEFAULTS.kind, mode ?? RULE_DEFAULTS.mode, type];
  return [...head, tags, params, expr, onSuccess, onFailure, disabled === true ? PRESENT : undefined];
}

function toText(value: unknown): string {
  if (Array.isArray(value)) return [...new Set(value.map(toText))].sort().join("");
  if (!isObject(value)) return String(value ?? "");
  const keys = Object.keys(value).sort();
  return keys.map((key) => key + toText(value[key])).join("");
}

function toUuid(hash: Hash): string {
  const hex = hash.digest("hex");
  return [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20), hex.slice(20, 32)].join("-");
}
