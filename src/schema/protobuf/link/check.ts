/**
 * Enforces protoc's rules for messages, fields and enums. They apply whether the schema was sent as .proto text or as a binary descriptor.
 */
import { Edition, FeatureSet_JsonFormat } from "@bufbuild/protobuf/wkt";
import {
  type EnumType,
  type Field,
  getFeature,
  isClosed,
  isMapEntry,
  isRepeated,
  isRequired,
  isSet,
  Label,
  MAX_FIELD_NUMBER,
  MAX_INT32,
  type MessageType,
  type Oneof,
  type ProtoFile,
  refuse,
  type Scope,
  Type,
  toJsonName,
  toMapEntryName,
} from "../model.ts";
import { show } from "../origin.ts";
import { checkExtensions } from "./check-extensions.ts";
import { Ranges, type Span } from "./ranges.ts";

const WRONG_MAP_KEYS = [Type.FLOAT, Type.DOUBLE, Type.BYTES, Type.MESSAGE, Type.GROUP, Type.ENUM];

export function checkFile(file: ProtoFile): void {
  for (const declaration of file.declarations) {
    if (declaration.kind === "file" || declaration.kind === "message") checkMapEntries(declaration);
    if (declaration.kind === "message") checkMessage(declaration);
    else if (declaration.kind === "field") checkField(declaration);
    else if (declaration.kind === "oneof") checkOneof(declaration);
  }
  checkExtensions(file);
}

/**
 * Checks protoc's rules for reserved names and numbers, JSON names and enum values. They are separate from `checkFile`, because a file that
 * breaks only these can still be compared, and its records can be read.
 */
export function checkNamesAndNumbers(file: ProtoFile): void {
  for (const declaration of file.declarations) {
    if (declaration.kind === "enum") checkEnum(declaration);
    if (declaration.kind !== "message") continue;
    checkReserved(declaration, listSpans(declaration));
    if (declaration.proto.options?.deprecatedLegacyJsonFieldConflicts) continue;
    checkJsonNames(declaration, (field) => toJsonName(field.proto.name));
    checkJsonNames(declaration, (field) => field.proto.jsonName);
  }
}

function listSpans({ proto }: MessageType): Span<object>[] {
  return [...proto.reservedRange, ...proto.extensionRange].map((part) => ({ first: part.start, last: part.end - 1, part }));
}

function checkMessage(message: MessageType): void {
  const { proto, ranges, fields } = message;
  if (isSet(proto.options, "mapEntry") && !isMapEntry(message)) throw refuse(message, "Remove the option map_entry.");
  const isMessageSet = proto.options?.messageSetWireFormat === true;
  if (message.file.edition === Edition.EDITION_PROTO3 && (ranges.length > 0 || isMessageSet)) {
    throw refuse(message, "A message of proto3 cannot be extended.", ranges[0]?.proto);
  }
  if (isMessageSet && fields.length > 0) throw refuse(fields[0]!, "A message set has only extensions.");
  for (const { first, part } of listSpans(message)) if (first < 1) throw refuse(message, "Field numbers begin at 1.", part);
  const max = isMessageSet ? MAX_INT32 - 1 : MAX_FIELD_NUMBER;
  for (const range of ranges) if (range.proto.end - 1 > max) throw refuse(range, `Extension numbers end at ${max}.`);
  for (const [index, field] of fields.entries()) {
    if (field.oneof !== undefined && field.oneof.fields[0] !== field && fields[index - 1]!.oneof !== field.oneof) {
      throw refuse(field, "The fields of a oneof must follow each other.");
    }
  }
}

function checkReserved(type: MessageType | EnumType, spans: readonly Span<object>[]): void {
  for (const { first, last, part } of spans) if (last < first) throw refuse(type, "The range ends before it begins.", part);
  const ranges = new Ranges(spans);
  const overlap = ranges.findOverlap();
  if (overlap !== undefined) throw refuse(type, `The number ${overlap.first} is in two ranges.`, overlap.part);
  const names = new Set<string>();
  for (const name of type.proto.reservedName) {
    if (names.has(name)) throw refuse(type, `The name ${show(name)} is reserved twice.`);
    names.add(name);
  }
  for (const member of type.kind === "message" ? type.fields : type.values) {
    const { name, number } = member.proto;
    if (ranges.find(number) !== undefined) throw refuse(member, `The number ${number} is reserved, or is in a range of extensions.`);
    if (names.has(name)) throw refuse(member, `The name ${show(name)} is reserved.`);
  }
}

function checkJsonNames(message: MessageType, getName: (field: Field) => string): void {
  const isLenient =
    message.file.edition === Edition.EDITION_PROTO2 || getFeature(message, "jsonFormat") === FeatureSet_JsonFormat.LEGACY_BEST_EFFORT;
  const isCustom = (field: Field) => getName(field) !== toJsonName(field.proto.name);
  const seen = new Map<string, Field>();
  for (const field of message.fields) {
    const name = getName(field);
    if (name.startsWith("[") && name.endsWith("]")) throw refuse(field, "Only the JSON name of an extension is in square brackets.");
    const other = seen.get(name);
    if (other === undefined) seen.set(name, field);
    else if (!isLenient || (isCustom(field) && isCustom(other))) {
      throw refuse(field, `The field ${show(other.proto.name)} has the JSON name ${show(name)} already.`);
    }
  }
}

function checkOneof(oneof: Oneof): void {
  if (oneof.fields.length === 0) throw refuse(oneof, "A oneof needs at least one field.");
  if (oneof.fields.length > 1 && oneof.fields.some(({ proto }) => proto.proto3Optional)) {
    throw refuse(oneof, "An optional field of proto3 must be alone in its oneof.");
  }
}

function checkField(field: Field): void {
  const { proto, file, extendee, message } = field;
  if (proto.number >= 19000 && proto.number <= 19999) throw refuse(field, "Protobuf reserves the field numbers 19000 to 19999.");
  if (proto.jsonName.includes("\0")) throw refuse(field, "A JSON name cannot have a NUL character.");
  if (extendee !== undefined && isRequired(field)) throw refuse(field, "An extension cannot be required.");
  if (file.edition !== Edition.EDITION_PROTO2) {
    if (proto.label === Label.REQUIRED) throw refuse(field, 'Only proto2 has the label "required".');
    if (proto.type === Type.GROUP) throw refuse(field, "Only proto2 has groups. Use a message.");
  }
  if (file.edition === Edition.EDITION_PROTO3) {
    if (isSet(proto, "defaultValue")) throw refuse(field, "A field of proto3 cannot have a default.");
    if (field.enum && isClosed(field.enum)) throw refuse(field, `proto3 cannot use the closed enum ${show(field.enum.fullName)}.`);
  }
  if (proto.proto3Optional) {
    const hasPlace = extendee !== undefined || isSet(proto, "oneofIndex");
    if (file.edition !== Edition.EDITION_PROTO3 || isRepeated(field) || !hasPlace)
      throw refuse(field, "The field cannot be proto3_optional.");
  }
  if (message === undefined) return;
  const isBeside = message.parent === field.parent;
  if (proto.type === Type.GROUP && !(isBeside && /^[A-Z]/.test(message.proto.name) && message.proto.name.toLowerCase() === proto.name)) {
    throw refuse(field, "A group must be declared beside its field, and have the field's name with a capital letter.");
  }
  if (!isMapEntry(message)) return;
  if (!isBeside || !isRepeated(field) || extendee || proto.type === Type.GROUP || message.proto.name !== toMapEntryName(proto.name)) {
    throw refuse(field, `${show(message.fullName)} is the entry of a map, and cannot be named as a type. Write map<KEY, VALUE>.`);
  }
}

/**
 * Checks that each message with `option map_entry = true` is the entry of exactly one map. protoc rejects that option in a text. It is
 * accepted here, because other registries print maps that way.
 */
function checkMapEntries(scope: Scope): void {
  const entries = scope.messages.filter(isMapEntry);
  if (entries.length === 0) return;
  const users = Map.groupBy(scope.kind === "message" ? scope.fields : [], (field) => field.message);
  for (const entry of entries) {
    const [key, value] = entry.fields;
    const isPlain = (field: Field | undefined, name: string, number: number): field is Field =>
      field?.proto.name === name &&
      field.proto.number === number &&
      field.proto.label === Label.OPTIONAL &&
      !isSet(field.proto, "defaultValue");
    const others = entry.messages.length + entry.enums.length + entry.extensions.length + entry.ranges.length + entry.oneofs.length;
    if (
      users.get(entry)?.length !== 1 ||
      entry.fields.length !== 2 ||
      others > 0 ||
      !isPlain(key, "key", 1) ||
      !isPlain(value, "value", 2)
    ) {
      throw refuse(entry, "The message is not the entry of one map. Write map<KEY, VALUE> instead of the option map_entry.");
    }
    if (WRONG_MAP_KEYS.includes(key.proto.type)) throw refuse(key, "The key of a map must be an integer, a bool or a string.");
    if (value.enum && value.enum.values[0]!.proto.number !== 0) throw refuse(value, "The first value of an enum in a map must be 0.");
  }
}

function checkEnum(type: EnumType): void {
  const { proto, values, valuesByNumber } = type;
  if (!isClosed(type) && values[0]!.proto.number !== 0) throw refuse(values[0]!, "The first value of an open enum must be 0.");
  checkReserved(
    type,
    proto.reservedRange.map((part) => ({ first: part.start, last: part.end, part })),
  );
  const alias = values.find((value) => valuesByNumber.get(value.proto.number) !== value);
  if (alias !== undefined && !proto.options?.allowAlias) {
    throw refuse(alias, `Another value has the number ${alias.proto.number} already. Change it, or set the option allow_alias.`);
  }
  if (alias === undefined && isSet(proto.options, "allowAlias"))
    throw refuse(type, "The enum has no aliases. Remove the option allow_alias.");
  if (type.file.edition === Edition.EDITION_PROTO2 && proto.options?.deprecatedLegacyJsonFieldConflicts) return;
  const seen = new Map<string, (typeof values)[number]>();
  const prefix = proto.name.replaceAll("_", "").toLowerCase();
  for (const value of values) {
    const name = toJsonName(`_${removePrefix(value.proto.name.toLowerCase(), prefix)}`);
    const other = seen.get(name);
    if (other === undefined) seen.set(name, value);
    else if (other.proto.number !== value.proto.number) {
      throw refuse(value, `The name differs from ${show(other.proto.name)} only in case or by the enum's name as a prefix.`);
    }
  }
}

/**
 * Removes the enum's name from the start of a value's name, ignoring underscores. A name that consists only of that prefix is returned
 * unchanged.
 */
function removePrefix(name: string, prefix: string): string {
  let at = 0;
  for (const letter of prefix) {
    while (name[at] === "_") at++;
    if (name[at++] !== letter) return name;
  }
  return name.slice(at).replace(/^_+/, "") || name;
}
