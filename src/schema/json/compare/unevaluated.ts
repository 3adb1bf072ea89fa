/**
 * For compatibility checks of JSON Schema: approximates `unevaluatedProperties` by `additionalProperties`, and `unevaluatedItems` by
 * `items`.
 *
 * Those keywords apply to the properties or items that no matching subschema covers. Which branches of an `anyOf` or `oneOf` match depends
 * on the value. So the writer's schema is treated as if all branches matched, and the reader's schema as if none did. This can reject a
 * compatible change, but never accepts an incompatible one.
 */
import type { Budget } from "../../budget.ts";
import { ANYTHING, listBranches, listParts, type PatternProperty, type SchemaNode } from "../schema-node.ts";
import { ALL_TYPES } from "../values.ts";

type Role = "writer" | "reader";

/**
 * Returns a schema that expresses the node's `unevaluatedProperties` as `additionalProperties`. Returns undefined if the node lacks that
 * keyword, or if all properties are evaluated anyway.
 */
export function closeProperties(node: SchemaNode, role: Role, budget: Budget): SchemaNode | undefined {
  if (!node.unevaluatedProperties) return undefined;
  const properties = new Map<string, SchemaNode>();
  const patternProperties = new Map<string, PatternProperty>();
  for (const part of listEvaluating(node, role, budget)) {
    if (part.additionalProperties || (part !== node && part.unevaluatedProperties)) return undefined;
    budget.spend((part.properties?.size ?? 0) + (part.patternProperties?.size ?? 0));
    for (const name of part.properties?.keys() ?? []) properties.set(name, ANYTHING);
    for (const [source, { pattern }] of part.patternProperties ?? []) patternProperties.set(source, { pattern, schema: ANYTHING });
  }
  return { path: node.path, types: ALL_TYPES, properties, patternProperties, additionalProperties: node.unevaluatedProperties };
}

export function closeTuple(node: SchemaNode, role: Role, budget: Budget): SchemaNode | undefined {
  if (!node.unevaluatedItems) return undefined;
  let length = 0;
  for (const part of listEvaluating(node, role, budget)) {
    if (part.items || (part !== node && part.unevaluatedItems) || (role === "writer" && part.contains)) return undefined;
    length = Math.max(length, part.prefixItems?.length ?? 0);
  }
  return { path: node.path, types: ALL_TYPES, prefixItems: Array(length).fill(ANYTHING), items: node.unevaluatedItems };
}

/**
 * Returns a schema with only the conditional keywords of `node`, such as `anyOf`. Their effect on `unevaluatedProperties` and
 * `unevaluatedItems` depends on the value. If they are equal in the writer's and the reader's schema, the compatibility check can ignore
 * them in both.
 */
export function extractBranches(node: SchemaNode, budget: Budget): SchemaNode {
  const allOf: SchemaNode[] = [];
  for (const part of listEvaluating(node, "reader", budget)) {
    for (const keyword of ["anyOf", "oneOf", "condition", "dependentSchemas", "contains"] as const) {
      if (part[keyword]) allOf.push({ path: part.path, types: ALL_TYPES, [keyword]: part[keyword] });
    }
  }
  return { path: node.path, types: ALL_TYPES, allOf };
}

function listEvaluating(node: SchemaNode, role: Role, budget: Budget): Set<SchemaNode> {
  const found = new Set([node]);
  for (const part of found) {
    const children = role === "writer" ? [...listParts(part), ...listBranches(part)] : listParts(part);
    budget.spend(1 + children.length);
    for (const child of children) found.add(child);
  }
  return found;
}
