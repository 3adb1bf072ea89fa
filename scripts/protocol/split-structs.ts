/** Which structs of an API are read and written in steps when their lists are long (`src/protocol/lists/`). */
import type { FieldDefinition, MessageDefinition, StructDefinition } from "./definitions.ts";

function structOf({ type }: FieldDefinition): StructDefinition | undefined {
  const inner = type.kind === "array" ? type.element : type;
  return inner.kind === "struct" ? inner.struct : undefined;
}

/**
 * The structs that have a list of structs or strings, at any depth. An API with records has none, because its size comes from the records.
 * Nothing within a tagged field is split, because the field's size stands before it.
 */
export function findSplitStructs(messages: readonly MessageDefinition[]): ReadonlySet<StructDefinition> {
  const structs = messages.flatMap((message) => message.structs);
  const fields = structs.flatMap((struct) => struct.fields);
  if (fields.some(({ type }) => type.kind === "primitive" && type.primitive === "records")) return new Set();
  const tagged = new Set(fields.filter((field) => field.tagged !== undefined).map(structOf));
  for (const struct of tagged) for (const field of struct?.fields ?? []) tagged.add(structOf(field));
  const isSplit = (struct: StructDefinition): boolean =>
    !tagged.has(struct) &&
    struct.fields.some(({ type, tagged: versions }) => {
      if (versions !== undefined || type.kind === "primitive") return false;
      return type.kind === "struct" ? isSplit(type.struct) : type.element.kind === "struct" || type.element.primitive === "string";
    });
  return new Set(structs.filter(isSplit));
}
