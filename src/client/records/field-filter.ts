/**
 * Finds a field of JSON that has a value. It walks the bytes and builds nothing, so no number is rounded, and it can pause anywhere.
 * It does not validate. A path passes through arrays, unless it names an index. A name may have dots of its own, as in "service.name".
 */
import { tryParseJson } from "../../base/text/json.ts";
import { toText } from "./text-filter.ts";

const PIECE_BYTES = 64 * 1024;
/** Arrays within arrays use up no part of the path. */
const MAX_DEPTH = 1000;
/** Of a number, or of a name with escapes, that is still compared. */
const MAX_TOKEN_BYTES = 8000;
/** A place that the path does not lead to. */
const ASTRAY = -1;

const [SPACE, QUOTE, COMMA, DOT, COLON, BACKSLASH] = [0x20, 0x22, 0x2c, 0x2e, 0x3a, 0x5c];
const [OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = [0x5b, 0x5d, 0x7b, 0x7d];
const NUMBER = /^(-?)(\d+)(?:\.(\d+))?(?:[eE]([-+]?\d{1,9}))?$/;

/** An object or an array that the path leads into. */
interface Level {
  /** The bytes of the path that lead to it. */
  readonly reached: number;
  readonly isArray: boolean;
  index: number;
}

/** The same text for 1.50, 1.5 and 15e-1. */
function tryNormalizeNumber(text: string): string | undefined {
  const [, sign, whole, fraction = "", exponent = "0"] = NUMBER.exec(text) ?? [];
  if (whole === undefined) return undefined;
  const digits = (whole + fraction).replace(/^0+/, "");
  let end = digits.length;
  while (digits[end - 1] === "0") end--;
  return end === 0 ? "0" : `${sign}${digits.slice(0, end)}e${Number(exponent) - fraction.length + digits.length - end}`;
}

function hasAt(whole: Uint8Array, at: number, bytes: Uint8Array, start: number, end: number): boolean {
  for (let index = start; index < end; index++) if (whole[at + index - start] !== bytes[index]) return false;
  return true;
}

/** `start` and `end` are within the quotes. */
function resolveString(bytes: Uint8Array, start: number, end: number): Uint8Array | undefined {
  const text = end - start > MAX_TOKEN_BYTES ? undefined : tryParseJson(toText(bytes.subarray(start - 1, end + 1)));
  return typeof text === "string" ? Buffer.from(text) : undefined;
}

class FieldFinder {
  /** Each name is followed by a dot. */
  readonly #path: Uint8Array;
  readonly #isAnyValue: boolean;
  readonly #text: Uint8Array;
  readonly #isQuoted: boolean;
  readonly #number: string | undefined;

  constructor(path: string, value: string) {
    const dotted = path.replace(/\[\*?\]/g, "").replace(/\[(\d+)\]/g, ".$1");
    this.#path = Buffer.from(`${dotted.replace(/^\$?\./, "")}.`);
    const unquoted = value.startsWith('"') ? tryParseJson(value) : undefined;
    this.#isAnyValue = value === "";
    this.#isQuoted = typeof unquoted === "string";
    this.#text = Buffer.from(typeof unquoted === "string" ? unquoted : value);
    this.#number = tryNormalizeNumber(value);
  }

  *find(bytes: Uint8Array): Generator<void, "match" | "none"> {
    const goal = this.#path.length;
    const levels: Level[] = [];
    /** Objects and arrays that are open beside the path. */
    let astrayDepth = 0;
    /** Of the next value. */
    let reached = 0;
    let isName = false;
    let pauseAt = PIECE_BYTES;
    for (let at = 0; at < bytes.length; ) {
      if (at >= pauseAt) {
        pauseAt = at + PIECE_BYTES;
        yield;
      }
      const byte = bytes[at++]!;
      if (byte <= SPACE || byte === COLON) continue;
      if (byte === OPEN_OBJECT || byte === OPEN_ARRAY) {
        if (astrayDepth > 0 || reached === ASTRAY || levels.length === MAX_DEPTH) {
          astrayDepth++;
          continue;
        }
        if (reached === goal && this.#isAnyValue) return "match";
        isName = byte === OPEN_OBJECT;
        levels.push({ reached, isArray: !isName, index: 0 });
        if (!isName) reached = this.#followIndex(reached, 0);
      } else if (levels.length === 0) return "none";
      else if (byte === CLOSE_OBJECT || byte === CLOSE_ARRAY) {
        if (astrayDepth > 0) astrayDepth--;
        else levels.pop();
      } else if (byte === COMMA) {
        if (astrayDepth > 0) continue;
        const level = levels[levels.length - 1]!;
        isName = !level.isArray;
        if (level.isArray) reached = this.#followIndex(level.reached, ++level.index);
      } else if (byte === QUOTE) {
        const start = at;
        let hasEscapes = false;
        for (; at < bytes.length && bytes[at] !== QUOTE; at++) {
          if (bytes[at] === BACKSLASH) {
            hasEscapes = true;
            at++;
          }
          if (at < pauseAt) continue;
          pauseAt = at + PIECE_BYTES;
          yield;
        }
        const end = at++;
        if (astrayDepth > 0) continue;
        if (isName) reached = this.#followName(levels[levels.length - 1]!.reached, bytes, start, end, hasEscapes);
        else if (reached === goal && this.#isString(bytes, start, end, hasEscapes)) return "match";
        isName = false;
      } else if (astrayDepth === 0 && reached === goal) {
        const start = at - 1;
        const limit = Math.min(bytes.length, start + MAX_TOKEN_BYTES);
        while (at < limit && bytes[at]! > SPACE && bytes[at] !== COMMA && bytes[at] !== CLOSE_OBJECT && bytes[at] !== CLOSE_ARRAY) at++;
        if (this.#isLiteral(bytes, start, at)) return "match";
        reached = ASTRAY;
      }
    }
    return "none";
  }

  #followName(reached: number, bytes: Uint8Array, start: number, end: number, hasEscapes: boolean): number {
    if (hasEscapes) {
      const name = resolveString(bytes, start, end);
      return name === undefined ? ASTRAY : this.#followName(reached, name, 0, name.length, false);
    }
    const dotAt = reached + end - start;
    return dotAt < this.#path.length && this.#path[dotAt] === DOT && hasAt(this.#path, reached, bytes, start, end) ? dotAt + 1 : ASTRAY;
  }

  #followIndex(reached: number, index: number): number {
    let at = reached;
    let wanted = 0;
    for (; at < this.#path.length && this.#path[at]! >= 0x30 && this.#path[at]! <= 0x39; at++)
      wanted = 10 * wanted + this.#path[at]! - 0x30;
    if (at === reached || this.#path[at] !== DOT) return reached;
    return wanted === index ? at + 1 : ASTRAY;
  }

  #isString(bytes: Uint8Array, start: number, end: number, hasEscapes: boolean): boolean {
    if (this.#isAnyValue) return true;
    if (!hasEscapes) return end - start === this.#text.length && hasAt(this.#text, 0, bytes, start, end);
    const text = resolveString(bytes, start, end);
    return text !== undefined && this.#isString(text, 0, text.length, false);
  }

  /** A number, true, false or null. */
  #isLiteral(bytes: Uint8Array, start: number, end: number): boolean {
    if (this.#isQuoted) return false;
    if (this.#isString(bytes, start, end, false)) return true;
    return this.#number !== undefined && tryNormalizeNumber(toText(bytes.subarray(start, end))) === this.#number;
  }
}

/** An empty `value` finds any. `42` finds the number and the string, because Protobuf's JSON has 64-bit numbers as strings. `"42"` finds only the string. */
export function makeFieldFinder(path: string, value: string): (bytes: Uint8Array) => Generator<void, "match" | "none"> {
  const finder = new FieldFinder(path, value);
  return (bytes) => finder.find(bytes);
}
