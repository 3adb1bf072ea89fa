/** Makes an example record of a JSON Schema, with the declared properties and types. It may not meet a pattern or a condition. */
import { type ExactJson, ExactNumber } from "../exact-json.ts";
import { MAX_EXAMPLE_VALUES } from "../limits.ts";
import { listParts, type SchemaNode } from "./schema-node.ts";
import { ALL_TYPES, ARRAY, BOOLEAN, NULL, NUMBER, OBJECT, STRING } from "./values.ts";

export function makeExample(root: SchemaNode): ExactJson {
  const open = new Set<SchemaNode>();
  let valuesLeft = MAX_EXAMPLE_VALUES;

  /**
   * Makes an example value for a subschema. Returns undefined if the subschema is nested inside itself or allows no value, or once the
   * example has `MAX_EXAMPLE_VALUES` values.
   */
  const tryMake = (node: SchemaNode): ExactJson | undefined => {
    if (open.has(node) || node.types === 0 || valuesLeft-- <= 0) return undefined;
    if (node.values !== undefined) return node.values.values().next().value;
    open.add(node);
    const choice = (node.oneOf ?? node.anyOf)?.find(({ types }) => types & ~NULL);
    const parts = [...listParts(node), ...(choice === undefined ? [] : [choice])];
    const values = parts.map(tryMake);
    const saysNothing = node.types === ALL_TYPES && node.properties === undefined && parts.length > 0;
    if (!saysNothing) values.push(makeOwn(node));
    open.delete(node);
    const objects = values.filter((value) => value instanceof Map);
    return objects.length > 0 ? new Map(objects.flatMap((object) => [...object])) : values.find((value) => value !== undefined);
  };

  const makeOwn = ({ types, properties, prefixItems, items, minimum, minLength = 0 }: SchemaNode): ExactJson => {
    if (types & OBJECT && (properties !== undefined || types !== ALL_TYPES)) {
      const members = [...(properties ?? [])].map(([name, property]) => [name, tryMake(property)] as const);
      return new Map(members.flatMap(([name, value]) => (value === undefined ? [] : [[name, value]])));
    }
    if (types & STRING) return "x".repeat(Math.min(minLength, MAX_EXAMPLE_VALUES));
    if (types & ARRAY) return (prefixItems ?? (items === undefined ? [] : [items])).map(tryMake).filter((item) => item !== undefined);
    if (types & NUMBER) return new ExactNumber(minimum?.value.text ?? "0");
    return types & BOOLEAN ? false : null;
  };
  return tryMake(root) ?? null;
}
