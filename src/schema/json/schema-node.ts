/** A JSON Schema as a graph that is the same for all drafts. References are resolved, and annotations are left out. */
import type { ExactJson } from "../exact-json.ts";
import { compareDecimals, type Decimal } from "./decimal.ts";
import type { Pattern } from "./pattern.ts";
import { ALL_TYPES } from "./values.ts";

export interface Bound {
  readonly value: Decimal;
  readonly isExclusive: boolean;
}

export interface PatternProperty {
  readonly pattern: Pattern;
  readonly schema: SchemaNode;
}

export interface Condition {
  readonly test: SchemaNode;
  /** A schema that matches exactly the values that fail the `if` schema in `test`. */
  readonly negated: SchemaNode;
  readonly ifTrue: SchemaNode;
  readonly ifFalse: SchemaNode;
}

export const COUNT_KEYWORDS = ["minLength", "maxLength", "minItems", "maxItems", "minProperties", "maxProperties"] as const;
export type CountKeyword = (typeof COUNT_KEYWORDS)[number];

/** One schema or subschema. Its fields have the names of the keywords of draft 2020-12. A keyword that the schema lacks is absent. */
export interface SchemaNode extends Partial<Record<CountKeyword, number>> {
  /** The node's path, such as "#/properties/email", or "address.json#/properties/zip" in a referenced schema. */
  readonly path: string;
  /** The bit mask of the allowed types. It is 0 for the schema `false`. */
  types: number;
  /** The values that the keywords `enum` and `const` allow. Each is stored under its canonical text from `toValueKey`. */
  values?: ReadonlyMap<string, ExactJson>;
  /** Whether the schema has a `default`. That is the only annotation that a compatibility rule reads. */
  hasDefault?: true;

  minimum?: Bound;
  maximum?: Bound;
  multipleOf?: Decimal;
  pattern?: Pattern;

  prefixItems?: readonly SchemaNode[];
  /** The schema of the items after `prefixItems`. */
  items?: SchemaNode;
  unevaluatedItems?: SchemaNode;
  uniqueItems?: true;
  contains?: { readonly schema: SchemaNode; readonly min: number; readonly max: number; readonly evaluatesItems: boolean };

  properties?: ReadonlyMap<string, SchemaNode>;
  /** The pattern properties, by the source text of the pattern. */
  patternProperties?: ReadonlyMap<string, PatternProperty>;
  additionalProperties?: SchemaNode;
  unevaluatedProperties?: SchemaNode;
  propertyNames?: SchemaNode;
  required?: ReadonlySet<string>;
  dependentRequired?: ReadonlyMap<string, ReadonlySet<string>>;
  dependentSchemas?: ReadonlyMap<string, SchemaNode>;

  /** The targets of `$ref`, `$dynamicRef` and `$recursiveRef`. */
  references?: readonly SchemaNode[];
  allOf?: readonly SchemaNode[];
  anyOf?: readonly SchemaNode[];
  oneOf?: readonly SchemaNode[];
  not?: SchemaNode;
  condition?: Condition;
}

export const ANYTHING: SchemaNode = { path: "#", types: ALL_TYPES };

/** How many keywords other than `type` restrict values. */
export function countKeywords(node: SchemaNode): number {
  return Object.keys(node).length - (node.hasDefault ? 3 : 2);
}

/**
 * If `node` consists only of a `$ref`, returns the schema that it refers to, following a chain of such references. Otherwise it returns
 * `node`.
 */
export function followReferences(node: SchemaNode): SchemaNode {
  const isOnlyReference = node.references?.length === 1 && node.types === ALL_TYPES && countKeywords(node) === 1;
  return isOnlyReference ? followReferences(node.references![0]!) : node;
}

/** Returns the schemas that every value must match in addition to `node`: the targets of its references, and its `allOf`. */
export function listParts(node: SchemaNode): SchemaNode[] {
  return [...(node.references ?? []), ...(node.allOf ?? [])];
}

/**
 * Returns the schemas that apply to the same value as `node` only in some cases: those of `anyOf`, `oneOf`, `if`/`then`/`else` and
 * `dependentSchemas`.
 */
export function listBranches(node: SchemaNode): SchemaNode[] {
  const conditional = node.condition ? [node.condition.test, node.condition.ifTrue, node.condition.ifFalse] : [];
  return [...(node.anyOf ?? []), ...(node.oneOf ?? []), ...conditional, ...(node.dependentSchemas?.values() ?? [])];
}

/** Whether `bound` allows no number that `limit` rejects. `side` is 1 for minimums and -1 for maximums. */
export function isWithin(bound: Bound, limit: Bound, side: 1 | -1): boolean {
  const order = side * compareDecimals(bound.value, limit.value);
  return order > 0 || (order === 0 && (bound.isExclusive || !limit.isExclusive));
}

export function pickTighter(a: Bound | undefined, b: Bound | undefined, side: 1 | -1): Bound | undefined {
  return a && (!b || isWithin(a, b, side)) ? a : b;
}
