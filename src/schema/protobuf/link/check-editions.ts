/** Enforces protoc's rules for the `features` options of Protobuf editions, which are the successor of `syntax = "proto3"`. */
import { create } from "@bufbuild/protobuf";
import {
  Edition,
  FeatureSet_RepeatedFieldEncoding,
  FeatureSetSchema,
  FileOptionsSchema,
  FeatureSet_EnforceNamingStyle as NamingStyle,
  FeatureSet_FieldPresence as Presence,
  SymbolVisibility,
  FeatureSet_VisibilityFeature_DefaultSymbolVisibility as Visibility,
} from "@bufbuild/protobuf/wkt";
import {
  type Declaration,
  type EnumType,
  type Field,
  getFeature,
  hasImplicitPresence,
  isClosed,
  isMapEntry,
  isNumeric,
  isRepeated,
  isSet,
  MAX_FIELD_NUMBER,
  type MessageType,
  type ProtoFile,
  refuse,
  Type,
} from "../model.ts";

export function checkEditionRules(file: ProtoFile): void {
  const isEdition = file.edition >= Edition.EDITION_2023;
  for (const declaration of file.declarations) {
    if (declaration.kind === "message" || declaration.kind === "enum") checkVisibility(declaration);
    const features = declaration.proto.options?.features;
    if (features !== undefined && !isEdition) throw refuse(declaration, "Only editions have features.");
    if (!isEdition) continue;
    if (features !== undefined && Object.values(features).includes(0)) throw refuse(declaration, "A feature cannot be UNKNOWN.");
    if (file.edition < Edition.EDITION_2024 && (isSet(features, "enforceNamingStyle") || isSet(features, "defaultSymbolVisibility"))) {
      throw refuse(declaration, "The features enforce_naming_style and default_symbol_visibility need edition 2024.");
    }
    if (declaration.kind === "field") checkField(declaration);
    const style = findViolatedStyle(declaration);
    if (style !== undefined) {
      throw refuse(
        declaration,
        `Edition 2024 wants this name in ${style}. Rename it, or set features.enforce_naming_style = STYLE_LEGACY.`,
      );
    }
  }
  if (!isEdition) return;
  const { options } = file.proto;
  if (options?.features?.fieldPresence === Presence.LEGACY_REQUIRED) throw refuse(file, "Only a field can be LEGACY_REQUIRED.");
  if (options?.javaStringCheckUtf8) throw refuse(file, "Editions have no option java_string_check_utf8.");
  if (file.edition >= Edition.EDITION_2024 && isSet(options, "javaMultipleFiles")) {
    throw refuse(file, "Edition 2024 has no option java_multiple_files.");
  }
}

/**
 * Sets `features.enforce_naming_style = STYLE_LEGACY` on a descriptor whose names break the style of edition 2024. The descriptors in
 * generated code lack this option even if their source had it.
 */
export function excuseNamingStyle(file: ProtoFile): void {
  if (file.declarations.every((declaration) => findViolatedStyle(declaration) === undefined)) return;
  file.proto.options ??= create(FileOptionsSchema);
  file.proto.options.features ??= create(FeatureSetSchema);
  const { features } = file.proto.options;
  if (!isSet(features, "enforceNamingStyle")) features.enforceNamingStyle = NamingStyle.STYLE_LEGACY;
}

function findViolatedStyle(declaration: Declaration): string | undefined {
  if (declaration.file.edition < Edition.EDITION_2024 || declaration.kind === "range") return undefined;
  if (getFeature(declaration, "enforceNamingStyle") === NamingStyle.STYLE_LEGACY || isMapEntry(declaration)) return undefined;
  const name = declaration.kind === "file" ? declaration.fullName : declaration.proto.name;
  const hasLooseUnderscore = /_(?![A-Za-z])/.test(name);
  switch (declaration.kind) {
    case "file":
    case "field":
    case "oneof":
      return name === "" || (/^[a-z][a-z0-9_.]*$/.test(name) && !hasLooseUnderscore) ? undefined : "lower_snake_case";
    case "value":
      return /^[A-Z][A-Z0-9_]*$/.test(name) && !hasLooseUnderscore ? undefined : "UPPER_SNAKE_CASE";
    default:
      return /^[A-Z][A-Za-z0-9]*$/.test(name) ? undefined : "TitleCase";
  }
}

function checkVisibility(type: MessageType | EnumType): void {
  const { proto, parent } = type;
  if (proto.visibility === SymbolVisibility.VISIBILITY_UNSET) return;
  if (type.file.edition < Edition.EDITION_2024) throw refuse(type, '"export" and "local" need edition 2024.');
  if (proto.visibility !== SymbolVisibility.VISIBILITY_EXPORT || parent.kind === "file") return;
  if (getFeature(type, "defaultSymbolVisibility") !== Visibility.STRICT) return;
  const isNamespace =
    parent.parent.kind === "file" &&
    parent.proto.visibility !== SymbolVisibility.VISIBILITY_EXPORT &&
    parent.proto.reservedRange.some(({ start, end }) => start === 1 && end === MAX_FIELD_NUMBER + 1);
  if (type.kind === "message" || !isNamespace) throw refuse(type, "With STRICT visibility, a nested type cannot be exported.");
}

function checkField(field: Field): void {
  const { options, type } = field.proto;
  if (isSet(options, "packed")) throw refuse(field, "Editions have no option packed. Use features.repeated_field_encoding.");
  if (field.file.edition >= Edition.EDITION_2024 && isSet(options, "ctype")) throw refuse(field, "Edition 2024 has no option ctype.");
  if (hasImplicitPresence(field)) {
    if (isSet(field.proto, "defaultValue")) throw refuse(field, "A field with implicit presence cannot have a default.");
    if (field.enum && isClosed(field.enum)) throw refuse(field, "A field with implicit presence cannot have a closed enum.");
  }
  const features = options?.features;
  // The key and value fields of a map are not checked further. Their `features` options are only copies of those of the map field.
  if (features === undefined || isMapEntry(field.parent)) return;
  if (isSet(features, "fieldPresence")) {
    if (field.oneof || field.extendee || isRepeated(field)) {
      throw refuse(field, "A repeated field, an extension or a field of a oneof cannot set field_presence.");
    }
    if (field.message && features.fieldPresence === Presence.IMPLICIT) throw refuse(field, "A message cannot have implicit presence.");
  }
  if (isSet(features, "repeatedFieldEncoding") && !isRepeated(field))
    throw refuse(field, "Only a repeated field can set repeated_field_encoding.");
  if (features.repeatedFieldEncoding === FeatureSet_RepeatedFieldEncoding.PACKED && !isNumeric(field)) {
    throw refuse(field, "Only numbers, booleans and enums can be packed.");
  }
  const isMap = isMapEntry(field.message);
  const hasString = type === Type.STRING || (isMap && field.message!.fields.some(({ proto }) => proto.type === Type.STRING));
  if (isSet(features, "utf8Validation") && !hasString) throw refuse(field, "Only a string can set utf8_validation.");
  if (isSet(features, "messageEncoding") && (!field.message || isMap)) throw refuse(field, "Only a message can set message_encoding.");
}
