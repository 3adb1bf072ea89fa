/**
 * Enforces protoc's rules for Protobuf extension fields, and for the `declaration` option, with which an extension range lists its allowed
 * extensions in advance.
 */
import {
  Edition,
  type ExtensionRangeOptions_Declaration,
  ExtensionRangeOptions_VerificationState as Verification,
} from "@bufbuild/protobuf/wkt";
import {
  type ExtensionRange,
  type Field,
  getTypeKeyword,
  isRepeated,
  isSet,
  type MessageType,
  type ProtoFile,
  refuse,
  Type,
  toJsonName,
} from "../model.ts";
import { show } from "../origin.ts";
import { TYPES_BY_KEYWORD } from "../syntax/parse-text.ts";
import { Ranges } from "./ranges.ts";

const OPTIONS_MESSAGE = /^google\.protobuf\.(File|Message|Field|Enum|EnumValue|Service|Method|Oneof|ExtensionRange)Options$/;

interface Places {
  readonly ranges: Ranges<ExtensionRange>;
  readonly declared: ReadonlyMap<number, ExtensionRangeOptions_Declaration>;
}

export function checkExtensions(file: ProtoFile): void {
  const places = new Map<MessageType, Places>();
  for (const declaration of file.declarations) {
    if (declaration.kind === "message") checkDeclarations(declaration);
    if (declaration.kind !== "field" || declaration.extendee === undefined) continue;
    const { extendee } = declaration;
    if (!places.has(extendee)) places.set(extendee, findPlaces(extendee));
    checkExtension(declaration, extendee, places.get(extendee)!);
  }
}

function findPlaces({ ranges }: MessageType): Places {
  return {
    ranges: new Ranges(ranges.map((part) => ({ first: part.proto.start, last: part.proto.end - 1, part }))),
    declared: new Map(ranges.flatMap(({ proto }) => proto.options?.declaration ?? []).map((declared) => [declared.number, declared])),
  };
}

function checkExtension(field: Field, extendee: MessageType, places: Places): void {
  const { proto } = field;
  const range = places.ranges.find(proto.number);
  if (range === undefined) throw refuse(field, `${show(extendee.fullName)} has no extension range with the number ${proto.number}.`);
  if (field.file.edition === Edition.EDITION_PROTO3 && !OPTIONS_MESSAGE.test(extendee.fullName)) {
    throw refuse(field, "In proto3, an extension can only define an option.");
  }
  if (proto.jsonName !== toJsonName(proto.name)) throw refuse(field, "An extension cannot have a json_name.");
  if (extendee.proto.options?.messageSetWireFormat && (isRepeated(field) || proto.type !== Type.MESSAGE)) {
    throw refuse(field, "An extension of a message set must be an optional message.");
  }
  const { options } = range.proto;
  if (options === undefined || (options.declaration.length === 0 && options.verification !== Verification.DECLARATION)) return;
  const declared = places.declared.get(proto.number);
  const type = proto.typeName || getTypeKeyword(proto.type);
  const isAsDeclared = declared?.fullName === `.${field.fullName}` && declared.repeated === isRepeated(field) && !declared.reserved;
  if (!isAsDeclared || declared.type !== type) {
    throw refuse(field, `The extension is not the one that ${show(extendee.fullName)} declares for the number ${proto.number}.`);
  }
}

function checkDeclarations(message: MessageType): void {
  const seen = new Set<string | number>();
  for (const range of message.ranges) {
    const { start, end, options } = range.proto;
    for (const declared of options?.declaration ?? []) {
      const { number, fullName } = declared;
      if (isSet(options, "verification") && options!.verification === Verification.UNVERIFIED) {
        throw refuse(range, "A range with declarations cannot be UNVERIFIED.");
      }
      if (number < start || number >= end) throw refuse(range, `The declared number ${number} is not in the range.`);
      if (seen.has(number) || seen.has(fullName)) throw refuse(range, `The extension ${number} is declared twice.`);
      seen.add(number);
      if (declared.reserved && !isSet(declared, "fullName") && !isSet(declared, "type")) continue;
      if (!isFullName(fullName) || !(isFullName(declared.type) || TYPES_BY_KEYWORD.has(declared.type))) {
        throw refuse(range, "A declaration needs a type and a full_name. A name begins with a dot.");
      }
      seen.add(fullName);
    }
  }
}

function isFullName(text: string): boolean {
  return /^\.[\w.]*\w$/.test(text) && !text.includes("..");
}
