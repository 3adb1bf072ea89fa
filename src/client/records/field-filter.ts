/**
 * Searches a record's JSON for a field with a given value. It scans the bytes without parsing or validating them. So no number is rounded,
 * and the scan can yield to the event loop at any position.
 *
 * A path applies to every item of an array, unless it names an index. A field name may contain dots, as in "service.name".
 */
import { tryParseJson } from "../../base/text/json.ts";
import * as json from "../../schema/columns/json/json-text.ts";
import { trimZeros, trySplitDecimal } from "../../schema/numbers.ts";
import { toText } from "./text-filter.ts";

const { BACKSLASH, CLOSE_ARRAY, CLOSE_OBJECT, COLON, COMMA, OPEN_ARRAY, OPEN_OBJECT, POINT, QUOTE, SPACE } = json;
const PIECE_BYTES = 64 * 1024;
/**
 * The maximum nesting depth of JSON that is searched. The length of the searched path does not bound the depth, because nested arrays match
 * without using up any part of the path.
 */
const MAX_DEPTH = 1000;
/**
 * The maximum length in bytes of a JSON number, or of a JSON string with escapes, that is decoded to compare it with the searched value.
 */
const MAX_TOKEN_BYTES = 8000;
/**
 * The scan tracks in `reached` how many bytes of the searched path, such as "customer.city", it has matched. This value means that the
 * current JSON position is not on that path.
 */
const OFF_PATH = -1;
const NO_STRING = -1;

/** An open JSON object or array that lies on the searched path. */
interface Level {
  /**
   * The field names that lead to this object or array match a prefix of the searched path, such as "customer.city.". This is the length of
   * that prefix in bytes.
   */
  readonly reached: number;
  readonly isArray: boolean;
  index: number;
}

interface Walk {
  at: number;
  readonly levels: Level[];
  /** The number of currently open JSON objects and arrays that are not on the searched path. Their contents are skipped. */
  offPathDepth: number;
  /**
   * How far the search has come in the searched path, such as "user.name": the number of its bytes that the enclosing field names have
   * matched. It is `OFF_PATH` if the next JSON value is not on that path.
   */
  reached: number;
  /** The next string is the name of a field. */
  isName: boolean;
  stringStart: number;
  hasEscapes: boolean;
}

function findLiteralEnd(bytes: Uint8Array, start: number): number {
  const limit = Math.min(bytes.length, start + MAX_TOKEN_BYTES);
  let at = start;
  while (at < limit && bytes[at]! > SPACE && bytes[at] !== COMMA && bytes[at] !== CLOSE_OBJECT && bytes[at] !== CLOSE_ARRAY) at++;
  return at;
}

function isPlainInteger(bytes: Uint8Array, start: number, end: number): boolean {
  for (let at = start; at < end; at++) if (bytes[at] === POINT || bytes[at]! > 0x39) return false;
  return true;
}

/** Returns a canonical text for a number, so that 1.50, 1.5 and 15e-1 are equal. */
function tryNormalizeNumber(text: string): string | undefined {
  const parts = trySplitDecimal(text);
  if (parts === undefined) return undefined;
  const { sign, digits, scale } = trimZeros(parts);
  return digits === "" ? "0" : `${sign}${digits}e${-scale}`;
}

function hasAt(whole: Uint8Array, at: number, bytes: Uint8Array, start: number, end: number): boolean {
  for (let index = start; index < end; index++) if (whole[at + index - start] !== bytes[index]) return false;
  return true;
}

/** Returns the bytes of a JSON string with its escapes resolved. `start` and `end` exclude the quotes. */
function resolveString(bytes: Uint8Array, start: number, end: number): Uint8Array | undefined {
  const text = end - start > MAX_TOKEN_BYTES ? undefined : tryParseJson(toText(bytes.subarray(start - 1, end + 1)));
  return typeof text === "string" ? Buffer.from(text) : undefined;
}

class FieldFinder {
  /** The searched path, with a dot after each name, as in "customer.city.". */
  readonly #path: Uint8Array;
  readonly #isAnyValue: boolean;
  readonly #text: Uint8Array;
  readonly #isQuoted: boolean;
  readonly #number: string | undefined;
  readonly #isInteger: boolean;

  constructor(path: string, value: string) {
    const dotted = path.replace(/\[\*?\]/g, "").replace(/\[(\d+)\]/g, ".$1");
    this.#path = Buffer.from(`${dotted.replace(/^\$?\./, "")}.`);
    const unquoted = value.startsWith('"') ? tryParseJson(value) : undefined;
    this.#isAnyValue = value === "";
    this.#isQuoted = typeof unquoted === "string";
    this.#text = Buffer.from(typeof unquoted === "string" ? unquoted : value);
    this.#number = tryNormalizeNumber(value);
    this.#isInteger = /^-?[1-9]\d*$/.test(value);
  }

  *find(bytes: Uint8Array): Generator<void, "match" | "none"> {
    const walk: Walk = { at: 0, levels: [], offPathDepth: 0, reached: 0, isName: false, stringStart: NO_STRING, hasEscapes: false };
    while (!this.#walkPiece(bytes, walk)) {
      if (walk.at >= bytes.length) return "none";
      yield;
    }
    return "match";
  }

  /**
   * Scans the next `PIECE_BYTES` of the JSON, and returns true if the searched field was found. It is separate from the generator `find`,
   * because a loop runs much faster outside a generator.
   */
  #walkPiece(bytes: Uint8Array, walk: Walk): boolean {
    const goal = this.#path.length;
    const limit = Math.min(bytes.length, walk.at + PIECE_BYTES);
    const { levels } = walk;
    let { at } = walk;
    while (at < limit) {
      if (walk.stringStart !== NO_STRING) {
        for (; at < limit && bytes[at] !== QUOTE; at++) {
          if (bytes[at] !== BACKSLASH) continue;
          walk.hasEscapes = true;
          at++;
        }
        if (at < limit && this.#endString(bytes, at++, walk)) return true;
        continue;
      }
      const byte = bytes[at++]!;
      if (byte <= SPACE || byte === COLON) continue;
      if (byte === OPEN_OBJECT || byte === OPEN_ARRAY) {
        if (this.#open(byte === OPEN_ARRAY, walk)) return true;
      } else if (levels.length === 0) at = bytes.length;
      else if (byte === QUOTE) walk.stringStart = at;
      else if (byte === CLOSE_OBJECT || byte === CLOSE_ARRAY) {
        if (walk.offPathDepth > 0) walk.offPathDepth--;
        else levels.pop();
      } else if (walk.offPathDepth > 0) continue;
      else if (byte === COMMA) {
        const level = levels[levels.length - 1]!;
        walk.isName = !level.isArray;
        if (level.isArray) walk.reached = this.#followIndex(level.reached, ++level.index);
      } else if (walk.reached === goal) {
        if (this.#isLiteral(bytes, at - 1, findLiteralEnd(bytes, at))) return true;
        walk.reached = OFF_PATH;
      }
    }
    walk.at = at;
    return false;
  }

  #open(isArray: boolean, walk: Walk): boolean {
    const { levels, reached } = walk;
    if (walk.offPathDepth > 0 || reached === OFF_PATH || levels.length === MAX_DEPTH) {
      walk.offPathDepth++;
      return false;
    }
    levels.push({ reached, isArray, index: 0 });
    walk.isName = !isArray;
    if (isArray) walk.reached = this.#followIndex(reached, 0);
    return reached === this.#path.length && this.#isAnyValue;
  }

  #endString(bytes: Uint8Array, end: number, walk: Walk): boolean {
    const { levels, stringStart, hasEscapes, isName } = walk;
    walk.stringStart = NO_STRING;
    walk.hasEscapes = false;
    if (walk.offPathDepth > 0) return false;
    if (!isName) return walk.reached === this.#path.length && this.#isString(bytes, stringStart, end, hasEscapes);
    walk.reached = this.#followName(levels[levels.length - 1]!.reached, bytes, stringStart, end, hasEscapes);
    walk.isName = false;
    return false;
  }

  #followName(reached: number, bytes: Uint8Array, start: number, end: number, hasEscapes: boolean): number {
    if (hasEscapes) {
      const name = resolveString(bytes, start, end);
      return name === undefined ? OFF_PATH : this.#followName(reached, name, 0, name.length, false);
    }
    const dotAt = reached + end - start;
    return dotAt < this.#path.length && this.#path[dotAt] === POINT && hasAt(this.#path, reached, bytes, start, end) ? dotAt + 1 : OFF_PATH;
  }

  #followIndex(reached: number, index: number): number {
    let at = reached;
    let wanted = 0;
    for (; at < this.#path.length && this.#path[at]! >= 0x30 && this.#path[at]! <= 0x39; at++)
      wanted = 10 * wanted + this.#path[at]! - 0x30;
    if (at === reached || this.#path[at] !== POINT) return reached;
    return wanted === index ? at + 1 : OFF_PATH;
  }

  #isString(bytes: Uint8Array, start: number, end: number, hasEscapes: boolean): boolean {
    if (this.#isAnyValue) return true;
    if (!hasEscapes) return end - start === this.#text.length && hasAt(this.#text, 0, bytes, start, end);
    const text = resolveString(bytes, start, end);
    return text !== undefined && this.#isString(text, 0, text.length, false);
  }

  /** Returns whether a number, true, false or null equals the searched value. */
  #isLiteral(bytes: Uint8Array, start: number, end: number): boolean {
    if (this.#isQuoted) return false;
    if (this.#isString(bytes, start, end, false)) return true;
    if (this.#number === undefined) return false;
    // Two plain integers with different text are different, because JSON has only one way to write each without a fraction or an exponent.
    if (this.#isInteger && isPlainInteger(bytes, start, end)) return false;
    return tryNormalizeNumber(toText(bytes.subarray(start, end))) === this.#number;
  }
}

/**
 * Returns a function that searches JSON for the field at `path`. An empty `value` matches any. `42` matches both the number and the string,
 * because Protobuf's JSON has 64-bit numbers as strings. `"42"` matches only the string.
 */
export function makeFieldFinder(path: string, value: string): (bytes: Uint8Array) => Generator<void, "match" | "none"> {
  const finder = new FieldFinder(path, value);
  return (bytes) => finder.find(bytes);
}
