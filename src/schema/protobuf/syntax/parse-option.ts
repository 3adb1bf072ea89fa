/**
 * Parses the syntax of a Protobuf option. Its meaning depends on types that may be declared later, so `../options/interpret.ts` evaluates
 * it afterwards.
 */
import { MAX_DEPTH } from "../../limits.ts";
import type { Tokens } from "./tokens.ts";

export interface NamePart {
  readonly text: string;
  /**
   * Whether this part of an option's name refers to a Protobuf extension. It is then written in parentheses, or in square brackets inside a
   * message value.
   */
  readonly isExtension: boolean;
}

export type Literal = { readonly offset: number } & (
  | { readonly kind: "name" | "integer" | "float"; readonly text: string }
  | { readonly kind: "string"; readonly bytes: Uint8Array }
  | { readonly kind: "message"; readonly entries: readonly Entry[] }
);

/** One `name: value` field of an option whose value is a message in braces. */
export interface Entry {
  readonly offset: number;
  readonly name: NamePart;
  readonly hasColon: boolean;
  readonly isList: boolean;
  readonly values: readonly Literal[];
}

export interface WrittenOption {
  readonly offset: number;
  readonly name: readonly NamePart[];
  readonly value: Literal;
}

/** Reads `name = value`. */
export function parseOption(tokens: Tokens): WrittenOption {
  const { offset } = tokens;
  const name: NamePart[] = [];
  do {
    checkDepth(tokens, name.length);
    const isExtension = tokens.take("(");
    const what = "the name of an option";
    name.push({ text: isExtension ? (tokens.take(".") ? "." : "") + tokens.readDottedName(what) : tokens.readName(what), isExtension });
    if (isExtension) tokens.expect(")");
  } while (tokens.take("."));
  tokens.expect("=");
  if (tokens.is("<")) throw tokens.expected("a value");
  return { offset, name, value: parseLiteral(tokens, name.length) };
}

function parseLiteral(tokens: Tokens, depth: number): Literal {
  const { offset } = tokens;
  if (tokens.kind === "string") return { offset, kind: "string", bytes: tokens.readBytes("a string") };
  if (tokens.is("{") || tokens.is("<")) {
    checkDepth(tokens, depth);
    const closing = tokens.next() === "{" ? "}" : ">";
    const entries: Entry[] = [];
    while (!tokens.take(closing)) entries.push(parseEntry(tokens, depth + 1));
    return { offset, kind: "message", entries };
  }
  const sign = tokens.take("-") ? "-" : "";
  const { kind } = tokens;
  if (kind !== "name" && kind !== "integer" && kind !== "float") throw tokens.expected("a value");
  return { offset, kind, text: sign + tokens.next() };
}

function parseEntry(tokens: Tokens, depth: number): Entry {
  const { offset } = tokens;
  const isExtension = tokens.take("[");
  let text = isExtension ? tokens.readDottedName("the name of an extension") : tokens.readName("the name of a field");
  if (isExtension && tokens.take("/")) text += `/${tokens.readDottedName("the name of a message")}`;
  if (isExtension) tokens.expect("]");
  const hasColon = tokens.take(":");
  const isList = tokens.take("[");
  const values: Literal[] = [];
  if (!isList || !tokens.is("]")) {
    do values.push(parseLiteral(tokens, depth));
    while (isList && tokens.take(","));
  }
  if (isList) tokens.expect("]");
  if (!tokens.take(";")) tokens.take(",");
  return { offset, name: { text, isExtension }, hasColon, isList, values };
}

function checkDepth(tokens: Tokens, depth: number): void {
  if (depth >= MAX_DEPTH) throw tokens.error(`The option is nested more than ${MAX_DEPTH} levels deep.`);
}
