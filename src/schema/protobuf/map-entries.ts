/**
 * The positions of Protobuf's map entry messages among the nested messages. A record names a nested message type by its position, and
 * clients count positions in two ways. Some count the messages of the descriptor, which has an implicit entry message for each map. Java
 * counts the `message` blocks of the text. The counts differ if a map entry is *leading*, which means that an ordinary nested message
 * follows it. README.md says which count applies.
 */
import { clone } from "@bufbuild/protobuf";
import { type DescriptorProto, type FileDescriptorProto, FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import type { MapPositions } from "../schema.ts";
import type { LinkedSchema } from "./link/link.ts";
import { isMapEntry, listGroups, listMessages, type MessageType, type Scope } from "./model.ts";

/**
 * Weir writes this comment into each stored .proto text in which a map field comes before a nested message. It marks that the implicit
 * entry messages of `map<K, V>` do not count when records name a nested message by its position. Earlier releases of Weir wrote no such
 * comment, and did count them.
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

/**
 * Returns the nested messages of `scope` that count towards a record's message indexes, which identify a Protobuf message type by its
 * position. The implicit entry messages of `map<K, V>` fields normally do not count. They do count inside a message that has a proto2
 * group, because no .proto text can move an entry past a group.
 */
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

/**
 * Returns the Protobuf file descriptor to send to clients. A record identifies its message type by its position among the nested messages.
 * Some of the implicit entry messages of maps do not count towards that position, but some clients count every message. So those entry
 * messages are moved behind the other nested messages, and both ways of counting agree.
 */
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
