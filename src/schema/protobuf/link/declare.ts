/**
 * The first step of compiling a .proto file. It creates a `Declaration` object for each message, field, enum and service in the file's
 * descriptor, and adds its name to the symbol table.
 */
import { type DescriptorProto, Edition, type EnumDescriptorProto, type FileDescriptorProto } from "@bufbuild/protobuf/wkt";
import {
  type Declaration,
  type EnumType,
  type Field,
  isSet,
  type MessageType,
  type ProtoFile,
  refuse,
  type Scope,
  type Service,
} from "../model.ts";
import { type Origin, show } from "../origin.ts";
import { isIdentifier } from "../syntax/tokens.ts";
import type { Symbols } from "./symbols.ts";

/** The maximum length of a full name. Each declaration repeats the names of its parents, so a long name would multiply the memory. */
const MAX_FULL_NAME_LENGTH = 1000;
/** protoc's limits for the length of a package name, and for its number of dot-separated parts. */
const MAX_PACKAGE_LENGTH = 511;
const MAX_PACKAGE_PARTS = 101;

export function declareFile(
  proto: FileDescriptorProto,
  origin: Origin,
  imports: readonly ProtoFile[],
  optionImports: readonly ProtoFile[],
  symbols: Symbols,
): ProtoFile {
  const exportsOf = (files: readonly ProtoFile[]) => files.flatMap(({ exported }) => [...exported]);
  const legacyEdition = proto.syntax === "proto3" ? Edition.EDITION_PROTO3 : Edition.EDITION_PROTO2;
  const exported = new Set(exportsOf([...new Set(proto.publicDependency)].map((index) => imports[index]!)));
  const visible = new Set(exportsOf(imports));
  const visibleToOptions = visible.union(new Set(exportsOf(optionImports)));
  const file: ProtoFile = {
    kind: "file",
    proto,
    fullName: proto.package,
    get file() {
      return file;
    },
    parent: undefined,
    origin,
    edition: proto.syntax === "editions" ? proto.edition : legacyEdition,
    imports,
    exported,
    visible,
    visibleToOptions,
    messages: [],
    enums: [],
    extensions: [],
    services: [],
    declarations: [],
  };
  for (const files of [exported, visible, visibleToOptions]) files.add(file);
  if (proto.package.length > MAX_PACKAGE_LENGTH || proto.package.split(".").length > MAX_PACKAGE_PARTS) {
    throw refuse(file, `A package name has at most ${MAX_PACKAGE_LENGTH} characters and ${MAX_PACKAGE_PARTS} parts.`);
  }
  symbols.addFile(file);
  file.declarations.push(file);
  declareContent(file, proto.messageType, symbols);
  for (const part of proto.service) {
    const service: Service = add({ kind: "service", ...place(part, file), methods: [] }, symbols);
    file.services.push(service);
    for (const method of part.method) service.methods.push(add({ kind: "method", ...place(method, service) }, symbols));
  }
  return file;
}

function declareContent(scope: Scope, messages: readonly DescriptorProto[], symbols: Symbols): void {
  for (const message of messages) declareMessage(message, scope, symbols);
  for (const type of scope.proto.enumType) declareEnum(type, scope, symbols);
  for (const extension of scope.proto.extension) scope.extensions.push(add({ kind: "field", ...place(extension, scope) }, symbols));
}

function declareMessage(proto: DescriptorProto, parent: Scope, symbols: Symbols): void {
  const lists = { messages: [], enums: [], extensions: [], fields: [], oneofs: [], ranges: [] };
  const message: MessageType = { kind: "message", ...place(proto, parent), ...lists, fieldsByName: new Map(), fieldsByNumber: new Map() };
  parent.messages.push(add(message, symbols));
  for (const oneof of proto.oneofDecl) message.oneofs.push({ kind: "oneof", ...place(oneof, message), fields: [] });
  for (const part of proto.field) {
    const field: Field = add({ kind: "field", ...place(part, message) }, symbols);
    const other = message.fieldsByNumber.get(part.number);
    if (other !== undefined) throw refuse(field, `The field ${show(other.proto.name)} has the number ${part.number} already.`);
    message.fields.push(field);
    message.fieldsByName.set(part.name, field);
    message.fieldsByNumber.set(part.number, field);
    if (!isSet(part, "oneofIndex")) continue;
    const oneof = message.oneofs[part.oneofIndex]!;
    oneof.fields.push(field);
    if (!part.proto3Optional) field.oneof = oneof;
  }
  // The oneofs are added to the symbol table after the fields. If two optional fields have the same name, the error then names that field,
  // and not the synthetic oneof that was created for it.
  for (const oneof of message.oneofs) add(oneof, symbols);
  for (const part of proto.extensionRange) {
    const range = { kind: "range", proto: part, fullName: message.fullName, file: message.file, parent: message } as const;
    message.ranges.push(range);
    message.file.declarations.push(range);
  }
  declareContent(message, proto.nestedType, symbols);
}

function declareEnum(proto: EnumDescriptorProto, parent: Scope, symbols: Symbols): void {
  const type: EnumType = { kind: "enum", ...place(proto, parent), values: [], valuesByName: new Map(), valuesByNumber: new Map() };
  parent.enums.push(add(type, symbols));
  if (proto.value.length === 0) throw refuse(type, "An enum needs at least one value.");
  for (const part of proto.value) {
    const value = add({ kind: "value", ...place(part, parent), parent: type }, symbols);
    type.values.push(value);
    type.valuesByName.set(part.name, value);
    if (!type.valuesByNumber.has(part.number)) type.valuesByNumber.set(part.number, value);
  }
}

function place<Proto extends { name: string }, Parent extends Declaration>(proto: Proto, parent: Parent) {
  if (!isIdentifier(proto.name)) throw refuse(parent, `${show(proto.name)} is not a name.`, proto);
  const fullName = parent.fullName === "" ? proto.name : `${parent.fullName}.${proto.name}`;
  if (fullName.length > MAX_FULL_NAME_LENGTH) throw refuse(parent, `A full name has at most ${MAX_FULL_NAME_LENGTH} characters.`, proto);
  return { proto, fullName, file: parent.file, parent };
}

function add<Added extends Declaration>(declaration: Added, symbols: Symbols): Added {
  symbols.add(declaration);
  declaration.file.declarations.push(declaration);
  return declaration;
}
