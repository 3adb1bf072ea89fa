/**
 * The requests and responses between a broker and its schema decoder process. `machine/child-frames.ts` has the frames.
 *
 * | To the child | Holds |
 * |---|---|
 * | first frame | `ChildLimits` as JSON |
 * | request | frames: the task as JSON, each source, each record |
 * | source | a line of JSON with type, names, lengths and leniency, and then each text after a newline |
 *
 * | From the child | After one byte for the kind |
 * |---|---|
 * | ready | the restrictions that the system has refused, as text |
 * | parsed | nothing; one for each schema |
 * | value | the result of the task, or of one record |
 * | invalid, bug | a message, instead of "parsed" or "value" |
 * | exhausted | nothing; an allocation has failed |
 * | paused | nothing; the other records of the request were not converted |
 *
 * Each step has its own answer. So the parent knows which schema or record is at fault when it must kill the child. `isStepwise` has the
 * one exception.
 */
import { frame, LENGTH_BYTES, type Message, MessageReader } from "../../machine/child-frames.ts";
import { MAX_DECODED_BYTES } from "../limits.ts";
import type { Dialect, Direction, Policy, SchemaForm, SchemaSource, SchemaType, TagChange } from "../schema.ts";
import type { SchemaId } from "../wire-format.ts";

export interface ChildLimits {
  readonly memoryBytes: number;
  /**
   * The CPU time after which the child process ends itself during one request. The parent normally enforces a far lower limit. This one
   * stops a runaway child if the parent has stopped, or has replaced its own executable.
   */
  readonly requestMs: number;
}

/**
 * The task of validating a produced record batch. The request carries the whole batch as its only record. Its schemas are the registry's
 * responses for `ids`.
 */
export interface CheckTask {
  readonly verb: "check";
  readonly topic: string;
  /**
   * The child process caches each schema under this string together with the schema's id. The id alone is not enough, because it can name
   * different schemas under different values of `scope`.
   */
  readonly scope: string;
  readonly ids: readonly SchemaId[];
}

export type Task =
  | CheckTask
  | { readonly verb: "print"; readonly form: SchemaForm }
  | { readonly verb: "compare"; readonly direction: Direction; readonly policy?: Policy | undefined }
  | { readonly verb: "changeTags"; readonly changes: readonly TagChange[] }
  | { readonly verb: "listNames" | "listFields" | "listTags" | "locateMaps" }
  | { readonly verb: "decode"; readonly messageName?: string | undefined }
  | { readonly verb: "encode" | "makeExample"; readonly messageName: string | undefined; readonly dialect?: Dialect | undefined };

export const countSchemas = (task: Task): number => (task.verb === "check" ? task.ids.length : task.verb === "compare" ? 2 : 1);
export const hasRecords = ({ verb }: Task): boolean => verb === "decode" || verb === "encode" || verb === "check";

/**
 * Whether the child writes each answer at once. A write for each record would cost several times its conversion. So records are answered
 * together, except in a process's first request. A job that exceeds a limit in another request is repeated in a new process.
 */
export const isStepwise = ({ verb }: Task, requestCount: number): boolean => requestCount === 1 || (verb !== "decode" && verb !== "encode");

const ANSWER_KINDS = ["ready", "parsed", "value", "invalid", "bug", "exhausted", "paused"] as const;
export type AnswerKind = (typeof ANSWER_KINDS)[number];

export type Answer = Message<AnswerKind>;

export const MAX_VALUE_BYTES = MAX_DECODED_BYTES;
/**
 * The size limit for a list of names or incompatibilities that the schema decoder returns. The parent process parses such lists on its
 * event loop.
 */
export const MAX_LIST_BYTES = 2 * 1024 ** 2;
export const MAX_MESSAGE_BYTES = 4096;

/**
 * Encodes a schema and its references for the child process. The texts are not JSON-escaped, because that would take milliseconds of the
 * parent's event loop. They must be well-formed Unicode.
 */
export function encodeSource({ type, text, references, isLenient = false }: SchemaSource): Buffer {
  const heading = JSON.stringify([type, references.map((reference) => [reference.name, reference.text.length]), isLenient]);
  return Buffer.from([heading, ...references.map((reference) => reference.text), text].join("\n"));
}

export function decodeSource(source: string): SchemaSource {
  let at = source.indexOf("\n") + 1;
  const [type, lengths, isLenient]: [SchemaType, [string, number][], boolean] = JSON.parse(source.slice(0, at));
  const references = lengths.map(([name, length]) => {
    at += length + 1;
    return { name, text: source.slice(at - length - 1, at - 1) };
  });
  return { type, text: source.slice(at), references, ...(isLenient && { isLenient }) };
}

export function encodeRequest(task: Task, schemas: readonly Uint8Array[], records: readonly Uint8Array[]): Uint8Array[] {
  return frame([Buffer.from(JSON.stringify(task)), ...schemas, ...records].flatMap((part) => frame([part])));
}

/** Decodes a request from the broker to the schema decoder process. `bytes` does not include the request's own length prefix. */
export function decodeRequest(bytes: Buffer): { task: Task; schemas: string[]; records: Buffer[] } {
  const parts: Buffer[] = [];
  for (let at = 0; at < bytes.length;) {
    const start = at + LENGTH_BYTES;
    at = start + bytes.readUInt32LE(at);
    parts.push(bytes.subarray(start, at));
  }
  const task: Task = JSON.parse(String(parts.shift()));
  return { task, schemas: parts.splice(0, countSchemas(task)).map(String), records: parts };
}

export function encodeAnswer(kind: AnswerKind, body: Uint8Array | string = ""): Buffer {
  return Buffer.concat(frame([Uint8Array.of(ANSWER_KINDS.indexOf(kind)), typeof body === "string" ? Buffer.from(body) : body]));
}

export class AnswerReader extends MessageReader<AnswerKind> {
  constructor() {
    super(ANSWER_KINDS, MAX_VALUE_BYTES);
  }
}
