/** The CLI options that select a schema registry, a schema file, or the schemas of record keys and values. */
import type { Command } from "commander";
import { invalidValue, usage } from "../../../base/trouble.ts";
import type { RecordPart } from "../../../schema/wire-format.ts";
import { collect } from "../subcommand-options.ts";
import type { SchemaFile } from "./schema-input.ts";

export interface FileFlags {
  readonly type?: string;
  readonly reference: readonly string[];
}

/**
 * The schema for the keys or the values of `weir produce`, given by subject name, by id, or as a file. Exactly one of `name`, `id` and
 * `file` is set.
 */
export interface PartSchema {
  readonly name: string | undefined;
  readonly id: number | undefined;
  readonly file: SchemaFile | undefined;
  readonly message: string | undefined;
}

export type RecordSchemas = Readonly<Record<RecordPart, PartSchema | undefined>>;

export type RecordSchemaFlags = {
  readonly [Name in `${RecordPart}${"Schema" | "SchemaId" | "SchemaFile" | "SchemaType" | "Message"}`]?: string;
} & { readonly [Name in `${RecordPart}Reference`]: readonly string[] };

export function withRegistryOption(command: Command, orElse = "schema.registry.url of the file, or the brokers' own"): Command {
  return command.option("--schema-registry <url>", `the URL of a schema registry (default: ${orElse})`);
}

export function withFileOptions(command: Command): Command {
  return command
    .option("--type <type>", "avro, protobuf or json (default: by the file's name or content)")
    .option("--reference <name=subject:version>", "a schema that it refers to by this name; can be repeated", collect, []);
}

export function toSchemaFile(path: string, { type, reference }: FileFlags): SchemaFile {
  return { path, type, references: reference, options: { type: "--type", reference: "--reference" } };
}

export function withRecordSchemaOptions(command: Command): Command {
  for (const part of ["value", "key"]) {
    command
      .option(`--${part}-schema <subject[:version]>`, `${part}s are JSON; encode them by this schema`)
      .option(`--${part}-schema-id <id>`, `encode ${part}s by the schema with this id`)
      .option(`--${part}-schema-file <file>`, `register this schema as TOPIC-${part}, and encode ${part}s by it`)
      .option(`--${part}-schema-type <type>`, "the type of the schema file: avro, protobuf or json (default: by its name or content)")
      .option(`--${part}-reference <name=subject:version>`, "a schema that the file refers to; can be repeated", collect, [])
      .option(`--${part}-message <name>`, "the Protobuf message (default: the first one)");
  }
  return withRegistryOption(command);
}

function readPart(part: RecordPart, flags: RecordSchemaFlags): PartSchema | undefined {
  const [name, id, path] = [flags[`${part}Schema`], flags[`${part}SchemaId`], flags[`${part}SchemaFile`]];
  const [type, references, message] = [flags[`${part}SchemaType`], flags[`${part}Reference`], flags[`${part}Message`]];
  const options = { type: `--${part}-schema-type`, reference: `--${part}-reference` };
  const choices = `--${part}-schema, --${part}-schema-id or --${part}-schema-file`;
  const count = [name, id, path].filter((each) => each !== undefined).length;
  if (count > 1) throw usage(`the ${part} has more than one schema`, `use only one of ${choices}`);
  if (count === 0 && message !== undefined) throw usage(`--${part}-message needs a schema`, `add ${choices}`);
  if (path === undefined && (type !== undefined || references.length > 0)) {
    throw usage(`${options.type} and ${options.reference} are for a file`, `add --${part}-schema-file`);
  }
  if (path === "-") throw invalidValue(`--${part}-schema-file`, path, "name a file, because stdin has the records");
  if (id !== undefined && !/^\d{1,10}$/.test(id)) throw invalidValue(`--${part}-schema-id`, id, "use the number of a schema");
  const file = path === undefined ? undefined : { path, type, references, options };
  return count === 0 ? undefined : { name, id: id === undefined ? undefined : Number(id), file, message };
}

/**
 * Parses options such as `--key-schema` and `--value-schema-file`. Returns undefined if they name no schema. Throws the error "usage" for
 * an invalid combination.
 */
export function readRecordSchemas(flags: RecordSchemaFlags, hasKeys: boolean): RecordSchemas | undefined {
  const [key, value] = [readPart("key", flags), readPart("value", flags)];
  if (key !== undefined && !hasKeys) throw usage("the key has a schema, and lines have no key", "add --key-separator");
  return (key ?? value) === undefined ? undefined : { key, value };
}
