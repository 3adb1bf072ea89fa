/** protoc's rules for where an option is allowed. */
import { FieldOptions_JSType, FileOptions_OptimizeMode, FieldOptions_OptionTargetType as Target } from "@bufbuild/protobuf/wkt";
import {
  type Declaration,
  type Field,
  isMapEntry,
  isNumeric,
  isRepeated,
  isRequired,
  type MessageType,
  type ProtoFile,
  refuse,
  Type,
} from "../model.ts";
import { readOptions } from "../options/options.ts";
import type { Values } from "../options/values.ts";
import { show } from "../origin.ts";
import type { Symbols } from "./symbols.ts";

const TARGETS: Record<Declaration["kind"], Target> = {
  file: Target.TARGET_TYPE_FILE,
  message: Target.TARGET_TYPE_MESSAGE,
  field: Target.TARGET_TYPE_FIELD,
  oneof: Target.TARGET_TYPE_ONEOF,
  range: Target.TARGET_TYPE_EXTENSION_RANGE,
  enum: Target.TARGET_TYPE_ENUM,
  value: Target.TARGET_TYPE_ENUM_ENTRY,
  service: Target.TARGET_TYPE_SERVICE,
  method: Target.TARGET_TYPE_METHOD,
};
const LONG_TYPES = [Type.INT64, Type.UINT64, Type.SINT64, Type.FIXED64, Type.SFIXED64];

export function checkOptions(file: ProtoFile, symbols: Symbols): void {
  const lite = file.imports.find(isLite);
  if (lite !== undefined && !isLite(file)) throw refuse(file, `Only a file with LITE_RUNTIME can import ${show(lite.proto.name)}.`);
  const { options } = file.proto;
  if (isLite(file) && file.services.length > 0 && (options!.ccGenericServices || options!.javaGenericServices)) {
    throw refuse(file.services[0]!, "A file with LITE_RUNTIME cannot have generic services.");
  }
  for (const declaration of file.declarations) {
    if (declaration.kind === "field") checkField(declaration);
    if (declaration.proto.options === undefined || (declaration.kind === "field" && isMapEntry(declaration.parent))) continue;
    if (declaration.proto.options.uninterpretedOption.length > 0) throw refuse(declaration, "The options have not been interpreted.");
    checkValues(declaration, readOptions(declaration, symbols));
  }
}

function isLite(file: ProtoFile): boolean {
  return file.proto.options?.optimizeFor === FileOptions_OptimizeMode.LITE_RUNTIME;
}

function checkField(field: Field): void {
  const { options, type } = field.proto;
  if (field.extendee && isLite(field.file) && !isLite(field.extendee.file)) {
    throw refuse(field, "A file with LITE_RUNTIME can extend only messages of such files.");
  }
  if (options === undefined) return;
  if (options.packed && !(isRepeated(field) && isNumeric(field)))
    throw refuse(field, "Only repeated numbers, booleans and enums can be packed.");
  if ((options.lazy || options.unverifiedLazy) && type !== Type.MESSAGE) throw refuse(field, "Only a message can be lazy.");
  if (options.unverifiedLazy && field.extendee) throw refuse(field, "An extension cannot be unverified_lazy.");
  if (options.jstype !== FieldOptions_JSType.JS_NORMAL && !LONG_TYPES.includes(type))
    throw refuse(field, "Only a 64-bit integer can set jstype.");
}

function checkValues(declaration: Declaration, values: Values, type?: MessageType): void {
  const missing = type?.fields.find((field) => !values.has(field) && isRequired(field));
  if (missing !== undefined) throw refuse(declaration, `An option lacks its required field ${show(missing.fullName)}.`);
  const { edition } = declaration.file;
  for (const [field, list] of values) {
    const { targets = [], featureSupport } = field.proto.options ?? {};
    if (targets.length > 0 && !targets.includes(TARGETS[declaration.kind])) {
      throw refuse(declaration, `The option ${show(field.fullName)} cannot be set on this ${declaration.kind}.`);
    }
    if (
      featureSupport &&
      (edition < featureSupport.editionIntroduced || edition >= (featureSupport.editionRemoved || Number.POSITIVE_INFINITY))
    ) {
      throw refuse(declaration, `The option ${show(field.fullName)} does not exist in this edition.`);
    }
    for (const value of list) if (value instanceof Map) checkValues(declaration, value, field.message);
  }
}
