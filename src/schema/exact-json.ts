/**
 * JSON (RFC 8259) without the losses of JSON.parse. A number keeps its text. An object is a Map, so its keys keep their order and
 * `__proto__` is an ordinary key. If a key occurs twice, the last value counts.
 */
import { MAX_DEPTH } from "./limits.ts";
import { SchemaError } from "./schema.ts";

export class ExactNumber {
  /** The number as it was written, such as "9007199254740993" or "1.50e3". */
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

export type ExactObject = Map<string, ExactJson>;
export type ExactJson = null | boolean | string | ExactNumber | ExactJson[] | ExactObject;

/**
 * Parses JSON text. Each number keeps its exact text, and each object becomes a Map.
 *
 * @param subject What error messages call the text, such as "The schema" or "The record".
 * @param maxDepth The maximum nesting depth of arrays and objects.
 * @throws SchemaError with the line and the column.
 */
export function parseExactJson(text: string, subject = "The text", maxDepth = MAX_DEPTH): ExactJson {
  return new Parser(text, subject, maxDepth).readDocument();
}

/** Prints the value on one line, without white space. */
export function printExactJson(value: ExactJson): string {
  if (value instanceof ExactNumber) return value.text;
  if (Array.isArray(value)) return `[${value.map(printExactJson).join(",")}]`;
  if (!(value instanceof Map)) return JSON.stringify(value);
  const members: string[] = [];
  for (const [key, member] of value) members.push(`${JSON.stringify(key)}:${printExactJson(member)}`);
  return `{${members.join(",")}}`;
}

/** Returns a copy in which the keys of each object are sorted by their UTF-16 code units. */
export function sortKeys(value: ExactJson): ExactJson {
  if (Array.isArray(value)) return value.map(sortKeys);
  if (!(value instanceof Map)) return value;
  return new Map([...value.keys()].sort().map((key) => [key, sortKeys(value.get(key)!)]));
}

const NUMBER = /-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][+-]?[0-9]+)?/y;
const UNICODE_ESCAPE = /\\u[0-9a-fA-F]{4}/y;
/** Matches all characters except control characters, the quote and the backslash. */
const UNESCAPED = /[ !#-[\]-\uffff]*/y;
/** The string length up to which scanning in a loop is faster than with a regular expression. */
const SHORT_STRING_LENGTH = 64;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const SPACE = 0x20;
/** A lookup table for the character after a backslash. It has 1 if the escape ends with that character. */
const SHORT_ESCAPES = Uint8Array.from({ length: 128 }, (_, code) => Number('"\\/bfnrt'.includes(String.fromCharCode(code))));

class Parser {
  readonly #text: string;
  readonly #subject: string;
  readonly #maxDepth: number;
  #at = 0;

  constructor(text: string, subject: string, maxDepth: number) {
    this.#text = text;
    this.#subject = subject;
    this.#maxDepth = maxDepth;
  }

  readDocument(): ExactJson {
    const value = this.#readValue(0);
    if (this.#peek() !== undefined) throw this.#expected("the end");
    return value;
  }

  #readValue(depth: number): ExactJson {
    const first = this.#peek();
    if (first === '"') return this.#readString();
    if (first === "{" || first === "[") {
      if (depth >= this.#maxDepth) throw this.#error(`is nested more than ${this.#maxDepth} levels deep`);
      this.#at++;
      return first === "{" ? this.#readObject(depth + 1) : this.#readArray(depth + 1);
    }
    if (first === "t" && this.#take("true")) return true;
    if (first === "f" && this.#take("false")) return false;
    if (first === "n" && this.#take("null")) return null;
    const start = this.#at;
    if (!this.#skip(NUMBER)) throw this.#expected("a value");
    return new ExactNumber(this.#text.slice(start, this.#at));
  }

  #readObject(depth: number): ExactObject {
    const object: ExactObject = new Map();
    if (this.#take("}")) return object;
    do {
      if (this.#peek() !== '"') throw this.#expected("a key in double quotes");
      const key = this.#readString();
      if (!this.#take(":")) throw this.#expected('":"');
      object.set(key, this.#readValue(depth));
    } while (this.#take(","));
    if (!this.#take("}")) throw this.#expected('"," or "}"');
    return object;
  }

  #readArray(depth: number): ExactJson[] {
    const array: ExactJson[] = [];
    if (this.#take("]")) return array;
    do array.push(this.#readValue(depth));
    while (this.#take(","));
    if (!this.#take("]")) throw this.#expected('"," or "]"');
    return array;
  }

  #readString(): string {
    const start = this.#at++;
    let runStart = start;
    for (let code = this.#text.charCodeAt(this.#at); code !== QUOTE; code = this.#text.charCodeAt(this.#at)) {
      if (Number.isNaN(code) || code < SPACE) throw this.#expected("the closing quote of a string");
      if (code !== BACKSLASH) {
        if (++this.#at - runStart > SHORT_STRING_LENGTH) this.#skip(UNESCAPED);
        continue;
      }
      if (SHORT_ESCAPES[this.#text.charCodeAt(this.#at + 1)] === 1) this.#at += 2;
      else if (!this.#skip(UNICODE_ESCAPE)) throw this.#error("is not valid JSON", "A string has an unknown escape sequence.");
      runStart = this.#at;
    }
    this.#at++;
    return runStart > start ? JSON.parse(this.#text.slice(start, this.#at)) : this.#text.slice(start + 1, this.#at - 1);
  }

  /** Skips white space, and returns the next character without consuming it. */
  #peek(): string | undefined {
    let next = this.#text[this.#at];
    while (next === " " || next === "\n" || next === "\r" || next === "\t") next = this.#text[++this.#at];
    return next;
  }

  #take(token: string): boolean {
    if (this.#peek() !== token[0] || !this.#text.startsWith(token, this.#at)) return false;
    this.#at += token.length;
    return true;
  }

  #skip(pattern: RegExp): boolean {
    pattern.lastIndex = this.#at;
    if (!pattern.test(this.#text)) return false;
    this.#at = pattern.lastIndex;
    return true;
  }

  #expected(what: string): SchemaError {
    const code = this.#text.codePointAt(this.#at);
    const found = code === undefined ? "the end" : JSON.stringify(String.fromCodePoint(code));
    return this.#error("is not valid JSON", `Expected ${what}, but found ${found}.`);
  }

  #error(problem: string, detail = ""): SchemaError {
    let line = 1;
    let lineStart = 0;
    for (let end = this.#text.indexOf("\n"); end >= 0 && end < this.#at; end = this.#text.indexOf("\n", end + 1)) {
      line++;
      lineStart = end + 1;
    }
    return new SchemaError(`${this.#subject} ${problem} at line ${line}, column ${this.#at - lineStart + 1}. ${detail}`.trimEnd());
  }
}
