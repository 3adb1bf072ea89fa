/**
 * Gives access to the tags of a Protobuf schema, which are labels such as PII on messages and fields. They are stored in the options
 * `(confluent.message_meta)` and `(confluent.field_meta)`. The path that addresses a message or a field may omit the package, and the name
 * of the field's oneof.
 */
import type { Taggable, TaggedSchema } from "../schema.ts";
import type { LinkedSchema } from "./link/link.ts";
import { type Field, getLocalName, listMessages, type MessageType } from "./model.ts";
import { readOptions } from "./options/options.ts";
import { TAGS_FIELD } from "./options/print-options.ts";
import { printText } from "./print-text.ts";

export function openTags(schema: LinkedSchema): TaggedSchema {
  const declarations = new Map<Taggable, MessageType | Field>();
  const readTags = (declaration: MessageType | Field): string[] =>
    [...readOptions(declaration, schema.symbols).values()]
      .flatMap(([value]) => (value instanceof Map ? [...value] : []))
      .flatMap(([field, values]) => (field.fullName === TAGS_FIELD ? values : []))
      .flatMap((value) => (value instanceof Uint8Array ? Buffer.from(value).toString() : []));
  for (const message of listMessages(schema.file)) {
    const paths = [getLocalName(message), message.fullName];
    declarations.set({ type: "sr_record", paths, tags: readTags(message) }, message);
    for (const field of message.fields) {
      const { name } = field.proto;
      const ends = field.oneof === undefined ? [name] : [`${field.oneof.proto.name}.${name}`, name];
      const entity: Taggable = {
        type: "sr_field",
        paths: paths.flatMap((path) => ends.map((end) => `${path}.${end}`)),
        tags: readTags(field),
        topLevelName: message.parent.kind === "file" ? name : undefined,
      };
      declarations.set(entity, field);
    }
  }
  return {
    entities: [...declarations.keys()],
    print: (changed) => printText(schema, { tags: new Map([...changed].map(([entity, tags]) => [declarations.get(entity)!, tags])) }),
  };
}
