/** Resolves the type names in a .proto file. Afterwards the descriptor has full names, JSON names and defaults in protoc's form. */
import { SymbolVisibility, FeatureSet_VisibilityFeature_DefaultSymbolVisibility as Visibility } from "@bufbuild/protobuf/wkt";
import {
  type Declaration,
  type EnumType,
  type Field,
  getFeature,
  getTypeKeyword,
  isRepeated,
  isSet,
  MAX_FIELD_NUMBER,
  type MessageType,
  type ProtoFile,
  refuse,
  Type,
  toJsonName,
} from "../model.ts";
import { show } from "../origin.ts";
import { escapeBytes, formatFloat, getIntegerRange, tryParseFloat, tryParseInteger, tryUnescape } from "../syntax/literals.ts";
import type { Symbols } from "./symbols.ts";

export function resolveFile(file: ProtoFile, symbols: Symbols): void {
  for (const declaration of file.declarations) {
    if (declaration.kind === "field") resolveField(declaration, symbols);
    if (declaration.kind !== "method") continue;
    for (const key of ["inputType", "outputType"] as const) {
      declaration.proto[key] = `.${findMessage(declaration.proto[key], declaration, symbols).fullName}`;
    }
  }
}

function resolveField(field: Field, symbols: Symbols): void {
  const { proto } = field;
  // The field number is checked this early, because the next step uses the numbers of fields to encode options. The upper limit for an
  // extension is checked later, against its extension range.
  if (proto.number < 1 || (proto.number > MAX_FIELD_NUMBER && proto.extendee === "")) {
    throw refuse(field, `The field number ${proto.number} is not between 1 and ${MAX_FIELD_NUMBER}.`);
  }
  if (proto.extendee !== "") {
    field.extendee = findMessage(proto.extendee, field, symbols);
    proto.extendee = `.${field.extendee.fullName}`;
    symbols.addExtension(field, field.extendee);
  }
  if (proto.typeName !== "" || proto.type === Type.MESSAGE || proto.type === Type.GROUP || proto.type === Type.ENUM) {
    const type = findType(proto.typeName, field, symbols, "type");
    const allowed = type.kind === "enum" ? [Type.ENUM] : [Type.MESSAGE, Type.GROUP];
    if (!isSet(proto, "type")) proto.type = allowed[0]!;
    if (!allowed.includes(proto.type)) throw refuse(field, `${show(type.fullName)} is not of the type ${getTypeKeyword(proto.type)}.`);
    if (type.kind === "enum") field.enum = type;
    else field.message = type;
    proto.typeName = `.${type.fullName}`;
  }
  if (!isSet(proto, "jsonName")) proto.jsonName = toJsonName(proto.name);
  if (!isSet(proto, "defaultValue")) return;
  if (isRepeated(field) || field.message) throw refuse(field, "A repeated field or a message cannot have a default.");
  const normal = tryNormalizeDefault(field, proto.defaultValue);
  if (normal === undefined) {
    const type = field.enum === undefined ? getTypeKeyword(proto.type) : show(field.enum.fullName);
    throw refuse(field, `The default ${show(proto.defaultValue)} is not a value of ${type}.`);
  }
  proto.defaultValue = normal;
}

function tryNormalizeDefault(field: Field, text: string): string | undefined {
  const { type } = field.proto;
  if (type === Type.STRING) return text;
  if (type === Type.BOOL) return text === "true" || text === "false" ? text : undefined;
  if (type === Type.ENUM) return field.enum!.valuesByName.has(text) ? text : undefined;
  if (type === Type.BYTES) {
    const bytes = tryUnescape(text);
    return bytes && escapeBytes(bytes);
  }
  const range = getIntegerRange(type);
  if (range === undefined) {
    const value = tryParseFloat(text);
    return value === undefined ? undefined : formatFloat(value, type);
  }
  const value = tryParseInteger(text);
  if (value === undefined || value < range[0] || value > range[1] || (range[0] === 0n && text.startsWith("-"))) return undefined;
  return String(value);
}

function findMessage(name: string, user: Declaration, symbols: Symbols): MessageType {
  const type = findType(name, user, symbols, "other");
  if (type.kind !== "message") throw refuse(user, `${show(name)} is not a message.`);
  return type;
}

function findType(name: string, user: Declaration, symbols: Symbols, purpose: "type" | "other"): MessageType | EnumType {
  const found = symbols.find(name, user.fullName, user.file, purpose);
  if (found === undefined) throw refuse(user, `The type ${show(name)} is not defined. ${suggest(name, user, symbols)}`);
  if (found.kind !== "message" && found.kind !== "enum") throw refuse(user, `${show(name)} is not a type.`);
  if (found.file !== user.file && isLocal(found)) throw refuse(user, `The type ${show(found.fullName)} is local to its file.`);
  return found;
}

function suggest(name: string, user: Declaration, symbols: Symbols): string {
  const other = symbols.get(name.replace(/^\./, "")) ?? symbols.get(`${user.file.fullName}.${name}`);
  if (other?.kind !== "message" && other?.kind !== "enum") return "Declare it, or import the file that does.";
  if (!user.file.visible.has(other.file)) return `Import ${show(other.file.proto.name)}.`;
  return `An inner scope hides it. Write ${show(`.${other.fullName}`)}.`;
}

/**
 * Returns whether a Protobuf type has the visibility `local`, so that other files cannot use it. Edition 2024 makes nested types local by
 * default. Weir ignores that default, and follows only an explicit `features.default_symbol_visibility`. The reason is that descriptors
 * from generated code lack this option, even if their source used it to export the types.
 */
function isLocal(type: MessageType | EnumType): boolean {
  if (type.proto.visibility !== SymbolVisibility.VISIBILITY_UNSET) return type.proto.visibility === SymbolVisibility.VISIBILITY_LOCAL;
  const stated = getFeature(type, "defaultSymbolVisibility") ?? Visibility.EXPORT_ALL;
  return stated === Visibility.EXPORT_TOP_LEVEL ? type.parent.kind === "message" : stated !== Visibility.EXPORT_ALL;
}
