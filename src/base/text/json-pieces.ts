/** Cuts JSON into its members without parsing them, so that they stay as they were written. */

const [QUOTE, BACKSLASH, COMMA, COLON, OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = Buffer.from('"\\,:[]{}');

/**
 * The end of a JSON string is searched with a plain loop for this many bytes, and then with `indexOf`. One call of `indexOf` costs about as
 * much as that loop, but it is far faster on long strings.
 */
const NEAR_BYTES = 64;
/**
 * The maximum number of bytes of JSON that `splitInSteps` scans before it lets the event loop run. That takes a few milliseconds at most.
 */
export const STEP_BYTES = 256 * 1024;

const isSpace = (byte: number | undefined): boolean => byte === 0x20 || byte === 0x0a || byte === 0x0d || byte === 0x09;

export function trimJson(bytes: Buffer): Buffer {
  let [start, end] = [0, bytes.length];
  while (isSpace(bytes[start])) start++;
  while (end > start && isSpace(bytes[end - 1])) end--;
  return end - start === bytes.length ? bytes : bytes.subarray(start, end);
}

export const looksLikeArray = (json: Buffer): boolean => json[0] === OPEN_ARRAY && json.at(-1) === CLOSE_ARRAY;

/** Splits a JSON array into the bytes of its items, without validating them. Returns undefined if the JSON is not an array. */
export function trySplitArray(json: Buffer): Iterable<Buffer> | undefined {
  return looksLikeArray(json) ? splitInside(json, false) : undefined;
}

/**
 * Returns the bytes of the value of the member `name` in a JSON object, or undefined if there is none. `json` must be a valid object. If
 * the name occurs twice, the last one wins, as in JSON.parse.
 */
export function findMember(json: Buffer, name: string): Buffer | undefined {
  const parts = [...splitInside(json, true)];
  return parts.findLast((_, index) => index % 2 === 1 && JSON.parse(parts[index - 1]!.toString()) === name);
}

/**
 * Estimates the cost of parsing the JSON, as its size in bytes without the contents of strings. Those are cheap, because they are only
 * copied. Counting stops once the result exceeds `most`.
 */
export function measureStructure(json: Buffer, most = json.length): number {
  let bytes = 0;
  for (let at = 0; at < json.length && bytes <= most; at++, bytes++) {
    if (json[at] !== QUOTE) continue;
    at = findStringEnd(json, at + 1);
    bytes++;
  }
  return bytes;
}

/**
 * Returns the position of the quote that ends a JSON string. `from` must be inside the string, and not directly after an escaping
 * backslash. If the string does not end, it returns the length of `json`, or one more if the last byte begins an escape.
 */
export function findStringEnd(json: Buffer, from: number): number {
  let at = from;
  while (at < json.length) {
    for (const near = Math.min(at + NEAR_BYTES, json.length); at < near; at += json[at] === BACKSLASH ? 2 : 1)
      if (json[at] === QUOTE) return at;
    if (at >= json.length) break;
    const found = json.indexOf(QUOTE!, at);
    const end = found < 0 ? json.length : found;
    let backslashes = 0;
    while (end - backslashes > at && json[end - backslashes - 1] === BACKSLASH) backslashes++;
    if (backslashes % 2 === 0) return end;
    at = end + 1;
  }
  return at;
}

/** Follows the strings and brackets of JSON, which may arrive in chunks. It does not validate the JSON. */
export class NestingScanner {
  /** The number of open brackets. It is negative after the bracket that closes the value in which the scan began. */
  depth = 0;
  readonly #countsArrays: boolean;
  #isInString = false;
  #isEscaped = false;

  constructor({ countsArrays } = { countsArrays: true }) {
    this.#countsArrays = countsArrays;
  }

  /**
   * Returns the position of the next top-level delimiter: a comma or colon outside all brackets, or a bracket that leaves none open. For
   * `{"a":1},2` the first call returns 6, and the second 7. If there is none, it returns the length of `json`, and the scan can continue
   * with the next chunk of text. Commas and colons before `separatorsFrom` are skipped.
   */
  findDelimiter(json: Buffer, from: number, separatorsFrom = from): number {
    for (let at = this.#isInString ? this.#passString(json, from + Number(this.#isEscaped)) + 1 : from; at < json.length; at++) {
      const byte = json[at];
      if (byte === QUOTE) at = this.#passString(json, at + 1);
      else if (byte === OPEN_OBJECT || (byte === OPEN_ARRAY && this.#countsArrays)) this.depth++;
      else if (byte === CLOSE_OBJECT || (byte === CLOSE_ARRAY && this.#countsArrays)) {
        if (--this.depth <= 0) return at;
      } else if (at >= separatorsFrom && this.depth === 0 && (byte === COMMA || byte === COLON)) return at;
    }
    return json.length;
  }

  #passString(json: Buffer, from: number): number {
    const end = findStringEnd(json, from);
    this.#isInString = end >= json.length;
    this.#isEscaped = end > json.length;
    return end;
  }
}

/** Yields the items of an array, or alternately the names and values of an object. */
export function* splitInside(json: Buffer, isObject: boolean): Generator<Buffer> {
  for (const piece of splitInSteps(json, isObject)) if (piece !== undefined) yield piece;
}

/** Works like `splitInside`. It also yields undefined after each STEP_BYTES, so that the caller can let the event loop run. */
export function* splitInSteps(json: Buffer, isObject: boolean): Generator<Buffer | undefined> {
  const end = json.length - 1;
  let start = 1;
  const scanner = new NestingScanner();
  for (let at = 1; at < end;) {
    const part = json.subarray(0, Math.min(at + STEP_BYTES, end));
    for (at = scanner.findDelimiter(part, at); at < part.length; at = scanner.findDelimiter(part, at + 1)) {
      if (part[at] !== COMMA && !(isObject && part[at] === COLON)) continue;
      yield trimJson(json.subarray(start, at));
      start = at + 1;
    }
    if (at < end) yield undefined;
  }
  const last = trimJson(json.subarray(start, end));
  if (start > 1 || last.length > 0) yield last;
}
