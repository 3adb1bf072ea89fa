/**
 * The positions of Protobuf's map entry messages among the nested messages. A record names a nested message by its position, and clients
 * count positions in two ways. A descriptor has a message for the entry of each map. Java counts the `message` blocks of the text. They
 * differ if an entry is *leading*, which means that a message follows it. README.md says which count applies.
 */
import { clone } from "@bufbuild/protobuf";
import { type DescriptorProto, type FileDescriptorProto, FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import type { MapPositions } from "../schema.ts";
import type { LinkedSchema } from "./link/link.ts";
import { isMapEntry, listGroups, listMessages, type MessageType, type Scope } from "./model.ts";

/**
 * This comment is in each stored text that has a leading entry. Earlier releases stored no comment, and counted the entries of `map<K, V>`
 * too.
 */
export const INDEX_COMMENT = "// Message indexes count the message blocks of this text.";

export function listLeadingEntries(scope: Scope): MessageType[] {
  const { messages } = scope;
  if (!messages.some(isMapEntry)) return [];
  const groups = listGroups(scope);
  return messages.slice(0, messages.findLastIndex((message) => !isMapEntry(message) && !groups.has(message)) + 1).filter(isMapEntry);
}

export function hasLeadingEntries({ file }: LinkedSchema): boolean {
  return listMessages(file).some((message) => listLeadingEntries(message).length > 0);
}

/** Returns the messages whose positions records count. No text can move an entry past a group, so beside a group all count. */
export function listCounted({ countsShortMaps, shortMaps }: LinkedSchema, scope: Scope): readonly MessageType[] {
  if (countsShortMaps || scope.kind === "file" || listGroups(scope).size > 0) return scope.messages;
  return scope.messages.filter(({ proto }) => !shortMaps.has(proto));
}

export function locateMaps(schema: LinkedSchema): MapPositions {
  const positions = { counted: "", uncounted: "" };
  for (const parent of listMessages(schema.file)) {
    const leading = new Set(listLeadingEntries(parent));
    const counted = new Set(listCounted(schema, parent));
    let messagesBefore = 0;
    for (const message of parent.messages) {
      if (leading.has(message)) positions[counted.has(message) ? "counted" : "uncounted"] += `${parent.fullName}:${messagesBefore} `;
      else messagesBefore++;
    }
  }
  return { ...positions, isEarlier: schema.countsShortMaps };
}

/** The entries that records do not count are last, so that a client finds a message at the position of its block. */
export function toCountedDescriptor(schema: LinkedSchema): FileDescriptorProto {
  const { file } = schema;
  if (!hasLeadingEntries(schema)) return file.proto;
  const arrange = (scope: Scope, copies: readonly DescriptorProto[]): DescriptorProto[] => {
    const { messages } = scope;
    const counted = new Set(listCounted(schema, scope));
    for (const [index, copy] of copies.entries()) copy.nestedType = arrange(messages[index]!, copy.nestedType);
    return [true, false].flatMap((isFirst) => copies.filter((_, index) => counted.has(messages[index]!) === isFirst));
  };
  const copy = clone(FileDescriptorProtoSchema, file.proto);
  copy.messageType = arrange(file, copy.messageType);
  return copy;
}
