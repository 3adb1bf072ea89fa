/**
 * The messages between the event loop and the job thread, which does background work such as uploads. Bytes are not copied. An array is
 * passed by its address, and the job thread works directly in the event loop's memory. Unlike with a SharedArrayBuffer, the buffer pools
 * can then free that memory at once.
 *
 * Invariant: the event loop keeps a reference to each such array until the job thread has replied. The job thread detaches its views of the
 * array before it replies.
 */
import { type Pointer, ptr, toArrayBuffer } from "bun:ffi";
import { AssertionFailure } from "../../base/assert.ts";
import { codeOf, messageOf, Trouble, type TroubleOptions } from "../../base/trouble.ts";

export type Order =
  | { readonly type: "start"; readonly settings: unknown }
  | StepOrder
  | { readonly type: "abort"; readonly step: number }
  | { readonly type: "close"; readonly job: number };

export interface StepOrder {
  readonly type: "step";
  readonly job: number;
  /** This is set only for a job's first step. */
  readonly begin: { readonly kind: string; readonly input: unknown } | undefined;
  readonly step: number;
  readonly name: string;
  readonly input: unknown;
  /**
   * The memory address and the length of each byte array in the step's input, as one flat list. The job thread uses those arrays in place,
   * without a copy.
   */
  readonly lent: readonly number[];
  readonly canAbort: boolean;
}

export type Report =
  | { readonly type: "done"; readonly step: number; readonly result: unknown }
  | { readonly type: "failed"; readonly step: number; readonly error: SentError }
  | { readonly type: "bug"; readonly error: SentError };

export interface SentError {
  readonly name: string;
  readonly message: string;
  readonly stack: string;
  readonly code: string | undefined;
  readonly trouble: Pick<TroubleOptions, "retryable" | "remedy" | "exitCode"> | undefined;
  readonly cause: SentError | undefined;
}

/**
 * Stands in for a byte array, or a part of one, in a message between the threads. The job thread uses the array in place, without a copy.
 */
interface LentPart {
  /**
   * The property that identifies a placeholder. Its value is undefined, which JSON cannot express, so parsed JSON cannot be mistaken for a
   * placeholder.
   */
  readonly $lent: undefined;
  readonly index: number;
  readonly start: number;
  readonly end: number;
}

const MAX_CAUSES = 4;

/**
 * Returns a copy of a job step's input for sending to the job thread. Each byte array is replaced by a placeholder, and is added to
 * `arrays`.
 */
export function lendArrays(input: unknown, arrays: Uint8Array[]): unknown {
  return mapArrays(input, (bytes): LentPart => {
    const { length } = bytes as Uint8Array;
    return { $lent: undefined, index: arrays.push(bytes as Uint8Array) - 1, start: 0, end: length };
  });
}

/** Returns the memory address and the length of each array, as one flat list. */
export function listAddresses(arrays: readonly Uint8Array[]): number[] {
  // Reading `buffer` moves a small array out of the garbage collector's heap. After that its address is fixed.
  return arrays.flatMap((bytes) => (bytes.length > 0 && bytes.buffer.byteLength > 0 ? [ptr(bytes), bytes.length] : [0, 0]));
}

/** Creates views of the event loop's arrays from their addresses and lengths. It runs on the job thread. */
export function borrowArrays(lent: readonly number[]): Uint8Array[] {
  return Array.from({ length: lent.length / 2 }, (_, at) => {
    const length = lent[2 * at + 1]!;
    return length === 0 ? new Uint8Array(0) : new Uint8Array(toArrayBuffer(lent[2 * at] as Pointer, 0, length));
  });
}

/**
 * Detaches the job thread's views of the event loop's arrays. A view that a job has kept becomes empty, so it cannot touch memory that has
 * another use by then.
 */
export function returnArrays(borrowed: readonly Uint8Array[]): void {
  for (const { buffer } of borrowed) (buffer as ArrayBuffer).transfer(0);
}

/** Returns a step's input or result with each placeholder replaced by the byte array, or the part of one, that it stands for. */
export function resolveArrays(sent: unknown, arrays: readonly Uint8Array[]): unknown {
  return mapArrays(sent, (part) => {
    if (part instanceof Uint8Array) return part;
    const bytes = arrays[part.index]!;
    return part.end - part.start === bytes.length ? bytes : bytes.subarray(part.start, part.end);
  });
}

/**
 * Prepares a step's result for sending from the job thread to the event loop. Arrays that belong to the event loop (`borrowed`) become
 * placeholders. The buffers of the job's own arrays are added to `transfers`, so that `postMessage` moves them without a copy.
 */
export function giveArrays(result: unknown, borrowed: readonly Uint8Array[], transfers: ArrayBuffer[]): unknown {
  return mapArrays(result, (found) => {
    const bytes = found as Uint8Array;
    const index = borrowed.findIndex(({ buffer }) => buffer === bytes.buffer);
    if (index >= 0) return { $lent: undefined, index, start: bytes.byteOffset, end: bytes.byteOffset + bytes.length };
    // An array is transferred without a copy only if it fills its whole buffer and is not empty. An empty array may be a shared
    // constant, and a partial view would transfer its whole buffer.
    const own = bytes.length > 0 && bytes.length === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes);
    transfers.push(own.buffer as ArrayBuffer);
    return own;
  });
}

/** Returns `value` with each byte array or placeholder in it replaced by `replace`. Plain objects without one are not copied. */
function mapArrays(value: unknown, replace: (found: Uint8Array | LentPart) => unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (value instanceof Uint8Array || ("$lent" in value && value.$lent === undefined)) return replace(value as Uint8Array | LentPart);
  if (Array.isArray(value)) return value.map((item) => mapArrays(item, replace));
  if (Object.getPrototypeOf(value) !== Object.prototype) throw new AssertionFailure(`a job gets plain data, not a ${value.constructor}`);
  const fields = value as Record<string, unknown>;
  let mapped = fields;
  for (const name in fields) {
    const field = mapArrays(fields[name], replace);
    if (Object.is(field, fields[name])) continue;
    if (mapped === fields) mapped = { ...fields };
    mapped[name] = field;
  }
  return mapped;
}

export function sendError(error: unknown, depth = 0): SentError {
  const { name, stack = "", cause } = error instanceof Error ? error : new Error();
  const remedy = error instanceof Trouble && error.remedy !== undefined ? { remedy: error.remedy } : {};
  return {
    name,
    message: messageOf(error),
    stack,
    code: codeOf(error),
    trouble: error instanceof Trouble ? { retryable: error.retryable, exitCode: error.exitCode, ...remedy } : undefined,
    cause: cause === undefined || depth >= MAX_CAUSES ? undefined : sendError(cause, depth + 1),
  };
}

export function receiveError({ name, message, stack, code, trouble, cause: sentCause }: SentError): Error {
  const cause = sentCause && { cause: receiveError(sentCause) };
  if (trouble !== undefined) return new Trouble({ ...trouble, ...cause, code: code ?? "", message });
  const error = name === "AssertionFailure" ? new AssertionFailure(message, cause) : new Error(message, cause);
  return Object.assign(error, { name, stack }, code === undefined ? {} : { code });
}
