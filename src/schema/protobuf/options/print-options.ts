/** Prints Protobuf options, sorted by their numbers. A descriptor does not keep the order in which they were written. */
import { tryDecodeUtf8 } from "../../../base/text/text-file.ts";
import { MAX_SCHEMA_BYTES } from "../../limits.ts";
import { SchemaError } from "../../schema.ts";
import type { Symbols } from "../link/symbols.ts";
import { type Declaration, type Field, isRepeated, type MessageType, Type } from "../model.ts";
import { escapeBytes, formatFloat, quote } from "../syntax/literals.ts";
import type { Literal, WrittenOption } from "../syntax/parse-option.ts";
import { getOptionsScope, readOptions } from "./options.ts";
import { listValues, type Value, type Values } from "./values.ts";

/** The maximum length of a value on one line. A longer value is spread over several lines. */
const MAX_LINE_VALUE_LENGTH = 80;

/**
 * Throws if a printed .proto text exceeds the size limit for schemas. That limit applies because the printed text is stored, and parsed
 * again later.
 */
export function checkPrintedSize(size: number): void {
  if (size > MAX_SCHEMA_BYTES) throw new SchemaError(`The schema has more than ${MAX_SCHEMA_BYTES} bytes as formatted .proto text.`);
}

export const TAGS_FIELD = "confluent.Meta.tags";

/** Prints each option as `name = value`. A value can have several lines. */
export function printOptions(declaration: Declaration, symbols: Symbols, isDropped: (field: Field) => boolean): string[] {
  if (declaration.proto.options === undefined) return [];
  const values = readOptions(declaration, symbols);
  drop(values, isDropped);
  return new OptionPrinter(declaration, symbols).printStatements(values, "");
}

/** Removes the options for which `isDropped` returns true. A non-repeated message option that becomes empty by that is removed too. */
function drop(values: Values, isDropped: (field: Field) => boolean): void {
  for (const [field, list] of values) {
    const inner = list.filter((value): value is Values => value instanceof Map && value.size > 0);
    for (const value of inner) drop(value, isDropped);
    if (isDropped(field) || (!isRepeated(field) && inner[0]?.size === 0)) values.delete(field);
  }
}

/**
 * Prints a Protobuf option as it was written in the schema. This is for options that are undefined or invalid, and so are not in the
 * descriptor.
 */
export function printWrittenOption({ name, value }: WrittenOption): string {
  return `${name.map(({ text, isExtension }) => (isExtension ? `(${text})` : text)).join(".")} = ${printLiteral(value)}`;
}

function printLiteral(literal: Literal): string {
  if (literal.kind === "string") return printBytes(literal.bytes, true);
  if (literal.kind !== "message") return literal.text;
  const entries = literal.entries.map(({ name, isList, values }) => {
    const items = values.map(printLiteral);
    return `${name.isExtension ? `[${name.text}]` : name.text}: ${isList ? enclose("[", items, "]") : items[0]}`;
  });
  return enclose("{", entries, "}");
}

function printBytes(bytes: Uint8Array, mayBeText: boolean): string {
  const text = mayBeText ? tryDecodeUtf8(bytes) : undefined;
  return text === undefined ? `"${escapeBytes(bytes)}"` : quote(text);
}

/** Joins the items with commas between `opening` and `closing`. They go on one line if they are short, and otherwise each on its own. */
export function enclose(opening: string, items: readonly string[], closing: string): string {
  const line = items.join(", ");
  if (line.length <= MAX_LINE_VALUE_LENGTH && !line.includes("\n")) return opening + line + closing;
  const lines = `${opening}\n  ${items.join(",\n").replaceAll("\n", "\n  ")}\n${closing}`;
  checkPrintedSize(lines.length);
  return lines;
}

class OptionPrinter {
  readonly #owner: Declaration;
  readonly #symbols: Symbols;
  #size = 0;

  constructor(owner: Declaration, symbols: Symbols) {
    this.#owner = owner;
    this.#symbols = symbols;
  }

  /** Prints each option as `name = value`. The option `features` is split into one statement for each feature, as people write it. */
  printStatements(values: Values, prefix: string): string[] {
    return listValues(values).flatMap(([field, list]) => {
      const name =
        prefix +
        (field.extendee ? `(${this.#nameExtension(field, getOptionsScope(this.#owner)) ?? `.${field.fullName}`})` : field.proto.name);
      const isFeatures = (prefix !== "" || name === "features") && !isRepeated(field);
      return list.flatMap((value) => {
        const parts = isFeatures && value instanceof Map ? this.printStatements(value, `${name}.`) : [];
        return parts.length > 0 ? parts : `${this.#count(name)} = ${this.#printValue(field, value)}`;
      });
    });
  }

  #printValue(field: Field, value: Value): string {
    if (value instanceof Map) return this.#printMessage(value, field.message!);
    const { type } = field.proto;
    if (value instanceof Uint8Array) return printBytes(value, type === Type.STRING);
    // Negative zero is printed as a float, because "-0" would be parsed as an integer and lose its sign.
    if (typeof value === "number") return Object.is(value, -0) ? "-0.0" : formatFloat(value, type);
    if (type === Type.BOOL) return String(value !== 0n);
    return this.#count(field.enum?.valuesByNumber.get(Number(value))?.proto.name ?? String(value));
  }

  #printMessage(values: Values, type: MessageType): string {
    const entries = listValues(values).map(([field, list]) => {
      let name = field.proto.type === Type.GROUP ? field.message!.proto.name : field.proto.name;
      if (field.extendee) name = `[${this.#nameExtension(field, type.fullName) ?? field.fullName}]`;
      const items = list.map((value) => this.#printValue(field, value));
      return `${this.#count(name)}: ${isRepeated(field) ? enclose("[", items, "]") : items[0]}`;
    });
    return enclose("{", entries, "}");
  }

  /**
   * Returns the longest suffix of an extension's full name that resolves to it from the scope `from`. That is normally the full name,
   * unless a name in an inner scope shadows its first part.
   */
  #nameExtension(field: Field, from: string): string | undefined {
    const parts = field.fullName.split(".");
    return parts
      .map((_, index) => parts.slice(index).join("."))
      .find((name) => this.#symbols.find(name, from, this.#owner.file, "option") === field);
  }

  /**
   * Adds the length of a printed name to the output size, and throws if that exceeds the limit for schemas. The check is needed because one
   * byte of a descriptor can expand to a long name.
   */
  #count(name: string): string {
    this.#size += name.length;
    checkPrintedSize(this.#size);
    return name;
  }
}
