/** Evaluates the options of a .proto text. A value in braces is in Protobuf's text format, which allows more spellings. */
import { tryDecodeUtf8 } from "../../../base/text/text-file.ts";
import { SchemaError } from "../../schema.ts";
import { translateErrors } from "../library-errors.ts";
import type { Symbols } from "../link/symbols.ts";
import {
  type Declaration,
  type Field,
  getTypeKeyword,
  hasImplicitPresence,
  isClosed,
  isDelimited,
  isRepeated,
  isRequired,
  type MessageType,
  type ProtoFile,
  Type,
} from "../model.ts";
import { show } from "../origin.ts";
import { getIntegerRange, tryParseFloat, tryParseInteger } from "../syntax/literals.ts";
import type { Entry, Literal, NamePart, WrittenOption } from "../syntax/parse-option.ts";
import { getOptionsScope, getOptionsType, writeOptions } from "./options.ts";
import { enterMessage, isZero, setValue, type Value, type Values, writeValues } from "./values.ts";

const BOOLEANS = new Map(Object.entries({ true: 1n, false: 0n }));
const BOOLEANS_IN_BRACES = new Map([...BOOLEANS, ...Object.entries({ True: 1n, t: 1n, False: 0n, f: 0n })]);

/**
 * Evaluates the options of a file, and stores them in its descriptor. If `flawed` is given, undefined or invalid options are collected
 * there. Otherwise they cause a SchemaError.
 */
export function interpretOptions(
  file: ProtoFile,
  written: ReadonlyMap<object, readonly WrittenOption[]>,
  symbols: Symbols,
  flawed?: Map<object, WrittenOption[]>,
): void {
  const interpreters = file.declarations.filter(({ proto }) => written.has(proto)).map((owner) => new Interpreter(owner, symbols));
  // Standard options come first. They decide how the custom options that this file defines are encoded.
  for (const isCustom of [false, true]) {
    for (const interpreter of interpreters) {
      const options = written.get(interpreter.owner.proto)!.filter(({ name }) => name.some((part) => part.isExtension) === isCustom);
      if (options.length > 0) interpreter.apply(options, flawed);
    }
  }
}

class Interpreter {
  readonly owner: Declaration;
  readonly #symbols: Symbols;
  readonly #values: Values = new Map();
  #isTolerant = false;

  constructor(owner: Declaration, symbols: Symbols) {
    this.owner = owner;
    this.#symbols = symbols;
  }

  apply(options: readonly WrittenOption[], flawed: Map<object, WrittenOption[]> | undefined): void {
    this.#isTolerant = flawed !== undefined;
    // The file's own definitions of custom options have not been checked yet, so the Protobuf library may throw when it encodes an option.
    translateErrors(
      () => {
        for (const option of options) {
          try {
            this.#applyOne(option);
          } catch (error) {
            if (flawed === undefined || !(error instanceof SchemaError)) throw error;
            flawed.getOrInsert(this.owner.proto, []).push(option);
          }
        }
        writeOptions(this.owner, this.#values);
      },
      () => this.#refuse("The option cannot be encoded, because its definition is not valid.", options[0]!.offset),
    );
  }

  #applyOne({ name, value, offset }: WrittenOption): void {
    let type = getOptionsType(this.owner);
    let values = this.#values;
    for (const [index, part] of name.entries()) {
      const field = this.#findField(type, part, getOptionsScope(this.owner), offset);
      if (index === 0 && part.text === "uninterpreted_option") throw this.#refuse("The option uninterpreted_option is reserved.", offset);
      if (index === name.length - 1) {
        if (values.has(field) && !isRepeated(field)) throw this.#refuse(`The option ${show(part.text)} is set already.`, offset);
        setValue(values, field, this.#convert(field, value, false));
      } else {
        if (!field.message || isRepeated(field)) throw this.#refuse(`The option ${show(part.text)} is not a single message.`, offset);
        type = field.message;
        values = enterMessage(values, field);
      }
    }
  }

  #findField(type: MessageType, { text, isExtension }: NamePart, scope: string, offset: number): Field {
    const found = isExtension ? this.#symbols.find(text, scope, this.owner.file, "option") : type.fieldsByName.get(text);
    if (found === undefined && isExtension)
      throw this.#refuse(`The option ${show(text)} is unknown. Import the file that defines it.`, offset);
    if (found?.kind !== "field" || (found.extendee ?? found.parent).fullName !== type.fullName) {
      throw this.#refuse(`${show(text)} is not an option or a field of ${show(type.fullName)}.`, offset);
    }
    // The lookup may have found the field in an imported copy of descriptor.proto, while `type` comes from Weir's built-in copy. So the
    // field with the same name in `type` is returned.
    return found.extendee ? found : (type.fieldsByName.get(found.proto.name) ?? found);
  }

  #convert(field: Field, literal: Literal, isInBraces: boolean): Value {
    if (field.message && literal.kind === "message") return this.#convertMessage(field.message, literal.entries);
    const value = field.message ? undefined : tryConvertScalar(field, literal, isInBraces);
    if (field.proto.type === Type.STRING && value instanceof Uint8Array && tryDecodeUtf8(value) === undefined) {
      throw this.#refuse("The string is not UTF-8.", literal.offset);
    }
    if (value !== undefined) return value;
    const type = field.message ?? field.enum;
    const typeName = type === undefined ? getTypeKeyword(field.proto.type) : show(type.fullName);
    throw this.#refuse(`The option ${show(field.proto.name)} needs a value of the type ${typeName}.`, literal.offset);
  }

  #convertMessage(type: MessageType, entries: readonly Entry[]): Values {
    const values: Values = new Map();
    for (const entry of entries) {
      const { name, offset } = entry;
      if (name.text.includes("/")) {
        this.#packAny(type, entry, values);
        continue;
      }
      if (!name.isExtension && type.proto.reservedName.includes(name.text)) continue;
      const group = name.isExtension ? undefined : type.fieldsByName.get(name.text.toLowerCase());
      const isGroup = group !== undefined && isDelimited(group) && group.message!.proto.name === name.text;
      const field = isGroup ? group : this.#findField(type, name, type.fullName, offset);
      if (!entry.hasColon && !field.message) throw this.#refuse(`A colon must follow ${show(name.text)}.`, offset);
      if (entry.isList && !isRepeated(field)) throw this.#refuse(`The field ${show(name.text)} is not repeated.`, offset);
      const isTaken = values.has(field) && !isRepeated(field) && !(hasImplicitPresence(field) && isZero(values.get(field)![0]!));
      if (isTaken || (field.oneof && values.keys().some((other) => other.oneof === field.oneof))) {
        throw this.#refuse(`The field ${show(name.text)} or its oneof is set already.`, offset);
      }
      for (const literal of entry.values) setValue(values, field, this.#convert(field, literal, true));
    }
    return values;
  }

  /** Packs an Any that is written as `[type.googleapis.com/NAME] { ... }`. */
  #packAny(any: MessageType, { name, values: [literal], isList, offset }: Entry, values: Values): void {
    const [host, typeName] = name.text.split("/");
    const type = this.#symbols.find(`.${typeName}`, "", this.owner.file, "option");
    const [url, content] = [any.fieldsByNumber.get(1), any.fieldsByNumber.get(2)];
    const isAny = any.fullName === "google.protobuf.Any" && url?.proto.type === Type.STRING && content?.proto.type === Type.BYTES;
    const isKnownHost = host === "type.googleapis.com" || host === "type.googleprod.com";
    if (!isAny || !isKnownHost || type?.kind !== "message" || literal?.kind !== "message" || isList || values.size > 0) {
      throw this.#refuse(`${show(name.text)} must name a known message, and be the only content of a google.protobuf.Any.`, offset);
    }
    const packed = this.#convertMessage(type, literal.entries);
    const missing = type.fields.find((field) => !packed.has(field) && isRequired(field));
    if (missing !== undefined) throw this.#refuse(`An option lacks its required field ${show(missing.fullName)}.`, offset);
    setValue(values, url, Buffer.from(name.text));
    setValue(values, content, writeValues(packed).finish());
  }

  #refuse(problem: string, offset: number): SchemaError {
    // In lenient mode, invalid options are only collected, so their errors get no line number. Finding a line takes time in proportion to
    // the text's length, and a stored schema may have thousands of invalid options.
    return this.#isTolerant ? new SchemaError(problem) : this.owner.file.origin.error(problem, offset, this.owner.fullName);
  }
}

function tryConvertScalar(field: Field, literal: Literal, isInBraces: boolean): Value | undefined {
  const { type } = field.proto;
  if (literal.kind === "message") return undefined;
  if (literal.kind === "string") {
    return type === Type.BYTES || type === Type.STRING ? literal.bytes : undefined;
  }
  const { kind, text } = literal;
  if (type === Type.FLOAT || type === Type.DOUBLE) return tryConvertFloat(kind, text, isInBraces);
  if (kind === "name") {
    if (type === Type.BOOL) return (isInBraces ? BOOLEANS_IN_BRACES : BOOLEANS).get(text);
    const value = field.enum?.valuesByName.get(text);
    return value && BigInt(value.proto.number);
  }
  let range = getIntegerRange(type);
  if (isInBraces && type === Type.BOOL) range = [0n, 1n];
  if (isInBraces && type === Type.ENUM) range = getIntegerRange(Type.INT32);
  const value = tryParseInteger(text);
  if (!range || value === undefined || value < range[0] || value > range[1] || (range[0] === 0n && text.startsWith("-"))) return undefined;
  return field.enum && isClosed(field.enum) && !field.enum.valuesByNumber.has(Number(value)) ? undefined : value;
}

function tryConvertFloat(kind: "name" | "integer" | "float", text: string, isInBraces: boolean): number | undefined {
  if (kind !== "integer") return tryParseFloat(isInBraces ? text.toLowerCase().replace("infinity", "inf") : text);
  const isDecimal = !/^-?0./.test(text);
  if (isInBraces) return isDecimal ? Number(text) : undefined;
  const value = tryParseInteger(text)!;
  return isDecimal || (value < 2n ** 64n && value >= -(2n ** 63n)) ? Number(value) : undefined;
}
