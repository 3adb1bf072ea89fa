/**
 * Writes and parses JSON that has long lists, in time slices, so that the event loop is not blocked. The outermost arrays are split, so
 * each of their elements should be small.
 */
import type { TimeSlices } from "../time-slices.ts";
import { isObject } from "./json.ts";
import { findStringEnd, NestingScanner } from "./json-pieces.ts";

const PIECE_ELEMENTS = 64;
const PIECE_BYTES = 16 * 1024;
const [QUOTE, COMMA, ARRAY_START] = Buffer.from('",[');

/** The bytes of `JSON.stringify(value)`. `value` is plain data, and must not change meanwhile. */
export async function encodeJsonInSlices(slices: TimeSlices, value: unknown): Promise<Uint8Array<ArrayBuffer>> {
  const pieces: Uint8Array[] = [];
  let text = "";
  for (const part of listParts(value)) {
    text += part;
    if (text.length < PIECE_BYTES) continue;
    pieces.push(Buffer.from(text));
    text = "";
    if (slices.isOver) await slices.next();
  }
  return Buffer.concat([...pieces, Buffer.from(text)]);
}

function* listParts(value: unknown): Generator<string> {
  if (Array.isArray(value)) {
    yield "[";
    for (let at = 0; at < value.length; at += PIECE_ELEMENTS) {
      yield (at === 0 ? "" : ",") + JSON.stringify(value.slice(at, at + PIECE_ELEMENTS)).slice(1, -1);
    }
    yield "]";
  } else if (isObject(value) && Object.getPrototypeOf(value) === Object.prototype) {
    const fields = Object.entries(value).filter(([, field]) => field !== undefined && typeof field !== "function");
    yield "{";
    for (const [at, [name, field]] of fields.entries()) {
      yield `${at === 0 ? "" : ","}${JSON.stringify(name)}:`;
      yield* listParts(field);
    }
    yield "}";
  } else yield JSON.stringify(value);
}

/**
 * Parses like `JSON.parse`, but yields to the event loop. The outermost arrays are parsed first, piece by piece. The text around them is
 * parsed last, with each array replaced by its index, as in `{"a":[0],"b":[1]}`.
 */
export async function parseJsonInSlices(slices: TimeSlices, data: Uint8Array): Promise<unknown> {
  // The input is copied, because the caller's buffer may be reused while this function yields to the event loop.
  const bytes = Buffer.from(data);
  const arrays: unknown[][] = [];
  let [outline, outlineStart] = ["", 0];
  for (let at = 0; at < bytes.length; at++) {
    if (bytes[at] === QUOTE) at = findStringEnd(bytes, at + 1);
    if (bytes[at] !== ARRAY_START) continue;
    const elements: unknown[] = [];
    outline += `${bytes.toString("utf8", outlineStart, at)}[${arrays.push(elements) - 1}`;
    do {
      const start = at + 1;
      at = findPieceEnd(bytes, start);
      for (const element of JSON.parse(`[${bytes.toString("utf8", start, at)}]`)) elements.push(element);
      if (slices.isOver) await slices.next();
    } while (bytes[at] === COMMA);
    outlineStart = at;
  }
  return JSON.parse(outline + bytes.toString("utf8", outlineStart), (_, value) => (Array.isArray(value) ? arrays[value[0]] : value));
}

/**
 * Finds where to end a piece of a long JSON array, whose first element begins at `start`. Returns the index of the first comma between
 * elements after `PIECE_BYTES` bytes, or of the array's closing bracket if that comes first.
 */
function findPieceEnd(bytes: Buffer, start: number): number {
  const scanner = new NestingScanner();
  for (let at = start; ; at++) {
    at = scanner.findDelimiter(bytes, at, start + PIECE_BYTES);
    if (at === bytes.length || scanner.depth < 0 || bytes[at] === COMMA) return at;
  }
}
