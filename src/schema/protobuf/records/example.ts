/** Makes an example record of a Protobuf message, for a person to start from. It shows every field, and the first one of each oneof. */
import { type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { hasCustomJsonRepresentation, isWrapperDesc } from "@bufbuild/protobuf/wkt";
import { type ExactJson, ExactNumber } from "../../exact-json.ts";
import { MAX_EXAMPLE_VALUES } from "../../limits.ts";

const WELL_KNOWN: Readonly<Record<string, string>> = { Timestamp: "2024-01-31T12:00:00Z", Duration: "0s", FieldMask: "" };

export function makeExample(root: DescMessage): ExactJson {
  const open = new Set<DescMessage>();
  let valuesLeft = MAX_EXAMPLE_VALUES;

  /**
   * Makes the example value of a Protobuf message. Returns undefined if the field should be left out of the example, for instance because
   * the message is nested inside itself.
   */
  const tryMakeMessage = (message: DescMessage): ExactJson | undefined => {
    if (isWrapperDesc(message)) return tryMakeItem(message.fields[0]);
    if (hasCustomJsonRepresentation(message)) return WELL_KNOWN[message.name];
    if (open.has(message)) return undefined;
    open.add(message);
    const members = new Map<string, ExactJson>();
    for (const field of message.fields) {
      if ((field.oneof?.fields[0] ?? field) !== field || valuesLeft-- <= 0) continue;
      const item = field.fieldKind === "map" ? new Map() : tryMakeItem(field);
      if (item !== undefined) members.set(field.name, field.fieldKind === "list" ? [item] : item);
    }
    open.delete(message);
    return members;
  };

  const tryMakeItem = (field: DescField): ExactJson | undefined => {
    if (field.message !== undefined) return tryMakeMessage(field.message);
    if (field.enum !== undefined) return field.enum.values[0]?.name;
    if (field.scalar === ScalarType.STRING || field.scalar === ScalarType.BYTES) return "";
    return field.scalar === ScalarType.BOOL ? false : new ExactNumber("0");
  };
  return tryMakeMessage(root) ?? new Map();
}
