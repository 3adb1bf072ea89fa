/** Implements `SchemaDecoder` with a sandboxed child process. The child is not trusted, so the structure of each result is validated. */
import { tryParseJson } from "../../base/text/json.ts";
import { nonRetryable, type Trouble } from "../../base/trouble.ts";
import { BrokenProtocol } from "../../machine/child-frames.ts";
import { startConfinedProcess } from "../../machine/confined-process.ts";
import { listRunningProgram } from "../../machine/own-program.ts";
import { MAX_INCOMPATIBILITIES, MAX_REFERENCED_BYTES, MAX_REFERENCES, MAX_SCHEMA_BYTES } from "../limits.ts";
import {
  type Dialect,
  type Direction,
  ENTITY_TYPES,
  type EntityTags,
  type Incompatibility,
  type MapPositions,
  type Policy,
  type SchemaForm,
  type SchemaSource,
  type TagChange,
} from "../schema.ts";
import type { Converted, SchemaDecoder } from "../schema-decoder.ts";
import { DECODER_SUBCOMMAND, KEEP_PRIORITY_FLAG } from "./decoder-subcommand.ts";
import { type DecoderParts, Dispatcher } from "./dispatcher.ts";
import { encodeSource, MAX_LIST_BYTES, type Task } from "./frames.ts";
import { Job, type RecordInput } from "./job.ts";
import { RecentRefusals } from "./recent-refusals.ts";

/** Creates the schema decoder. Its child process starts at the first call of one of its methods. */
export function openSchemaDecoder(parts: Omit<DecoderParts, "start">, keepsPriority = false): SchemaDecoder {
  return new ProcessDecoder({
    ...parts,
    start: (listener) =>
      startConfinedProcess([...listRunningProgram(), DECODER_SUBCOMMAND, ...(keepsPriority ? [KEEP_PRIORITY_FLAG] : [])], listener),
  });
}

export class ProcessDecoder implements SchemaDecoder {
  readonly #clock: DecoderParts["clock"];
  readonly #dispatcher: Dispatcher;
  readonly #refusals: RecentRefusals;

  constructor(parts: DecoderParts) {
    this.#clock = parts.clock;
    this.#dispatcher = new Dispatcher(parts);
    this.#refusals = new RecentRefusals(parts.clock);
  }

  print(schema: SchemaSource, form: SchemaForm): Promise<string> {
    return this.#ask({ verb: "print", form }, [schema], String);
  }

  async compare(newer: SchemaSource, older: SchemaSource, direction: Direction, policy?: Policy): Promise<readonly Incompatibility[]> {
    if (newer.type !== older.type) throw invalid(`A schema of the type ${newer.type} cannot be compared with one of ${older.type}.`);
    return this.#ask({ verb: "compare", direction, policy }, [newer, older], (body) =>
      readList(body).slice(0, MAX_INCOMPATIBILITIES).map(readIncompatibility),
    );
  }

  listNames(schema: SchemaSource): Promise<readonly string[]> {
    return this.#ask({ verb: "listNames" }, [schema], (body) => readList(body).map(readString));
  }

  listFields(schema: SchemaSource): Promise<readonly string[]> {
    return this.#ask({ verb: "listFields" }, [schema], (body) => readList(body).map(readString));
  }

  locateMaps(schema: SchemaSource): Promise<MapPositions> {
    return this.#ask({ verb: "locateMaps" }, [schema], (body) => {
      const [counted, uncounted, isEarlier] = readList(body);
      return { counted: readString(counted), uncounted: readString(uncounted), isEarlier: isEarlier === true };
    });
  }

  listTags(schema: SchemaSource): Promise<readonly EntityTags[]> {
    return this.#ask({ verb: "listTags" }, [schema], (body) => readList(body).map(readEntityTags));
  }

  changeTags(schema: SchemaSource, changes: readonly TagChange[]): Promise<string> {
    return this.#ask({ verb: "changeTags", changes }, [schema], String);
  }

  decode(schema: SchemaSource, payloads: readonly Uint8Array[], messageName?: string): Promise<readonly Converted<string>[]> {
    return this.#run({ verb: "decode", messageName }, [schema], payloads, (body) => {
      if (body.includes(0x0a)) throw new BrokenProtocol("a record of several lines");
      return body.toString();
    });
  }

  encode(
    schema: SchemaSource,
    texts: readonly string[],
    messageName?: string,
    dialect?: Dialect,
  ): Promise<readonly Converted<Uint8Array>[]> {
    return this.#run({ verb: "encode", messageName, dialect }, [schema], texts, (body) => new Uint8Array(body));
  }

  makeExample(schema: SchemaSource, messageName?: string): Promise<string> {
    return this.#ask({ verb: "makeExample", messageName }, [schema], String);
  }

  close(): void {
    this.#dispatcher.close();
  }

  async #ask<Value>(task: Task, sources: readonly SchemaSource[], readValue: (body: Buffer) => Value): Promise<Value> {
    const [result] = await this.#run(task, sources, [], readValue);
    return (result as { readonly value: Value }).value;
  }

  async #run<Value>(
    task: Task,
    sources: readonly SchemaSource[],
    records: readonly RecordInput[],
    readValue: (body: Buffer) => Value,
  ): Promise<Converted<Value>[]> {
    const startMs = this.#clock.monotonicMs();
    for (const source of sources) checkSource(source);
    const schemas = sources.map(encodeSource);
    try {
      return await new Promise<Converted<Value>[]>((resolve, reject) =>
        this.#dispatcher.submit(new Job({ task, schemas, records, readValue, resolve, reject }, this.#refusals)),
      );
    } finally {
      this.#dispatcher.metrics.jobSeconds.observe((this.#clock.monotonicMs() - startMs) / 1_000);
    }
  }
}

const invalid = (message: string): Trouble => nonRetryable("schema-invalid", message);

function checkSource({ text, references }: SchemaSource): void {
  const bytes = Buffer.byteLength(text);
  if (bytes > MAX_SCHEMA_BYTES) throw invalid(`The schema has ${bytes} bytes. The limit is ${MAX_SCHEMA_BYTES}.`);
  if (references.length > MAX_REFERENCES) throw invalid(`The schema has ${references.length} references. The limit is ${MAX_REFERENCES}.`);
  const referencedBytes = references.reduce((sum, reference) => sum + Buffer.byteLength(reference.text), 0);
  if (referencedBytes > MAX_REFERENCED_BYTES) {
    throw invalid(`The references of the schema have ${referencedBytes} bytes. The limit is ${MAX_REFERENCED_BYTES}.`);
  }
  if (!text.isWellFormed() || !references.every((reference) => reference.text.isWellFormed())) {
    throw invalid("The schema or one of its references is not valid Unicode. It has half of a surrogate pair.");
  }
}

function readList(body: Buffer): unknown[] {
  if (body.length > MAX_LIST_BYTES) throw new BrokenProtocol(`a list of ${body.length} bytes`);
  const list = tryParseJson(body.toString());
  if (Array.isArray(list)) return list;
  throw new BrokenProtocol("something other than a list");
}

function readString(value: unknown): string {
  if (typeof value !== "string") throw new BrokenProtocol("something other than a text");
  return value;
}

function readEntityTags(value: unknown): EntityTags {
  const { entityType: type, entityPath, tags } = (value ?? {}) as Record<string, unknown>;
  const entityType = ENTITY_TYPES.find((known) => known === type);
  if (entityType === undefined || !Array.isArray(tags)) throw new BrokenProtocol("something other than tags");
  return { entityType, entityPath: readString(entityPath), tags: tags.map(readString) };
}

function readIncompatibility(value: unknown): Incompatibility {
  const { rule, path, reason, remedy } = (value ?? {}) as Record<string, unknown>;
  return { rule: readString(rule), path: readString(path), reason: readString(reason), remedy: readString(remedy) };
}
