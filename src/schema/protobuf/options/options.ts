/**
 * Reads and writes the options of a Protobuf declaration. They are stored only in its descriptor, where custom options are unknown fields.
 */

import { type DescMessage, fromBinary, type Message, toBinary } from "@bufbuild/protobuf";
import * as wkt from "@bufbuild/protobuf/wkt";
import { MAX_DEPTH } from "../../limits.ts";
import { translateErrors } from "../library-errors.ts";
import { declareFile } from "../link/declare.ts";
import { resolveFile } from "../link/resolve.ts";
import { Symbols } from "../link/symbols.ts";
import { type Declaration, type MessageType, refuse } from "../model.ts";
import { Origin } from "../origin.ts";
import { readValues, type Values, writeValues } from "./values.ts";

const SCHEMAS: Record<Declaration["kind"], DescMessage> = {
  file: wkt.FileOptionsSchema,
  message: wkt.MessageOptionsSchema,
  field: wkt.FieldOptionsSchema,
  oneof: wkt.OneofOptionsSchema,
  range: wkt.ExtensionRangeOptionsSchema,
  enum: wkt.EnumOptionsSchema,
  value: wkt.EnumValueOptionsSchema,
  service: wkt.ServiceOptionsSchema,
  method: wkt.MethodOptionsSchema,
};

/**
 * A separate symbol table with only descriptor.proto, which defines the standard options. They need no import, and a reference cannot
 * redefine them.
 */
const STANDARD = new Symbols();
resolveFile(declareFile(wkt.file_google_protobuf_descriptor.proto, new Origin("descriptor.proto"), [], [], STANDARD), STANDARD);

export function getOptionsType(declaration: Declaration): MessageType {
  return STANDARD.get(SCHEMAS[declaration.kind].typeName) as MessageType;
}

/**
 * Returns the scope from which the names of a declaration's custom options are resolved (`Symbols.find`). For the options of a file, that
 * is its package.
 */
export function getOptionsScope(declaration: Declaration): string {
  return declaration.kind === "file" ? `${declaration.fullName}.` : declaration.fullName;
}

export function readOptions(declaration: Declaration, symbols: Symbols): Values {
  const { options } = declaration.proto;
  if (options === undefined) return new Map();
  const findExtension = (extendee: MessageType, number: number) =>
    symbols
      .getExtensions(extendee)
      .get(number)
      ?.find(({ file }) => declaration.file.visibleToOptions.has(file));
  return translateErrors(
    () => readValues(toBinary(SCHEMAS[declaration.kind], options), getOptionsType(declaration), findExtension),
    () => refuse(declaration, `The options are damaged, or are nested more than ${MAX_DEPTH} levels deep.`),
  );
}

export function writeOptions(declaration: Declaration, values: Values): void {
  const proto: { options?: Message | undefined } = declaration.proto;
  proto.options = fromBinary(SCHEMAS[declaration.kind], writeValues(values).finish());
}
