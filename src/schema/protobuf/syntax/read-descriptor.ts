/**
 * Reads a FileDescriptorProto in base64, and rejects structures that no .proto text could produce. The checks in `../link/` do the rest.
 */

import { clearField, fromBinary } from "@bufbuild/protobuf";
import {
  type DescriptorProto,
  Edition,
  type FieldDescriptorProto,
  type FileDescriptorProto,
  FileDescriptorProtoSchema,
  MessageOptionsSchema,
} from "@bufbuild/protobuf/wkt";
import { translateErrors } from "../library-errors.ts";
import { isSet, Label, MAX_NESTING } from "../model.ts";
import { type Origin, show } from "../origin.ts";
import { isIdentifier } from "./tokens.ts";

/** Whether a schema is base64 and not .proto text. A .proto text never matches, because each statement has a semicolon or braces. */
export function isBase64(text: string): boolean {
  return /^[A-Za-z0-9+/]+={0,2}$/.test(text.trim());
}

export function readDescriptor(text: string, origin: Origin): FileDescriptorProto {
  const refuseAll = () => origin.error("It is neither the text of a .proto file nor a FileDescriptorProto in base64.");
  const file = translateErrors(() => fromBinary(FileDescriptorProtoSchema, Buffer.from(text.trim(), "base64")), refuseAll);
  if (file.name === "" && file.syntax === "" && file.messageType.length + file.enumType.length === 0) throw refuseAll();
  if (!["", "proto2", "proto3", "editions"].includes(file.syntax)) throw origin.error(`The syntax ${show(file.syntax)} is unknown.`);
  if (file.syntax === "editions" && file.edition !== Edition.EDITION_2023 && file.edition !== Edition.EDITION_2024) {
    throw origin.error("The edition is unknown. Use 2023 or 2024.");
  }
  if (file.package !== "" && !file.package.split(".").every(isIdentifier))
    throw origin.error(`${show(file.package)} is not a package name.`);
  if ([...file.publicDependency, ...file.weakDependency].some((index) => file.dependency[index] === undefined)) {
    throw origin.error("A public or weak import is not among the imports.");
  }
  for (const extension of file.extension) checkField(extension, undefined, origin);
  for (const message of file.messageType) checkMessage(message, 1, origin);
  return file;
}

function checkMessage(message: DescriptorProto, depth: number, origin: Origin): void {
  if (depth > MAX_NESTING) {
    throw origin.error(`Messages are nested more than ${MAX_NESTING} levels deep.`);
  }
  // Some generators write `map_entry = false`, the default. It is removed, because a .proto text must not state it.
  if (message.options?.mapEntry === false) clearField(message.options, MessageOptionsSchema.field.mapEntry);
  for (const field of message.field) checkField(field, message, origin);
  for (const extension of message.extension) checkField(extension, undefined, origin);
  for (const nested of message.nestedType) checkMessage(nested, depth + 1, origin);
}

/** Validates the descriptor of a field. `message` is the message that declares the field, or undefined for an extension. */
function checkField(field: FieldDescriptorProto, message: DescriptorProto | undefined, origin: Origin): void {
  const refuse = (problem: string) => origin.error(`The field ${show(field.name)} ${problem}.`);
  if (!isSet(field, "label")) field.label = Label.OPTIONAL;
  if (!isSet(field, "type") && field.typeName === "") throw refuse("has no type");
  if (message === undefined && field.extendee === "") throw refuse("is an extension of no message");
  if (message !== undefined && field.extendee !== "") throw refuse("has an extendee, but is not an extension");
  if (!isSet(field, "oneofIndex")) return;
  if (message?.oneofDecl[field.oneofIndex] === undefined) throw refuse("belongs to a oneof that does not exist");
  if (field.label !== Label.OPTIONAL) throw refuse("belongs to a oneof, and is repeated or required");
}
