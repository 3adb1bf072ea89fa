/** The `SchemaFormat` for JSON Schema. README.md says which schemas are accepted, and which changes are compatible. */
import { type ExactJson, parseExactJson, printExactJson, sortKeys } from "../exact-json.ts";
import { MAX_DECODED_BYTES, MAX_REFERENCED_BYTES, MAX_REFERENCES, MAX_SCHEMA_BYTES } from "../limits.ts";
import { SchemaError, type SchemaFormat } from "../schema.ts";
import { buildGraph, type SchemaGraph } from "./build-graph.ts";
import { compareSchemas } from "./compare/compare-schemas.ts";
import { PropertyDefaults } from "./defaults.ts";
import { Documents } from "./documents.ts";
import { findDraft } from "./drafts.ts";
import { makeExample } from "./example.ts";
import { RecordValidator } from "./record-validator.ts";
import { openTags } from "./tags.ts";

export interface ParsedJsonSchema {
  readonly json: ExactJson;
  readonly graph: SchemaGraph;
}

/**
 * The compiled validator of each JSON Schema. It is compiled when the first record is encoded, so that registering a schema does not pay
 * for it.
 */
const validators = new WeakMap<SchemaGraph, RecordValidator>();
const defaults = new WeakMap<SchemaGraph, PropertyDefaults>();

export const jsonFormat: SchemaFormat<ParsedJsonSchema> = {
  parse(text, references, isLenient = false) {
    checkSize("The schema", Buffer.byteLength(text), MAX_SCHEMA_BYTES);
    if (references.length > MAX_REFERENCES) {
      throw new SchemaError(`The schema has ${references.length} references. The limit is ${MAX_REFERENCES}.`);
    }
    const referencedBytes = references.reduce((sum, reference) => sum + Buffer.byteLength(reference.text), 0);
    checkSize("The text of the references", referencedBytes, MAX_REFERENCED_BYTES);
    const documents = new Documents(text, references, isLenient);
    return { json: documents.root.json, graph: buildGraph(documents) };
  },

  print: ({ json }, form) => printExactJson(form === "normalized" || form === "comparable-normalized" ? sortKeys(json) : json),

  compare: (newer, older, direction, policy) =>
    refuseOverflow("The schemas are nested too deeply to be compared.", () =>
      compareSchemas(newer.graph.root, older.graph.root, direction, policy),
    ),

  listNames({ json }) {
    const title = json instanceof Map ? json.get("title") : undefined;
    return typeof title === "string" && title !== "" ? [title] : [];
  },

  openTags: ({ json }) => openTags(json),

  makeExample: ({ graph }) => printExactJson(makeExample(graph.root)),

  decode(_schema, payload) {
    checkSize("The record", payload.length, MAX_DECODED_BYTES);
    return printExactJson(parseExactJson(decodeUtf8(payload), "The record"));
  },

  encode({ graph, json: schema }, json, _messageName, dialect) {
    checkSize("The record", Buffer.byteLength(json), MAX_DECODED_BYTES);
    const record = parseExactJson(json, "The record");
    const text = refuseOverflow("The schema is too large to check a record against it.", () => {
      if (!validators.has(graph)) validators.set(graph, new RecordValidator(graph));
      const validator = validators.get(graph)!;
      validator.check(record, json.length);
      const sent = printExactJson(record);
      // Add the defaults of missing properties only where Confluent's REST Proxy would. It adds none for schemas of draft 2019-09 or later,
      // for which it uses a different validator library.
      if (dialect !== "rest-proxy" || findDraft(schema, "#") >= 2019) return sent;
      if (!defaults.has(graph)) defaults.set(graph, new PropertyDefaults(graph));
      if (!defaults.get(graph)!.addTo(record, Buffer.byteLength(sent))) return sent;
      const completed = printExactJson(record);
      // The added defaults can violate a keyword such as `maxProperties`. The record is then encoded without them. Otherwise a topic with
      // schema validation would reject a record that was valid as it was sent.
      return validator.accepts(record, completed.length) ? completed : sent;
    });
    return new TextEncoder().encode(text);
  },
};

function checkSize(subject: string, sizeBytes: number, maxBytes: number): void {
  if (sizeBytes > maxBytes) throw new SchemaError(`${subject} has ${sizeBytes} bytes. The limit is ${maxBytes}.`);
}

function decodeUtf8(payload: Uint8Array): string {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(payload);
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    throw new SchemaError("The record is not valid UTF-8, so it is not JSON.");
  }
}

/**
 * Runs `work`, and turns a stack overflow into a SchemaError. A chain of references can be much deeper than the schema's text, and ajv
 * follows it by recursion.
 */
function refuseOverflow<Result>(refusal: string, work: () => Result): Result {
  try {
    return work();
  } catch (error) {
    throw error instanceof RangeError && error.message.includes("call stack") ? new SchemaError(refusal) : error;
  }
}
