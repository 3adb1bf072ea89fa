/** A compiled .proto file. Each declaration wraps its part of the descriptor, and points to the declarations that it names. */
import {
  type DescriptorProto,
  type DescriptorProto_ExtensionRange,
  Edition,
  type EnumDescriptorProto,
  type EnumValueDescriptorProto,
  FeatureSet_EnumType,
  FeatureSet_FieldPresence,
  FeatureSet_MessageEncoding,
  FeatureSet_RepeatedFieldEncoding,
  type FieldDescriptorProto,
  type FileDescriptorProto,
  FieldDescriptorProto_Label as Label,
  type MethodDescriptorProto,
  type OneofDescriptorProto,
  type ServiceDescriptorProto,
  FieldDescriptorProto_Type as Type,
} from "@bufbuild/protobuf/wkt";
import type { SchemaError } from "../schema.ts";
import type { Origin } from "./origin.ts";

export { Label, Type };

export const MAX_FIELD_NUMBER = 2 ** 29 - 1;
export const MAX_INT32 = 2 ** 31 - 1;
/**
 * The maximum nesting depth of message declarations, which is protoc's limit. It is lower than MAX_DEPTH, Weir's general limit for schemas.
 */
export const MAX_NESTING = 31;

interface Declared<Kind, Proto, Parent> {
  readonly kind: Kind;
  readonly proto: Proto;
  /**
   * The full name, without a leading dot. As in protoc, an enum value's name omits its enum: `pkg.RED`, not `pkg.Color.RED`. For a file it
   * is the package name.
   */
  readonly fullName: string;
  readonly file: ProtoFile;
  readonly parent: Parent;
}

interface Container {
  readonly messages: MessageType[];
  readonly enums: EnumType[];
  readonly extensions: Field[];
}

export interface ProtoFile extends Declared<"file", FileDescriptorProto, undefined>, Container {
  readonly origin: Origin;
  readonly edition: Edition;
  /** The imported files, in the order of `proto.dependency`. */
  readonly imports: readonly ProtoFile[];
  /** This file and those that it imports publicly, directly or not. */
  readonly exported: ReadonlySet<ProtoFile>;
  /** The files whose types this one may name. */
  readonly visible: ReadonlySet<ProtoFile>;
  /** The files whose extensions this file may use as custom options: those in `visible`, and those imported with `import option`. */
  readonly visibleToOptions: ReadonlySet<ProtoFile>;
  readonly services: Service[];
  /** The file and all that it declares, parents first. */
  readonly declarations: Declaration[];
}

/** A message type. The implicit entry type of a map field is one too. */
export interface MessageType extends Declared<"message", DescriptorProto, Scope>, Container {
  readonly fields: Field[];
  readonly fieldsByName: Map<string, Field>;
  readonly fieldsByNumber: Map<number, Field>;
  readonly oneofs: Oneof[];
  readonly ranges: ExtensionRange[];
}

/** A field or an extension. */
export interface Field extends Declared<"field", FieldDescriptorProto, Scope> {
  /** The field's oneof, except the synthetic one that protoc creates for an optional field of proto3. */
  oneof?: Oneof;
  message?: MessageType;
  enum?: EnumType;
  extendee?: MessageType;
}

export interface Oneof extends Declared<"oneof", OneofDescriptorProto, MessageType> {
  readonly fields: Field[];
}

export interface EnumType extends Declared<"enum", EnumDescriptorProto, Scope> {
  readonly values: EnumValue[];
  readonly valuesByName: Map<string, EnumValue>;
  /** The enum's values by number. If several values have the same number (aliases), the map has the first one. */
  readonly valuesByNumber: Map<number, EnumValue>;
}

export interface Service extends Declared<"service", ServiceDescriptorProto, ProtoFile> {
  readonly methods: Method[];
}

export type ExtensionRange = Declared<"range", DescriptorProto_ExtensionRange, MessageType>;
export type EnumValue = Declared<"value", EnumValueDescriptorProto, EnumType>;
export type Method = Declared<"method", MethodDescriptorProto, Service>;
export type Scope = ProtoFile | MessageType;
export type Declaration = Scope | Field | Oneof | ExtensionRange | EnumType | EnumValue | Service | Method;

/**
 * Creates the error for an invalid declaration, with its position in the text. `part` is the part of the descriptor to point to, if that is
 * not the whole declaration.
 */
export function refuse(declaration: Declaration, problem: string, part: object = declaration.proto): SchemaError {
  const { origin } = declaration.file;
  return origin.error(problem, origin.offsets.get(part), declaration.kind === "file" ? "" : declaration.fullName);
}

/**
 * Whether a field of a descriptor is set explicitly. An absent field still has a value, because it inherits its default from the prototype.
 */
export function isSet<Proto extends object>(proto: Proto | undefined, key: keyof Proto): boolean {
  return proto !== undefined && Object.hasOwn(proto, key);
}

type Feature =
  | "fieldPresence"
  | "enumType"
  | "repeatedFieldEncoding"
  | "messageEncoding"
  | "jsonFormat"
  | "enforceNamingStyle"
  | "defaultSymbolVisibility";

/**
 * Returns the value of a Protobuf editions feature, such as `field_presence`, as set on the declaration or on the nearest declaration
 * around it. Undefined means that the edition's default applies.
 */
export function getFeature(declaration: Declaration, feature: Feature): number | undefined {
  let at: Declaration | undefined = declaration;
  while (at !== undefined) {
    const features = at.proto.options?.features;
    if (isSet(features, feature)) return features![feature];
    at = at.kind === "field" ? (at.oneof ?? at.parent) : at.parent;
  }
  return undefined;
}

export function isMapEntry(declaration: Declaration | undefined): boolean {
  return declaration?.kind === "message" && declaration.proto.options?.mapEntry === true;
}

export function isRepeated(field: Field): boolean {
  return field.proto.label === Label.REPEATED;
}

export function isRequired(field: Field): boolean {
  return field.proto.label === Label.REQUIRED || getFeature(field, "fieldPresence") === FeatureSet_FieldPresence.LEGACY_REQUIRED;
}

/**
 * Whether the Protobuf field has implicit presence, as plain scalar fields of proto3 do. For such a field, a zero or empty value cannot be
 * told from an unset one.
 */
export function hasImplicitPresence(field: Field): boolean {
  if (isRepeated(field) || field.message || field.extendee || isSet(field.proto, "oneofIndex")) return false;
  return field.file.edition === Edition.EDITION_PROTO3 || getFeature(field, "fieldPresence") === FeatureSet_FieldPresence.IMPLICIT;
}

/** Whether the field is a number, a boolean or an enum. */
export function isNumeric(field: Field): boolean {
  return field.message === undefined && field.proto.type !== Type.STRING && field.proto.type !== Type.BYTES;
}

export function isPacked(field: Field): boolean {
  if (!isRepeated(field) || !isNumeric(field)) return false;
  if (isSet(field.proto.options, "packed")) return field.proto.options!.packed;
  if (field.file.edition === Edition.EDITION_PROTO2) return false;
  return getFeature(field, "repeatedFieldEncoding") !== FeatureSet_RepeatedFieldEncoding.EXPANDED;
}

/** Whether a message field is encoded between a start tag and an end tag, like a proto2 group, instead of with a length prefix. */
export function isDelimited(field: Field): boolean {
  if (field.message === undefined || isMapEntry(field.message) || isMapEntry(field.parent)) return false;
  return field.proto.type === Type.GROUP || getFeature(field, "messageEncoding") === FeatureSet_MessageEncoding.DELIMITED;
}

export function isClosed(type: EnumType): boolean {
  return type.file.edition === Edition.EDITION_PROTO2 || getFeature(type, "enumType") === FeatureSet_EnumType.CLOSED;
}

/** The keyword of a scalar type, such as "int32". */
export function getTypeKeyword(type: Type): string {
  return Type[type].toLowerCase();
}

export function toJsonName(fieldName: string): string {
  return fieldName.replace(/_+(.?)/g, (_, next: string) => next.toUpperCase());
}

export function toMapEntryName(fieldName: string): string {
  return `${toJsonName(`_${fieldName}`)}Entry`;
}

/** The full name without the package. */
export function getLocalName(declaration: Declaration): string {
  const packageName = declaration.file.fullName;
  return packageName === "" ? declaration.fullName : declaration.fullName.slice(packageName.length + 1);
}

/** A proto2 group declares both a field and a message type. This maps the message type of each group in `scope` to its field. */
export function listGroups(scope: Scope): Map<MessageType, Field> {
  const fields = [...(scope.kind === "message" ? scope.fields : []), ...scope.extensions];
  return new Map(fields.filter(({ proto }) => proto.type === Type.GROUP).map((field) => [field.message!, field]));
}

/** Returns all messages of a file except map entries, parents first. */
export function listMessages(file: ProtoFile): MessageType[] {
  return file.declarations.filter((declaration): declaration is MessageType => declaration.kind === "message" && !isMapEntry(declaration));
}
