/**
 * Validates records against a JSON Schema with the library ajv. ajv does not get the user's text. It gets the parsed `SchemaGraph`, written
 * as one schema of draft 2020-12. So it resolves no URL and applies none of its own extensions (`nullable`, `$async`). It also interprets a
 * schema in the same way as the compatibility check does.
 */
import Ajv2020, { type AnySchema, type ErrorObject, type SchemaObject, type ValidateFunction } from "ajv/dist/2020.js";
import type { DataValidationCxt } from "ajv/dist/types/index.js";
import { Budget } from "../budget.ts";
import type { ExactJson } from "../exact-json.ts";
import { SchemaError } from "../schema.ts";
import { acceptsValue, findExactFault, judgeUnevaluated, needsExactCheck } from "./accepts-value.ts";
import type { SchemaGraph } from "./build-graph.ts";
import { Pattern } from "./pattern.ts";
import { COUNT_KEYWORDS, listParts, type SchemaNode } from "./schema-node.ts";
import { ALL_TYPES, clip, NUMBER, nameTypes, show, toExact, toPlain } from "./values.ts";

const BASE_STEPS = 1_000_000;
const STEPS_PER_BYTE = 20;
/**
 * The maximum number of properties in one `properties` keyword that ajv gets. More are split among the parts of an `allOf`. ajv nests one
 * block of code for each property, and overflows the stack with thousands.
 */
const PROPERTIES_PER_GROUP = 100;
const SUBSCHEMA_KEYWORDS = ["items", "propertyNames", "not"] as const;
/** The errors of these keywords only repeat that a subschema has failed. */
const SUMMARY_KEYWORDS = new Set(["anyOf", "oneOf", "if", "propertyNames"]);
const MAX_SHOWN_PROBLEMS = 3;

/** The state of validating one record. The library ajv passes it to Weir's custom keywords as `this`. */
interface Run {
  readonly record: ExactJson;
  /**
   * Maps the arrays and objects that ajv sees to their exactly parsed originals. It is undefined if ajv validates a result of `JSON.parse`
   * in which no number was rounded.
   */
  readonly originals: ReadonlyMap<unknown, ExactJson> | undefined;
  readonly budget: Budget;
}

export class RecordValidator {
  readonly #graph: SchemaGraph;
  readonly #validate: ValidateFunction;
  readonly #exactNodes: SchemaNode[] = [];
  readonly #targetNames = new Map<SchemaNode, string>();
  /** The names of all properties that the schema mentions. */
  readonly #names = new Set<string>();
  /** Whether the schema mentions a name such as "constructor", which ajv would find in every object that has a prototype. */
  readonly #hasInheritedNames: boolean;
  #skipsPatterns = false;
  /**
   * Whether the schema has keywords that depend on a number's exact value, such as `minimum`. Rounding a record's numbers to doubles could
   * then change whether it is valid.
   */
  readonly comparesNumbers: boolean;

  constructor(graph: SchemaGraph) {
    this.#graph = graph;
    const root = this.#refer(graph.root);
    const $defs: Record<string, AnySchema> = {};
    for (const [target, name] of this.#targetNames) $defs[name] = { step: true, ...this.#write(target) };
    this.#validate = createAjv(this.#exactNodes).compile({ ...root, $defs });
    this.#hasInheritedNames = this.#names.values().some((name) => name in Object.prototype);
    this.comparesNumbers = this.#exactNodes.some(
      ({ values }) => values === undefined || values.values().some((value) => typeof value !== "string"),
    );
  }

  check(record: ExactJson, sizeBytes: number): void {
    const errors = this.#findErrors(record, sizeBytes);
    if (errors !== undefined) throw new SchemaError(`The record does not match the schema: ${describe(errors)}.`);
  }

  accepts(record: ExactJson, sizeBytes: number): boolean {
    return this.#findErrors(record, sizeBytes) === undefined;
  }

  /**
   * A fast validation of a record that was parsed with `JSON.parse`. True means that the record is valid. False is not conclusive, so the
   * caller must then parse the record with `parseExactJson` and validate it again.
   */
  acceptsPlain(plain: unknown, sizeBytes: number): boolean {
    const run: Run = { record: null, originals: undefined, budget: makeBudget(sizeBytes) };
    return !this.#hasInheritedNames && this.#validate.call(run, plain);
  }

  /**
   * Returns why the record is invalid, or undefined if it is valid. The message names only properties that the schema has. Other keys are
   * content of the record, and are hidden.
   */
  findFaultWithoutContent(record: ExactJson, sizeBytes: number): string | undefined {
    const errors = this.#findErrors(record, sizeBytes);
    return errors && describe(errors.map((error) => hideContent(error, record, this.#names)));
  }

  #findErrors(record: ExactJson, sizeBytes: number): readonly ErrorObject[] | undefined {
    const budget = makeBudget(sizeBytes);
    const originals = new Map<unknown, ExactJson>();
    if (this.#validate.call({ record, originals, budget } satisfies Run, toPlain(record, originals))) return undefined;
    // The regex engine RE2 cannot run some patterns, and the validator ajv treats those as matching everything. Under "not" or "oneOf",
    // that would reject valid records. So a record is accepted if its validity depends on such a pattern.
    if (this.#skipsPatterns && acceptsValue(this.#graph.root, record, budget) === undefined) return undefined;
    return this.#validate.errors!;
  }

  #refer(node: SchemaNode): SchemaObject {
    if (!this.#graph.targets.has(node)) return this.#write(node);
    const name = this.#targetNames.getOrInsertComputed(node, () => `n${this.#targetNames.size}`);
    return { $ref: `#/$defs/${name}` };
  }

  #write(node: SchemaNode): SchemaObject {
    if (node.types === 0) return { allOf: [false] };
    const refer = (child: SchemaNode) => (child.types === 0 ? false : this.#refer(child));
    for (const name of listNames(node)) this.#names.add(name);
    const schema: SchemaObject = {};
    const parts = listParts(node).map(refer);
    if (node.types !== ALL_TYPES) schema.type = nameTypes(node.types);
    if (needsExactCheck(node)) schema.exact = this.#exactNodes.push(node) - 1;
    if (node.unevaluatedProperties || node.unevaluatedItems) schema.unevaluated = this.#exactNodes.push(node) - 1;
    for (const keyword of COUNT_KEYWORDS) if (node[keyword] !== undefined) schema[keyword] = node[keyword];
    for (const keyword of SUBSCHEMA_KEYWORDS) if (node[keyword]) schema[keyword] = refer(node[keyword]);
    for (const keyword of ["prefixItems", "anyOf", "oneOf"] as const) if (node[keyword]?.length) schema[keyword] = node[keyword].map(refer);
    if (node.pattern && this.#runs(node.pattern)) schema.pattern = node.pattern.source;
    if (node.contains) {
      const { min, max } = node.contains;
      // "contains" goes into its own subschema under "allOf". If it stood next to "prefixItems", the validator ajv would skip it for short
      // arrays.
      parts.push({ contains: refer(node.contains.schema), minContains: min, ...(max < Infinity && { maxContains: max }) });
    }
    if (node.condition) parts.push(writeCondition(refer(node.condition.test), refer(node.condition.ifTrue), refer(node.condition.ifFalse)));
    if (node.required) schema.required = [...node.required];
    const ifPresent = (name: string, demand: AnySchema) => writeCondition({ type: "object", required: [name] }, demand, true);
    for (const [name, others] of node.dependentRequired ?? []) parts.push(ifPresent(name, { required: [...others] }));
    for (const [name, dependent] of node.dependentSchemas ?? []) parts.push(ifPresent(name, refer(dependent)));
    parts.push(...this.#writeProperties(node, schema, refer));
    return parts.length > 0 ? { ...schema, allOf: parts } : schema;
  }

  /**
   * Writes the node's keywords for object properties into `schema`. If the node has many properties, they are split into groups. The result
   * has one subschema for each group, which the caller must add to "allOf".
   */
  #writeProperties(node: SchemaNode, schema: SchemaObject, refer: (child: SchemaNode) => AnySchema): SchemaObject[] {
    const allPatterns = [...(node.patternProperties?.values() ?? [])];
    const patterns = allPatterns.filter(({ pattern }) => this.#runs(pattern));
    const byPattern = patterns.map(({ pattern, schema }) => [`(?:${pattern.source})`, refer(schema)]);
    // The library ajv ignores a property named "__proto__" in "properties". So that property is matched with a pattern instead.
    if (node.properties?.has("__proto__")) byPattern.push(["^__proto__$", refer(node.properties.get("__proto__")!)]);
    if (byPattern.length > 0) schema.patternProperties = Object.fromEntries(byPattern);
    if (patterns.length < allPatterns.length) schema.additionalProperties = true;
    else if (node.additionalProperties) schema.additionalProperties = refer(node.additionalProperties);

    const properties = [...(node.properties ?? [])].filter(([name]) => name !== "__proto__");
    if (properties.length === 0) return [];
    const isSmall = properties.length <= PROPERTIES_PER_GROUP;
    schema.properties = Object.fromEntries(properties.map(([name, child]) => [name, isSmall ? refer(child) : true]));
    if (isSmall) return [];
    const groups = Map.groupBy(properties, (_, index) => Math.floor(index / PROPERTIES_PER_GROUP));
    return [...groups.values()].map((group) => ({ properties: Object.fromEntries(group.map(([name, child]) => [name, refer(child)])) }));
  }

  #runs(pattern: Pattern): boolean {
    this.#skipsPatterns ||= !pattern.canRun;
    return pattern.canRun;
  }
}

export function makeBudget(sizeBytes: number): Budget {
  return new Budget(BASE_STEPS + STEPS_PER_BYTE * sizeBytes, "The schema is too complex to check this record against it.");
}

function listNames({ properties, required, dependentRequired, dependentSchemas }: SchemaNode): string[] {
  const lists = [properties, required, dependentRequired, dependentSchemas, ...(dependentRequired?.values() ?? [])];
  return lists.flatMap((list) => [...(list?.keys() ?? [])]);
}

function hideContent(error: ErrorObject, record: ExactJson, names: ReadonlySet<string>): ErrorObject {
  let value: ExactJson | undefined = record;
  const instancePath = error.instancePath.replace(/\/([^/]*)/g, (step, escaped: string) => {
    const key = escaped.replaceAll("~1", "/").replaceAll("~0", "~");
    const isShown = Array.isArray(value) || names.has(key);
    value = Array.isArray(value) ? value[Number(key)] : value instanceof Map ? value.get(key) : undefined;
    return isShown ? step : "/*";
  });
  const { schemaPath, params, propertyName } = error;
  if (params.additionalProperty === undefined && propertyName === undefined && !schemaPath.endsWith("/unevaluated"))
    return { ...error, instancePath };
  return { keyword: "hidden", schemaPath, instancePath, params: {}, message: "has a property or an item that the schema does not allow" };
}

function writeCondition(test: AnySchema, ifTrue: AnySchema, ifFalse: AnySchema): SchemaObject {
  // biome-ignore lint/suspicious/noThenProperty: it is the keyword of JSON Schema
  return { if: test, then: ifTrue, else: ifFalse };
}

function createAjv(exactNodes: readonly SchemaNode[]): Ajv2020 {
  const compilePattern = (source: string) => {
    const pattern = new Pattern(source);
    // The library ajv caches compiled patterns by their `toString()`, so that must return the pattern's source.
    return { test: (text: string) => pattern.matches(text) ?? true, toString: () => source };
  };
  const ajv = new Ajv2020({
    strict: false,
    meta: false,
    validateSchema: false,
    logger: false,
    passContext: true,
    inlineRefs: false,
    code: { optimize: false, regExp: Object.assign(compilePattern, { code: "re2js" }) },
  });
  // ajv's own tracking of evaluated properties gives wrong answers, and its code can throw a TypeError.
  ajv.opts.unevaluated = false;
  const define = (findFault: (node: SchemaNode, value: ExactJson, budget: Budget) => string | undefined) => {
    function validate(this: Run, index: number, data: unknown, _schema: unknown, context?: DataValidationCxt): boolean {
      const node = exactNodes[index]!;
      if (this.originals === undefined && typeof data === "number" && isClearlyValid(node, data)) return true;
      const message = findFault(node, findOriginal(this, data, context!), this.budget);
      validate.errors = message === undefined ? [] : [{ message, params: {} }];
      return message === undefined;
    }
    validate.errors = [] as Partial<ErrorObject>[];
    return validate;
  };
  function countStep(this: Run): boolean {
    this.budget.spend();
    return true;
  }
  return ajv
    .addKeyword({ keyword: "exact", validate: define(findExactFault) })
    .addKeyword({ keyword: "unevaluated", validate: define(findUnevaluatedFault), post: true })
    .addKeyword({ keyword: "step", validate: countStep, before: "$ref" });
}

function findUnevaluatedFault(node: SchemaNode, value: ExactJson, budget: Budget): string | undefined {
  const [key] = judgeUnevaluated(node, value, budget).find(([, verdict]) => verdict === false) ?? [];
  if (typeof key === "string") return `has the property ${show(key)}, which "unevaluatedProperties" rejects`;
  return key === undefined ? undefined : `has item ${key}, which "unevaluatedItems" rejects`;
}

/**
 * A quick test that a number is valid, which saves the exact arithmetic for most numbers. A bound may be rounded here, so it returns false
 * for a number that equals a bound.
 */
function isClearlyValid({ types, values, multipleOf, minimum, maximum }: SchemaNode, number: number): boolean {
  if (values || multipleOf || ((types & NUMBER) !== NUMBER && !Number.isInteger(number))) return false;
  return (!minimum || number > Number(minimum.value.text)) && (!maximum || number < Number(maximum.value.text));
}

function findOriginal(run: Run, data: unknown, { parentData, parentDataProperty }: DataValidationCxt): ExactJson {
  if (run.originals === undefined) return toExact(data);
  if (typeof data !== "number") return run.originals.get(data) ?? (data as ExactJson);
  const parent = run.originals.get(parentData);
  if (Array.isArray(parent)) return parent[Number(parentDataProperty)]!;
  return parent instanceof Map ? parent.get(String(parentDataProperty))! : run.record;
}

/**
 * Summarizes ajv's validation errors in one message. If a union fails, each branch reports errors. Only the most deeply nested ones are
 * shown, because they most likely belong to the branch that the record's author meant.
 */
function describe(errors: readonly ErrorObject[]): string {
  const last = errors.at(-1)!;
  if (last.params.passingSchemas) return `#${clip(last.instancePath, 300)} matches more than one branch of "oneOf"`;
  const getDepth = (error: ErrorObject) => error.instancePath.split("/").length;
  const { instancePath } = errors.reduce((best, next) => (getDepth(next) > getDepth(best) ? next : best));
  const here = errors.filter((error) => error.instancePath === instancePath);
  const causes = here.filter(({ keyword }) => !SUMMARY_KEYWORDS.has(keyword));
  const beyondType = causes.filter(({ keyword }) => keyword !== "type");
  const problems = [...new Set([beyondType, causes, here].find((list) => list.length > 0)!.map(describeProblem))];
  const shown = problems.length > MAX_SHOWN_PROBLEMS ? [...problems.slice(0, MAX_SHOWN_PROBLEMS), "must match another branch"] : problems;
  return `#${clip(instancePath, 300)} ${shown.join(", or ")}`;
}

function describeProblem({ keyword, params, propertyName, message = "is not valid" }: ErrorObject): string {
  if (params.additionalProperty !== undefined) return `must not have the property ${show(params.additionalProperty)}`;
  if (propertyName !== undefined) return `must not have a property named ${show(propertyName)}`;
  if (keyword === "type") return `must be ${[params.type].flat().join(" or ")}`;
  if (keyword === "not") return 'must not match the schema of "not"';
  return keyword === "false schema" ? "is not allowed" : clip(message, 200);
}
