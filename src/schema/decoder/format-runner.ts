/** In the schema decoder's process: runs requests with the Avro, Protobuf or JSON Schema code, and caches parsed schemas. */
import type { Clock } from "../../base/clock.ts";
import { LruCache } from "../../base/collections/lru-cache.ts";
import { messageOf, stackOf } from "../../base/trouble.ts";
import { NO_MAPS, SchemaError, type SchemaFormat, type SchemaType } from "../schema.ts";
import { changeTags, listTags } from "../tags.ts";
import {
  type AnswerKind,
  decodeRequest,
  decodeSource,
  encodeAnswer,
  hasRecords,
  isStepwise,
  MAX_LIST_BYTES,
  MAX_VALUE_BYTES,
  type Task,
} from "./frames.ts";

export type Formats = Readonly<Partial<Record<SchemaType, SchemaFormat<unknown>>>>;

interface Parsed {
  readonly format: SchemaFormat<unknown>;
  readonly schema: unknown;
}

/**
 * How long the decoder process converts the records of one request without a break. The remaining records are then queued again, so that
 * other jobs can run.
 */
const SLICE_MS = 50;
/** The most bytes of answers that wait for a write. */
const UNSENT_BYTES = 64 * 1024;
const MAX_CACHED_SCHEMAS = 256;
/** The size limit of the cache, in characters of schema text. A parsed schema can be 70 times larger. */
const MAX_CACHED_CHARACTERS = 2 * 1024 ** 2;
/**
 * The maximum weight of one schema in the cache. A larger schema counts as this large, so that both schemas of a comparison stay cached.
 */
const MAX_COUNTED_CHARACTERS = MAX_CACHED_CHARACTERS / 2;

export class FormatRunner {
  readonly #formats: Formats;
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #write: (answer: Buffer) => void;
  /** The parsed schemas, by their whole source. */
  readonly #cache = new LruCache<Parsed>(MAX_CACHED_CHARACTERS, { maxEntries: MAX_CACHED_SCHEMAS });
  #requestCount = 0;
  readonly #unsent = { answers: [] as Buffer[], bytes: 0, limitBytes: 0 };

  constructor(formats: Formats, clock: Pick<Clock, "monotonicMs">, write: (answer: Buffer) => void) {
    this.#formats = formats;
    this.#clock = clock;
    this.#write = write;
  }

  run(request: Buffer): void {
    const { task, schemas, records } = decodeRequest(request);
    this.#unsent.limitBytes = isStepwise(task, ++this.#requestCount) ? 0 : UNSENT_BYTES;
    this.#runSteps(task, schemas, records);
    this.#flush();
  }

  #answer(answer: Buffer): void {
    const unsent = this.#unsent;
    unsent.answers.push(answer);
    unsent.bytes += answer.length;
    if (unsent.bytes > unsent.limitBytes) this.#flush();
  }

  #flush(): void {
    const answers = this.#unsent.answers.splice(0);
    this.#unsent.bytes = 0;
    if (answers.length > 0) this.#write(answers.length === 1 ? answers[0]! : Buffer.concat(answers));
  }

  #runSteps(task: Task, schemas: readonly string[], records: readonly Buffer[]): void {
    const parsed: Parsed[] = [];
    for (const source of schemas) {
      if (!this.#step("parsed", () => void parsed.push(this.#parse(source)))) return;
    }
    const startMs = this.#clock.monotonicMs();
    const inputs = hasRecords(task) ? records : [Buffer.alloc(0)];
    for (const [index, record] of inputs.entries()) {
      if (index > 0 && this.#clock.monotonicMs() - startMs > SLICE_MS) {
        this.#answer(encodeAnswer("paused"));
        return;
      }
      this.#step("value", () => perform(task, parsed, record));
    }
  }

  /** Runs `work`, and writes its result or its error to the parent process as one response. Returns false if it failed. */
  #step(kind: AnswerKind, work: () => Uint8Array | undefined): boolean {
    let answer: Buffer;
    try {
      answer = encodeAnswer(kind, work());
    } catch (error) {
      this.#answer(encodeFailure(error));
      return false;
    }
    this.#answer(answer);
    return true;
  }

  #parse(source: string): Parsed {
    let parsed = this.#cache.get(source);
    if (parsed === undefined) {
      const { type, text, references, isLenient } = decodeSource(source);
      const format = this.#formats[type];
      if (format === undefined) throw new SchemaError(`Schemas of the type ${type} are not supported.`);
      parsed = { format, schema: format.parse(text, references, isLenient) };
      this.#cache.set(source, parsed, Math.min(source.length, MAX_COUNTED_CHARACTERS));
    }
    return parsed;
  }
}

function perform(task: Task, parsed: readonly Parsed[], record: Buffer): Uint8Array {
  const { format, schema } = parsed[0]!;
  switch (task.verb) {
    case "print":
      return limit(format.print(schema, task.form), MAX_VALUE_BYTES);
    case "compare":
      return limit(JSON.stringify(format.compare(schema, parsed[1]!.schema, task.direction, task.policy)), MAX_LIST_BYTES);
    case "listNames":
      return limit(JSON.stringify(format.listNames(schema)), MAX_LIST_BYTES);
    case "listFields":
      return limit(JSON.stringify(format.openTags(schema).entities.flatMap(({ topLevelName }) => topLevelName ?? [])), MAX_LIST_BYTES);
    case "listTags":
      return limit(JSON.stringify(listTags(format, schema)), MAX_LIST_BYTES);
    case "changeTags":
      return limit(changeTags(format, schema, task.changes), MAX_VALUE_BYTES);
    case "locateMaps": {
      const { counted, uncounted, isEarlier } = format.locateMaps?.(schema) ?? NO_MAPS;
      return limit(JSON.stringify([counted, uncounted, isEarlier]), MAX_LIST_BYTES);
    }
    case "makeExample":
      return limit(format.makeExample?.(schema, task.messageName) ?? "null", MAX_LIST_BYTES);
    case "decode":
      // The record is copied, so that a format cannot read into the next record.
      return limit(format.decode(schema, new Uint8Array(record), task.messageName), MAX_VALUE_BYTES);
    case "check":
      throw new Error("Only the checker process checks batches.");
    case "encode":
      return limit(format.encode(schema, record.toString(), task.messageName, task.dialect), MAX_VALUE_BYTES);
  }
}

function limit(result: string | Uint8Array, maxBytes: number): Uint8Array {
  const bytes = typeof result === "string" ? Buffer.from(result) : result;
  if (bytes.length > maxBytes) throw new SchemaError(`The result has ${bytes.length} bytes. The limit is ${maxBytes}.`);
  return bytes;
}

export function encodeFailure(error: unknown): Buffer {
  const message = messageOf(error);
  if (error instanceof SchemaError) return encodeAnswer("invalid", message);
  if (error instanceof RangeError && /call stack/i.test(message)) {
    return encodeAnswer("invalid", "The input is nested too deeply, or refers to itself without end.");
  }
  if (error instanceof RangeError && /out of memory/i.test(message)) return encodeAnswer("exhausted");
  return encodeAnswer("bug", stackOf(error));
}
