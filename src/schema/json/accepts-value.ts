/**
 * Checks whether a JSON Schema accepts one value, without compiling the schema. Compatibility checks use this for the values of an `enum`.
 * The record validator uses it for the keywords that the library ajv gets wrong.
 */

import type { Budget } from "../budget.ts";
import { type ExactJson, ExactNumber, type ExactObject } from "../exact-json.ts";
import { isInteger, isMultiple, parseDecimal } from "./decimal.ts";
import { type Bound, isWithin, listParts, type SchemaNode } from "./schema-node.ts";
import { clip, FRACTION, getType, INTEGER, NUMBER, show, toValueKey } from "./values.ts";

/** Whether a schema accepts a value. It is undefined if that depends on a pattern that the regular expression engine RE2 cannot run. */
export type Verdict = boolean | undefined;

export function acceptsValue(node: SchemaNode, value: ExactJson, budget: Budget): Verdict {
  budget.spend();
  if (!(node.types & getType(value)) || !acceptsExactly(node, value)) return false;
  let verdict: Verdict = true;
  for (const next of judge(node, value, budget)) {
    if (next === false) return false;
    verdict &&= next;
  }
  return verdict;
}

function acceptsExactly(node: SchemaNode, value: ExactJson): boolean {
  return (!node.values || node.values.has(toValueKey(value))) && findNumberFault(node, value) === undefined && isUniqueEnough(node, value);
}

/**
 * Checks the JSON Schema keywords that need exact numbers instead of doubles: `enum`, `const`, `uniqueItems`, the type `integer`, the
 * bounds and `multipleOf`. Returns the violation, such as "must be <= 5", or undefined if there is none.
 */
export function findExactFault(node: SchemaNode, value: ExactJson): string | undefined {
  if (node.values && !node.values.has(toValueKey(value))) {
    const values = [...node.values.values().take(50)];
    return values.length === 1 ? `must be ${show(values[0]!)}` : `must be one of ${show(values)}`;
  }
  return isUniqueEnough(node, value) ? findNumberFault(node, value) : "must not have duplicate items";
}

function isUniqueEnough(node: SchemaNode, value: ExactJson): boolean {
  return !node.uniqueItems || !Array.isArray(value) || new Set(value.map(toValueKey)).size === value.length;
}

function findNumberFault({ types, minimum, maximum, multipleOf }: SchemaNode, value: ExactJson): string | undefined {
  if (!(value instanceof ExactNumber)) return undefined;
  const point = { value: parseDecimal(value.text), isExclusive: false };
  const demand = (sign: string, bound: Bound) => `must be ${sign}${bound.isExclusive ? "" : "="} ${clip(bound.value.text)}`;
  if (types & INTEGER && !(types & FRACTION) && !isInteger(point.value)) return "must be integer";
  if (minimum && !isWithin(point, minimum, 1)) return demand(">", minimum);
  if (maximum && !isWithin(point, maximum, -1)) return demand("<", maximum);
  if (multipleOf && !isMultiple(point.value, multipleOf)) return `must be a multiple of ${clip(multipleOf.text)}`;
  return undefined;
}

export function needsExactCheck(node: SchemaNode): boolean {
  return Boolean(node.values || node.uniqueItems || node.minimum || node.maximum || node.multipleOf) || (node.types & NUMBER) === INTEGER;
}

function* judge(node: SchemaNode, value: ExactJson, budget: Budget): Generator<Verdict> {
  const accepts = (schema: SchemaNode) => acceptsValue(schema, value, budget);
  if (typeof value === "string") {
    if (node.minLength || node.maxLength !== undefined) yield isBetween([...value].length, node.minLength, node.maxLength);
    if (node.pattern) yield node.pattern.matches(value);
  }
  if (Array.isArray(value)) yield* judgeArray(node, value, budget);
  if (value instanceof Map) yield* judgeObject(node, value, budget);
  for (const part of listParts(node)) yield accepts(part);
  if (node.anyOf) yield hasMatches(node.anyOf.map(accepts), 1, Infinity);
  if (node.oneOf) yield hasMatches(node.oneOf.map(accepts), 1, 1);
  if (node.not) yield hasMatches([accepts(node.not)], 0, 0);
  if (node.condition) {
    const test = accepts(node.condition.test);
    yield test === undefined ? undefined : accepts(test ? node.condition.ifTrue : node.condition.ifFalse);
  }
  for (const [, verdict] of judgeUnevaluated(node, value, budget)) yield verdict;
}

/** Yields a verdict for each property or item to which `unevaluatedProperties` or `unevaluatedItems` applies. */
export function* judgeUnevaluated(node: SchemaNode, value: ExactJson, budget: Budget): Generator<[key: string | number, Verdict]> {
  if (!(value instanceof Map || Array.isArray(value))) return;
  const getRest = (schema: SchemaNode) => (value instanceof Map ? schema.unevaluatedProperties : schema.unevaluatedItems);
  const rest = getRest(node);
  if (!rest) return;
  const { schemas, isCertain } = findEvaluating(node, value, budget);
  if (!isCertain) return yield ["", undefined];
  if (schemas.some((schema) => schema !== node && getRest(schema))) return;
  for (const [key, member] of value.entries()) {
    const evaluated = schemas.map((schema) => evaluates(schema, key, member, budget));
    const isEvaluated = hasMatches(evaluated, 1, Infinity);
    if (isEvaluated) continue;
    const verdict = acceptsValue(rest, member, budget);
    yield [key, isEvaluated === false ? verdict : verdict || undefined];
  }
}

function evaluates(schema: SchemaNode, key: string | number, member: ExactJson, budget: Budget): Verdict {
  if (typeof key === "string") {
    const { certain, possible } = findPropertySchemas(schema, key, budget);
    return certain.length > 0 || (possible.length > 0 ? undefined : false);
  }
  budget.spend();
  if (schema.items || schema.prefixItems?.[key]) return true;
  return schema.contains?.evaluatesItems ? acceptsValue(schema.contains.schema, member, budget) : false;
}

/**
 * Caches whether a value matches a branch of `anyOf`, `oneOf` or `if`. The key is the `Budget` of one validation, so the cache ends with
 * that validation. Without it, each level of a recursive value would double the work.
 */
const branchVerdicts = new WeakMap<Budget, Map<ExactJson, Map<SchemaNode, Verdict>>>();

/**
 * Returns the subschemas that decide which properties or items of `value` count as evaluated, for the keywords `unevaluatedProperties` and
 * `unevaluatedItems`. These are `node`, its `allOf` parts and references, and the `anyOf`, `oneOf` and conditional branches that match the
 * value.
 */
function findEvaluating(node: SchemaNode, value: ExactJson, budget: Budget): { schemas: SchemaNode[]; isCertain: boolean } {
  const byValue = branchVerdicts.get(budget) ?? new Map<ExactJson, Map<SchemaNode, Verdict>>();
  const verdicts = byValue.get(value) ?? new Map<SchemaNode, Verdict>();
  branchVerdicts.set(budget, byValue.set(value, verdicts));
  let isCertain = true;
  const matches = (branch: SchemaNode) => {
    budget.spend();
    if (!verdicts.has(branch)) verdicts.set(branch, acceptsValue(branch, value, budget));
    isCertain &&= verdicts.get(branch) !== undefined;
    return verdicts.get(branch);
  };
  const found = new Set([node]);
  for (const schema of found) {
    const { anyOf = [], oneOf = [], condition } = schema;
    const children = [...listParts(schema), ...anyOf.filter(matches), ...oneOf.filter(matches)];
    if (condition) children.push(...(matches(condition.test) ? [condition.test, condition.ifTrue] : [condition.ifFalse]));
    for (const [name, dependent] of schema.dependentSchemas ?? []) if (value instanceof Map && value.has(name)) children.push(dependent);
    budget.spend(children.length);
    for (const child of children) found.add(child);
  }
  return { schemas: [...found], isCertain };
}

function* judgeArray(node: SchemaNode, items: ExactJson[], budget: Budget): Generator<Verdict> {
  yield isBetween(items.length, node.minItems, node.maxItems);
  for (const [index, item] of items.entries()) {
    const schema = node.prefixItems?.[index] ?? node.items;
    if (schema) yield acceptsValue(schema, item, budget);
  }
  if (!node.contains) return;
  const { schema, min, max } = node.contains;
  const verdicts = items.map((item) => acceptsValue(schema, item, budget));
  yield hasMatches(verdicts, min, max);
}

function* judgeObject(node: SchemaNode, object: ExactObject, budget: Budget): Generator<Verdict> {
  yield isBetween(object.size, node.minProperties, node.maxProperties);
  for (const name of node.required ?? []) yield object.has(name);
  for (const [name, member] of object) {
    const { certain, possible } = findPropertySchemas(node, name, budget);
    for (const schema of certain) yield acceptsValue(schema, member, budget);
    for (const schema of possible) yield acceptsValue(schema, member, budget) || undefined;
    if (node.propertyNames) yield acceptsValue(node.propertyNames, name, budget);
    for (const other of node.dependentRequired?.get(name) ?? []) yield object.has(other);
    const dependent = node.dependentSchemas?.get(name);
    if (dependent) yield acceptsValue(dependent, object, budget);
  }
}

/**
 * Returns the schemas that `node` applies to the property `name`. Those in `possible` may or may not apply, because that depends on a
 * pattern that RE2 cannot run.
 */
export function findPropertySchemas(node: SchemaNode, name: string, budget: Budget): { certain: SchemaNode[]; possible: SchemaNode[] } {
  budget.spend(1 + (node.patternProperties?.size ?? 0));
  const declared = node.properties?.get(name);
  const certain = declared ? [declared] : [];
  const possible: SchemaNode[] = [];
  for (const { pattern, schema } of node.patternProperties?.values() ?? []) {
    const matches = pattern.matches(name);
    if (matches !== false) (matches ? certain : possible).push(schema);
  }
  if (certain.length === 0 && node.additionalProperties) (possible.length === 0 ? certain : possible).push(node.additionalProperties);
  return { certain, possible };
}

function isBetween(count: number, min = 0, max = Infinity): boolean {
  return count >= min && count <= max;
}

function hasMatches(verdicts: readonly Verdict[], min: number, max: number): Verdict {
  const least = verdicts.filter((verdict) => verdict === true).length;
  const most = verdicts.filter((verdict) => verdict !== false).length;
  if (least > max || most < min) return false;
  return (least >= min && most <= max) || undefined;
}
