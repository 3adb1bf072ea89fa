/** The lexer of .proto files. It accepts the tokens that protoc accepts. */
import { tryDecodeUtf8 } from "../../../base/text/text-file.ts";
import type { SchemaError } from "../../schema.ts";
import { type Origin, show } from "../origin.ts";
import { tryParseInteger, tryUnescape } from "./literals.ts";

export type TokenKind = "name" | "integer" | "float" | "string" | "symbol" | "end";

const SPACE = /[ \t\n\r\v\f]*/y;
const NAME = /[A-Za-z_]\w*/y;
const NUMBER = /0[xX][0-9a-fA-F]+|0\d+|(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?/y;

export function isIdentifier(text: string): boolean {
  return /^[A-Za-z_]\w*$/.test(text);
}

/** The tokens of a .proto file, one at a time. */
export class Tokens {
  kind: TokenKind = "end";
  /** The token's text. A string includes its quotes. */
  text = "";
  offset = 0;
  readonly #source: string;
  readonly #origin: Origin;

  constructor(source: string, origin: Origin) {
    this.#source = source;
    this.#origin = origin;
    if (source.startsWith("\ufeff")) this.offset = 1;
    this.next();
  }

  /** Advances to the next token, and returns the text of the previous one. */
  next(): string {
    const left = this.text;
    this.offset += left.length;
    this.#skipSpaceAndComments();
    [this.kind, this.text] = this.#scan();
    return left;
  }

  is(text: string): boolean {
    return this.text === text;
  }

  take(text: string): boolean {
    if (this.text !== text) return false;
    this.next();
    return true;
  }

  expect(text: string): void {
    if (!this.take(text)) throw this.expected(`"${text}"`);
  }

  readName(what: string): string {
    if (this.kind !== "name") throw this.expected(what);
    return this.next();
  }

  readDottedName(what: string): string {
    let name = this.readName(what);
    while (this.take(".")) name += `.${this.readName("a name")}`;
    return name;
  }

  readInteger(what: string, min: number, max: number): number {
    const { offset } = this;
    const sign = min < 0 && this.take("-") ? "-" : "";
    if (this.kind !== "integer") throw this.expected(what);
    const value = tryParseInteger(sign + this.next())!;
    if (value < min || value > max) throw this.error(`The number must be between ${min} and ${max}.`, offset);
    return Number(value);
  }

  /** Reads a string literal, and returns its bytes with escapes resolved. As in protoc, adjacent literals such as "a" "b" are joined. */
  readBytes(what: string): Uint8Array {
    if (this.kind !== "string") throw this.expected(what);
    const parts: Uint8Array[] = [];
    while (this.kind === "string") {
      const bytes = tryUnescape(this.text.slice(1, -1));
      if (bytes === undefined) throw this.error("The string has an unknown escape sequence.");
      parts.push(bytes);
      this.next();
    }
    return Buffer.concat(parts);
  }

  readString(what: string): string {
    const { offset } = this;
    const text = tryDecodeUtf8(this.readBytes(what));
    if (text === undefined) throw this.error("The string is not UTF-8.", offset);
    return text;
  }

  expected(what: string): SchemaError {
    return this.error(`Expected ${what}, but found ${this.kind === "end" ? "the end" : show(this.text)}.`);
  }

  error(problem: string, offset = this.offset): SchemaError {
    return this.#origin.error(problem, offset);
  }

  #skipSpaceAndComments(): void {
    const source = this.#source;
    for (;;) {
      this.offset += this.#match(SPACE)!.length;
      let end: number;
      if (source.startsWith("//", this.offset)) {
        end = source.indexOf("\n", this.offset);
        if (end < 0) end = source.length;
      } else if (source.startsWith("/*", this.offset)) {
        end = source.indexOf("*/", this.offset + 2) + 2;
        if (end < 2) throw this.error("The comment does not end.");
        if (source.slice(this.offset + 2, end - 1).includes("/*")) throw this.error("Comments cannot be nested.");
      } else return;
      if (source.slice(this.offset, end).includes("\0")) throw this.error("The comment has a NUL character.");
      this.offset = end;
    }
  }

  #scan(): [TokenKind, string] {
    const first = this.#source[this.offset];
    if (first === undefined) return ["end", ""];
    if (first === '"' || first === "'") return ["string", this.#scanString(first)];
    const name = this.#match(NAME);
    if (name !== undefined) return ["name", name];
    const number = this.#match(NUMBER);
    if (number !== undefined) {
      const isFloat = !/^0[xX]/.test(number) && /[.eE]/.test(number);
      const touchesName = /[\w.]/.test(this.#source[this.offset + number.length] ?? "") || /\w/.test(this.#source[this.offset - 1] ?? "");
      if (touchesName || (!isFloat && tryParseInteger(number) === undefined)) throw this.error("This is not a number.");
      return [isFloat ? "float" : "integer", number];
    }
    if (first < "!" || first > "~") throw this.error(`The character ${show(first)} is allowed only in strings and comments.`);
    return ["symbol", first];
  }

  #scanString(quote: string): string {
    for (let at = this.offset + 1; ; at++) {
      const letter = this.#source[at];
      if (letter === quote) return this.#source.slice(this.offset, at + 1);
      if (letter === undefined || letter === "\n" || letter === "\0") throw this.error("The string does not end on its line.");
      if (letter === "\\") at++;
    }
  }

  #match(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.offset;
    return pattern.exec(this.#source)?.[0];
  }
}
