/** Parses the input of `weir schema`: version names, references, and schema files. */
import { extname } from "node:path";
import { tryParseJson } from "../../../base/text/json.ts";
import { decodeTextFile } from "../../../base/text/text-file.ts";
import { codeOf, invalidValue, messageOf, mistake, usage } from "../../../base/trouble.ts";
import type { Reference, Schema } from "../../../client/registry/answers.ts";
import { qualifyReference, type RegistryClient, type VersionName } from "../../../client/registry/registry-client.ts";
import { MAX_SCHEMA_BYTES } from "../../../schema/limits.ts";
import { SCHEMA_TYPES, type SchemaType } from "../../../schema/schema.ts";
import { trySplitVersion } from "../../../schema/subject-names.ts";

export interface SchemaFile {
  /** The path of the schema file, or "-" for stdin. */
  readonly path: string;
  readonly type: string | undefined;
  /** The values of `--reference`: the schemas that this file refers to, each as "NAME=SUBJECT[:VERSION]". */
  readonly references: readonly string[];
  /** The names of the command-line options that `type` and `references` came from, for error messages. */
  readonly options: { readonly type: string; readonly reference: string };
}

/** The maximum size of a schema file. It fits the largest schema in UTF-16, with carriage returns. */
const MAX_FILE_BYTES = 4 * MAX_SCHEMA_BYTES;
const EXTENSIONS: ReadonlyMap<string, SchemaType> = new Map([
  [".avsc", "AVRO"],
  [".proto", "PROTOBUF"],
]);

/** Parses "SUBJECT", "SUBJECT:3" or "SUBJECT:latest". Throws Trouble "usage". */
export function parseVersionName(option: string, text: string): { readonly subject: string; readonly version: VersionName | undefined } {
  const named = trySplitVersion(text);
  if (named !== undefined) return named;
  throw invalidValue(option, text, "a version is a number of at least 1, or latest");
}

/** Decodes a schema file, with LF line endings. Throws the Trouble "usage" if the file is empty or is not text. */
export function decodeSchemaText(name: string, bytes: Uint8Array): string {
  const text = decodeTextFile(bytes, (problem, remedy) => usage(`${name} ${problem}`, remedy)).replace(/\r+\n?/g, "\n");
  if (text.trim() === "") throw usage(`${name} is empty`, "name a file with a schema");
  return text;
}

/**
 * Guesses a schema's type from its file name or its text. Returns undefined if the text fits no type, or fits both Avro and JSON Schema, as
 * {"type":"string"} does.
 */
export function inferType(path: string, text: string): SchemaType | undefined {
  const byName = EXTENSIONS.get(extname(path).toLowerCase());
  if (byName !== undefined) return byName;
  const start = text.replace(/^(?:\s+|\/\/[^\n]*|\/\*.*?\*\/)*/s, "");
  if (/^(?:syntax|edition|package|import|option|message|enum|service|extend)\b/.test(start)) return "PROTOBUF";
  if (/^["[]/.test(start)) return "AVRO";
  const value = tryParseJson(start);
  if (typeof value === "boolean") return "JSON";
  // If the text is not valid JSON, the schema type is guessed from keywords. The schema can then be sent to the registry, which reports
  // where the syntax error is.
  if (typeof value !== "object" || value === null) {
    if (/"\$schema"/.test(start)) return "JSON";
    if (/"(?:fields|symbols)"\s*:/.test(start)) return "AVRO";
    return /"properties"\s*:/.test(start) ? "JSON" : undefined;
  }
  const { type: named } = value as { readonly type?: unknown };
  const type = typeof named === "string" ? named : "";
  const keys = Object.keys(value);
  if (keys.includes("$schema") || Array.isArray(named) || /^(?:object|integer|number)$/.test(type)) return "JSON";
  if (keys.includes("logicalType") || /^(?:record|error|enum|fixed|map|int|long|float|double|bytes)$/.test(type)) return "AVRO";
  return keys.some((key) => /^(?:\$\w+|properties|definitions|(?:one|any|all)Of|enum|const|format|pattern|m(?:in|ax)\w+)$/.test(key))
    ? "JSON"
    : undefined;
}

async function readBytes(name: string, path: string): Promise<Uint8Array> {
  if (path === "-" && process.stdin.isTTY) throw usage("no schema was given", "name a file, or pipe the schema into the command");
  const chunks: Uint8Array[] = [];
  let sizeBytes = 0;
  try {
    for await (const chunk of (path === "-" ? Bun.stdin : Bun.file(path)).stream()) {
      chunks.push(chunk);
      sizeBytes += chunk.length;
      if (sizeBytes > MAX_FILE_BYTES) break;
    }
  } catch (cause) {
    const message = `cannot read ${name}: ${codeOf(cause) ?? messageOf(cause)}`;
    throw mistake("schema-file-unreadable", message, "name a file that this user may read");
  }
  if (sizeBytes > MAX_FILE_BYTES) throw usage(`${name} is too large`, `a schema has at most ${MAX_SCHEMA_BYTES} bytes`);
  return Buffer.concat(chunks);
}

/** Reads a schema file for `subject`, determines its type, and resolves its references. Rejects with a Trouble. */
export async function readSchemaFile(registry: RegistryClient, subject: string, file: SchemaFile): Promise<Schema> {
  const { path, options } = file;
  const given = file.type === undefined ? undefined : SCHEMA_TYPES.find((type) => type === file.type?.toUpperCase());
  if (file.type !== undefined && given === undefined) throw invalidValue(options.type, file.type, "use avro, protobuf or json");
  const name = path === "-" ? "the standard input" : path;
  const schema = decodeSchemaText(name, await readBytes(name, path));
  const schemaType = given ?? inferType(path, schema);
  if (schemaType === undefined) throw usage(`the type of the schema in ${name} is not clear`, `add ${options.type} avro, protobuf or json`);
  const references: Reference[] = [];
  for (const text of file.references) {
    const [, referenceName, target] = /^([^=]+)=(.+)$/s.exec(text) ?? [];
    if (referenceName === undefined || target === undefined) throw invalidValue(options.reference, text, "write NAME=SUBJECT:VERSION");
    const { subject: referenced, version } = parseVersionName(options.reference, target);
    const number =
      typeof version === "number" ? version : (await registry.readVersion(qualifyReference(subject, referenced), "latest")).version;
    references.push({ name: referenceName, subject: referenced, version: number });
  }
  return { schemaType, schema, references };
}
