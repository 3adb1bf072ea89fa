/** Protobuf as a `SchemaFormat`. README.md lists the files of this folder. */
import { toBinary } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import { SchemaError, type SchemaForm, type SchemaFormat } from "../schema.ts";
import { compareSchemas } from "./compare.ts";
import { type LinkedSchema, link } from "./link/link.ts";
import { hasLeadingEntries, INDEX_COMMENT, locateMaps, toCountedDescriptor } from "./map-entries.ts";
import { isMapEntry, listMessages, refuse, type Scope } from "./model.ts";
import { type Layout, printText } from "./print-text.ts";
import { decodeRecord, encodeRecord, printExample } from "./records/records.ts";
import { isBase64 } from "./syntax/read-descriptor.ts";
import { openTags } from "./tags.ts";

const LAYOUTS: Partial<Record<SchemaForm, Layout>> = {
  normalized: { isSorted: true },
  comparable: { isComparable: true },
  "comparable-normalized": { isComparable: true, isSorted: true },
  "short-maps": { entries: "short" },
  unextended: { dropsExtensions: true },
};

export const protobufFormat: SchemaFormat<LinkedSchema> = {
  parse(text, references, isLenient = false) {
    const sent = link(text, references, { isLenient });
    if (!isBase64(text)) return { ...sent, countsShortMaps: isOfEarlierRelease(sent) };
    // The schema came as a descriptor, but it is stored as .proto text. So it is accepted only if that text compiles, and keeps each
    // message in its position.
    const printed = link(printText(sent, {}), references, { isLenient, hasPositions: false });
    checkPositions(sent.file, printed.file);
    return printed;
  },

  print(schema, form) {
    if (form === "serialized") return Buffer.from(toBinary(FileDescriptorProtoSchema, toCountedDescriptor(schema))).toString("base64");
    // The form "maps-last" moves explicit map entry messages behind the other nested messages. A text that contains `INDEX_COMMENT` was
    // printed by Weir and not by Java's serializer, so its entries are not moved.
    if (form === "maps-last") return printText(schema, schema.text.includes(INDEX_COMMENT) ? {} : { entries: "last" });
    return printText(schema, LAYOUTS[form] ?? {});
  },

  compare: compareSchemas,
  listNames: ({ file }) => listMessages(file).map(({ fullName }) => fullName),
  locateMaps,
  openTags,
  decode: decodeRecord,
  encode: encodeRecord,
  makeExample: printExample,
};

/**
 * Whether the schema's text was stored by an earlier release of Weir, which counted the implicit entry messages of maps in a record's
 * message indexes. Such a text is exactly the canonical text with `map<K, V>` for every map, and lacks `INDEX_COMMENT`.
 */
function isOfEarlierRelease(schema: LinkedSchema): boolean {
  if (schema.text.includes(INDEX_COMMENT) || schema.text.includes("map_entry") || !hasLeadingEntries(schema)) return false;
  try {
    return printText(schema, { entries: "short" }) === schema.text;
  } catch (error) {
    if (error instanceof SchemaError) return false;
    throw error;
  }
}

function checkPositions(sent: Scope, printed: Scope): void {
  for (const [index, message] of sent.messages.entries()) {
    if (isMapEntry(message)) continue;
    const other = printed.messages[index];
    if (other?.fullName !== message.fullName) throw refuse(message, "No .proto text has the messages and groups in this order.");
    checkPositions(message, other);
  }
}
