/** Which draft a JSON Schema uses, and whether it follows that draft's meta-schema. */
import Ajv, { type Options, type ValidateFunction } from "ajv";
import Ajv2019 from "ajv/dist/2019.js";
import Ajv2020 from "ajv/dist/2020.js";
import draft6 from "ajv/dist/refs/json-schema-draft-06.json";
import Ajv4 from "ajv-draft-04";
import draft4 from "ajv-draft-04/dist/refs/json-schema-draft-04.json";
import type { ExactJson } from "../exact-json.ts";
import { SchemaError } from "../schema.ts";
import { clip, show, toPlain } from "./values.ts";

export type Draft = 4 | 6 | 7 | 2019 | 2020;

const DRAFT_URI = /^(?:https?:\/\/)?(?:www\.)?json-schema\.org\/draft[-/]0?([^/#]+)/;
const DRAFTS = new Map<string, Draft>([
  ["4", 4],
  ["6", 6],
  ["7", 7],
  ["2019-09", 2019],
  ["2020-12", 2020],
]);

/**
 * Returns the draft that `$schema` names, or draft 7 if it names none. A `$schema` with somebody's own meta-schema also means draft 7, and
 * is never fetched.
 */
export function findDraft(schema: ExactJson, path: string): Draft {
  const uri = schema instanceof Map ? schema.get("$schema") : undefined;
  const name = typeof uri === "string" ? DRAFT_URI.exec(uri.trim())?.[1] : undefined;
  const draft = DRAFTS.get(name ?? "7");
  if (draft) return draft;
  throw new SchemaError(`The draft ${show(uri!)} at ${path}/$schema is not supported. Use draft 4, 6, 7, 2019-09 or 2020-12.`);
}

/**
 * The meta-schemas that do not come from ajv. The one of draft 4 is relaxed to allow `"required": []`, which generators write and only that
 * draft forbids.
 */
const OWN_META_SCHEMAS: Partial<Record<Draft, object>> = {
  4: { ...draft4, definitions: { ...draft4.definitions, stringArray: draft6.definitions.stringArray } },
  6: draft6,
};

const metaSchemas = new Map<Draft, ValidateFunction>();

export function checkAgainstMetaSchema(schema: ExactJson, draft: Draft, path: string): void {
  const validate = metaSchemas.getOrInsertComputed(draft, () => compileMetaSchema(draft));
  if (validate(toPlain(schema))) return;
  // Where the meta-schema allows several alternatives, each of them reports an error. The error with the longest path most likely belongs
  // to the alternative that the author meant.
  const error = validate.errors!.reduce((best, next) => (next.instancePath.length > best.instancePath.length ? next : best));
  const allowed = error.keyword === "enum" ? ` (${error.params.allowedValues.join(", ")})` : "";
  const problem = error.message!.replace("object,boolean", "a schema (an object or a boolean)");
  const name = [...DRAFTS].find(([, known]) => known === draft)![0];
  throw new SchemaError(`The schema is not valid in draft ${name}: ${path}${clip(error.instancePath, 300)} ${problem}${allowed}.`);
}

function compileMetaSchema(draft: Draft): ValidateFunction {
  const options: Options = { strict: false, validateFormats: false, validateSchema: false, logger: false, code: { optimize: false } };
  const own = OWN_META_SCHEMAS[draft];
  const ajv = new { 4: Ajv4, 6: Ajv, 7: Ajv, 2019: Ajv2019, 2020: Ajv2020 }[draft]({ ...options, meta: own === undefined });
  // ajv needs quadratic time for `uniqueItems`, and a repeated value in "enum" or "required" does no harm.
  ajv.removeKeyword("uniqueItems");
  return own === undefined ? (ajv.getSchema(ajv.defaultMeta() as string) as ValidateFunction) : ajv.compile(own);
}
