/** Turns a JSON Schema of any draft into `SchemaNode`s. */
import { type ExactJson, ExactNumber, type ExactObject } from "../exact-json.ts";
import { MAX_DEPTH } from "../limits.ts";
import { SchemaError } from "../schema.ts";
import { parseDecimal } from "./decimal.ts";
import type { Documents, Place } from "./documents.ts";
import { Pattern } from "./pattern.ts";
import { ANYTHING, type Bound, COUNT_KEYWORDS, listBranches, listParts, pickTighter, type SchemaNode } from "./schema-node.ts";
import { ALL_TYPES, show, TYPES_BY_NAME, toValueKey } from "./values.ts";

export interface SchemaGraph {
  readonly root: SchemaNode;
  /** The nodes that a reference points to. */
  readonly targets: ReadonlySet<SchemaNode>;
  /** The original JSON of each node, including its annotation keywords. */
  readonly sources: ReadonlyMap<SchemaNode, ExactObject>;
}

export function buildGraph(documents: Documents): SchemaGraph {
  return new GraphBuilder(documents).build();
}

/**
 * A subschema whose JSON has been validated against the JSON Schema meta-schema. So this file casts the values of its keywords without
 * checking their types.
 */
interface Source extends Place {
  readonly json: ExactObject;
}

class GraphBuilder {
  readonly #documents: Documents;
  readonly #nodes = new Map<ExactObject, SchemaNode>();
  readonly #patterns = new Map<string, Pattern>();
  /** The references still to resolve. They are followed in a loop, because a chain of references can be longer than the stack. */
  readonly #referrers: [SchemaNode, Source, keyword: string][] = [];

  constructor(documents: Documents) {
    this.#documents = documents;
  }

  build(): SchemaGraph {
    const root = this.#read(this.#documents.root);
    const targets = new Set<SchemaNode>();
    for (const [node, source, keyword] of this.#referrers) {
      const target = this.#follow(source, keyword);
      node.references = [...(node.references ?? []), target];
      targets.add(target);
    }
    const heights = new Map<SchemaNode, number>();
    for (const node of this.#nodes.values()) measureHeight(node, heights, 1);
    return { root, targets, sources: new Map(this.#nodes.entries().map(([json, node]) => [node, json])) };
  }

  #follow(source: Source, keyword: string): SchemaNode {
    const reference = source.json.get(keyword);
    if (typeof reference !== "string") throw new SchemaError(`The ${keyword} at ${source.path} must be a string.`);
    const place = this.#documents[keyword === "$ref" ? "resolve" : "resolveDynamic"](source, keyword, reference);
    // The target may lie inside an unknown keyword, which the meta-schema does not validate. So a target that was not read yet is validated
    // now.
    if (place.json instanceof Map && !this.#nodes.has(place.json)) {
      this.#documents.checkSchema(place.json, place.resource.draft, place.path);
    }
    return this.#read(place);
  }

  #read(place: Place): SchemaNode {
    const { json, path } = place;
    if (!(json instanceof Map)) return { path, types: json ? ALL_TYPES : 0 };
    const known = this.#nodes.get(json);
    if (known) return known;
    const node: SchemaNode = { path, types: ALL_TYPES };
    this.#nodes.set(json, node);
    const source = { ...place, json };
    const { draft } = place.resource;
    if (json.has("default")) node.hasDefault = true;
    for (const keyword of draft >= 2019 ? ["definitions", "$defs"] : ["definitions"]) this.#readMap(source, keyword);
    for (const keyword of draft < 2019 ? ["$ref"] : ["$ref", draft === 2019 ? "$recursiveRef" : "$dynamicRef"]) {
      if (json.has(keyword)) this.#referrers.push([node, source, keyword]);
    }
    // Up to draft 7, the keywords beside $ref are ignored.
    if (draft < 2019 && json.has("$ref")) return node;
    this.#readScalars(node, source);
    this.#readArrays(node, source);
    this.#readObjects(node, source);
    this.#readCombinations(node, source);
    return node;
  }

  #readScalars(node: SchemaNode, source: Source): void {
    const { json } = source;
    if (json.has("type")) node.types = [json.get("type")].flat().reduce<number>((all, name) => all | TYPES_BY_NAME.get(name as string)!, 0);
    let values = json.get("enum") as ExactJson[] | undefined;
    if (json.has("const") && source.resource.draft >= 6) {
      const key = toValueKey(json.get("const")!);
      values = values?.filter((value) => toValueKey(value) === key) ?? [json.get("const")!];
    }
    set(node, "values", values && new Map(values.map((value) => [toValueKey(value), value])));
    for (const keyword of COUNT_KEYWORDS) set(node, keyword, readCount(json, keyword));
    set(node, "minimum", readBound(json, "minimum", "exclusiveMinimum", 1));
    set(node, "maximum", readBound(json, "maximum", "exclusiveMaximum", -1));
    if (json.has("multipleOf")) node.multipleOf = parseDecimal((json.get("multipleOf") as ExactNumber).text);
    if (json.has("pattern")) node.pattern = this.#readPattern(json.get("pattern") as string, source);
  }

  #readArrays(node: SchemaNode, source: Source): void {
    const { json } = source;
    const { draft } = source.resource;
    const isOldTuple = Array.isArray(json.get("items"));
    if (isOldTuple || draft === 2020) set(node, "prefixItems", this.#readList(source, isOldTuple ? "items" : "prefixItems"));
    set(node, "items", this.#readOne(source, isOldTuple ? "additionalItems" : "items"));
    if (json.get("uniqueItems") === true) node.uniqueItems = true;
    if (draft >= 2019) set(node, "unevaluatedItems", this.#readOne(source, "unevaluatedItems"));
    const schema = draft >= 6 ? this.#readOne(source, "contains") : undefined;
    const readLimit = (keyword: string) => (draft >= 2019 ? readCount(json, keyword) : undefined);
    const [min, max] = [readLimit("minContains") ?? 1, readLimit("maxContains") ?? Infinity];
    if (schema) node.contains = { schema, min, max, evaluatesItems: draft === 2020 };
  }

  #readObjects(node: SchemaNode, source: Source): void {
    const { json } = source;
    const { draft } = source.resource;
    set(node, "properties", this.#readMap(source, "properties"));
    const patterns = [...(this.#readMap(source, "patternProperties") ?? [])];
    if (patterns.length > 0) {
      node.patternProperties = new Map(patterns.map(([text, schema]) => [text, { pattern: this.#readPattern(text, source), schema }]));
    }
    set(node, "additionalProperties", this.#readOne(source, "additionalProperties"));
    if (json.has("required")) node.required = new Set(json.get("required") as string[]);
    if (draft >= 6) set(node, "propertyNames", this.#readOne(source, "propertyNames"));
    if (draft >= 2019) set(node, "unevaluatedProperties", this.#readOne(source, "unevaluatedProperties"));
    this.#readDependencies(node, source);
  }

  /**
   * Reads the JSON Schema keyword `dependencies`, and `dependentRequired` and `dependentSchemas`, which replace it from draft 2019-09 on.
   * The old keyword is read in all drafts, because validators still apply it.
   */
  #readDependencies(node: SchemaNode, source: Source): void {
    const names = new Map<string, ReadonlySet<string>>();
    const schemas = new Map<string, SchemaNode>();
    for (const keyword of source.resource.draft >= 2019 ? ["dependencies", "dependentRequired", "dependentSchemas"] : ["dependencies"]) {
      for (const [name, value] of (source.json.get(keyword) as ExactObject | undefined) ?? []) {
        if (Array.isArray(value)) {
          names.set(name, new Set([...(names.get(name) ?? []), ...(value as string[])]));
          continue;
        }
        const schema = this.#read(this.#documents.getChild(source, value, keyword, name));
        const earlier = schemas.get(name);
        schemas.set(name, earlier ? { path: schema.path, types: ALL_TYPES, allOf: [earlier, schema] } : schema);
      }
    }
    if (names.size > 0) node.dependentRequired = names;
    if (schemas.size > 0) node.dependentSchemas = schemas;
  }

  #readCombinations(node: SchemaNode, source: Source): void {
    for (const keyword of ["allOf", "anyOf", "oneOf"] as const) set(node, keyword, this.#readList(source, keyword));
    set(node, "not", this.#readOne(source, "not"));
    if (source.resource.draft < 7) return;
    const [test, ifTrue = ANYTHING, ifFalse = ANYTHING] = ["if", "then", "else"].map((keyword) => this.#readOne(source, keyword));
    if (test) node.condition = { test, negated: { path: test.path, types: ALL_TYPES, not: test }, ifTrue, ifFalse };
  }

  #readOne(source: Source, keyword: string): SchemaNode | undefined {
    const value = source.json.get(keyword);
    return value === undefined ? undefined : this.#read(this.#documents.getChild(source, value, keyword));
  }

  #readList(source: Source, keyword: string): SchemaNode[] | undefined {
    const list = source.json.get(keyword) as ExactJson[] | undefined;
    return list?.map((value, index) => this.#read(this.#documents.getChild(source, value, keyword, index)));
  }

  #readMap(source: Source, keyword: string): Map<string, SchemaNode> | undefined {
    const map = source.json.get(keyword) as ExactObject | undefined;
    return map && new Map([...map].map(([key, value]) => [key, this.#read(this.#documents.getChild(source, value, keyword, key))]));
  }

  #readPattern(text: string, source: Source): Pattern {
    const known = this.#patterns.get(text);
    if (known) return known;
    const pattern = new Pattern(text);
    if (!pattern.isValid) throw new SchemaError(`The pattern ${show(text)} at ${source.path} is not a valid regular expression.`);
    this.#patterns.set(text, pattern);
    return pattern;
  }
}

function set<Key extends keyof SchemaNode>(node: SchemaNode, key: Key, value: SchemaNode[Key] | undefined): void {
  if (value !== undefined) node[key] = value;
}

/** Reads a count such as `maxLength`. A huge count is rounded, which is harmless because no string, array or object is that long. */
function readCount(json: ExactObject, keyword: string): number | undefined {
  const value = json.get(keyword);
  return value instanceof ExactNumber ? Math.min(Number(value.text), Number.MAX_SAFE_INTEGER) : undefined;
}

/**
 * Reads a minimum or a maximum. In draft 4, `exclusiveMinimum` is a boolean that modifies `minimum`. In later drafts it is a number of its
 * own.
 */
function readBound(json: ExactObject, keyword: string, exclusiveKeyword: string, side: 1 | -1): Bound | undefined {
  const toBound = (value: ExactJson | undefined, isExclusive: boolean) =>
    value instanceof ExactNumber ? { value: parseDecimal(value.text), isExclusive } : undefined;
  const exclusive = json.get(exclusiveKeyword);
  return pickTighter(toBound(json.get(keyword), exclusive === true), toBound(exclusive, true), side);
}

const BEING_MEASURED = -1;

/**
 * Returns the length of the longest chain of references and combinations, such as `allOf`, that apply to the same value as `node`. Throws
 * if the chain is a cycle or too long. The other JSON Schema code relies on this check when it recurses.
 */
function measureHeight(node: SchemaNode, heights: Map<SchemaNode, number>, depth: number): number {
  let height = heights.get(node);
  if (height === BEING_MEASURED) {
    throw new SchemaError(`The schema at ${node.path} refers to itself without a property or an item between. No value can be checked.`);
  }
  if (depth + (height ?? 0) > MAX_DEPTH) {
    throw new SchemaError(`References and combinations are nested more than ${MAX_DEPTH} levels deep at ${node.path}.`);
  }
  if (height !== undefined) return height;
  heights.set(node, BEING_MEASURED);
  height = 0;
  for (const child of [...listParts(node), ...listBranches(node), ...(node.not ? [node.not] : [])]) {
    height = Math.max(height, 1 + measureHeight(child, heights, depth + 1));
  }
  heights.set(node, height);
  return height;
}
