/**
 * Holds a JSON Schema and the schemas that it references, and resolves each `$ref` in them. A URL serves only as a name, and is never
 * fetched.
 */
import { type ExactJson, type ExactObject, parseExactJson } from "../exact-json.ts";
import { MAX_DEPTH } from "../limits.ts";
import { type ReferencedSchema, SchemaError } from "../schema.ts";
import { checkAgainstMetaSchema, type Draft, findDraft } from "./drafts.ts";
import { clip, extendPath, show } from "./values.ts";

/** A schema or subschema as JSON, with its path. `resource` is the enclosing document, or the nearest enclosing schema with an `$id`. */
export interface Place {
  readonly json: ExactJson;
  readonly path: string;
  readonly resource: Resource;
}

/** A schema resource: a whole schema document, or a part of one that has its own `$id`. */
interface Resource {
  readonly json: ExactJson;
  readonly path: string;
  readonly uri: string;
  readonly draft: Draft;
  readonly anchors: Names;
  /** All resources in the same document as this one, by URI. They are the document itself and its subschemas with an `$id`. */
  readonly siblings: Names;
}

type Names = Map<string, Place[]>;

/** The base URI of a schema that has no `$id`. */
const DEFAULT_BASE = "registry://schemas/";
/**
 * The maximum nesting depth of a schema's JSON text. Each nested subschema takes two JSON levels, as in {"properties": {"a": {}}}. Another
 * MAX_DEPTH levels are allowed for values such as defaults.
 */
const MAX_JSON_DEPTH = 3 * MAX_DEPTH;

const SCHEMA_MAPS = new Set(["properties", "patternProperties", "definitions", "$defs", "dependencies", "dependentSchemas"]);
const SCHEMAS_OR_LISTS = new Set([
  ...["allOf", "anyOf", "oneOf", "not", "if", "then", "else", "contains", "propertyNames"],
  ...["items", "prefixItems", "additionalItems", "unevaluatedItems", "additionalProperties", "unevaluatedProperties"],
]);

const ANNOTATIONS = new Set([
  ...["title", "description", "examples", "$comment", "readOnly", "writeOnly", "deprecated"],
  ...["format", "contentEncoding", "contentMediaType", "contentSchema"],
]);

export class Documents {
  readonly root: Place;
  readonly #texts: ReadonlyMap<string, string>;
  readonly #loaded = new Map<string, Place>();
  readonly #places = new Map<ExactObject, Place>();
  readonly #namesByBase = new Map<string, Map<string | undefined, string>>();
  readonly #isLenient: boolean;

  constructor(text: string, references: readonly ReferencedSchema[], isLenient = false) {
    this.#isLenient = isLenient;
    this.#texts = new Map(references.map(({ name, text }) => [name.replace(/#$/, ""), text]));
    this.root = this.#load(text, "The schema", "");
  }

  /**
   * Validates a schema against its meta-schema, and throws a SchemaError if it is invalid. Annotations such as `title` are ignored in
   * referenced schemas and in lenient mode. Other registries do not check them, so a stored schema may have any value there.
   */
  checkSchema(json: ExactJson, draft: Draft, path: string): void {
    const isReferenced = !path.startsWith("#");
    checkAgainstMetaSchema(this.#isLenient || isReferenced ? withoutAnnotations(json) : json, draft, path);
  }

  /**
   * Returns the subschema `json` with its path and its enclosing resource. `keys` lead to it from `parent`, as in "properties", "email".
   */
  getChild(parent: Place, json: ExactJson, ...keys: (string | number)[]): Place {
    const known = json instanceof Map ? this.#places.get(json) : undefined;
    return known ?? { json, path: keys.reduce<string>(extendPath, parent.path), resource: parent.resource };
  }

  resolve(from: Place, keyword: string, reference: string): Place {
    const refuse = (cause: string) => new SchemaError(`The ${keyword} ${show(reference)} at ${from.path} cannot be resolved. ${cause}`);
    const pickOnly = (places: readonly Place[], ifNone: string) => {
      if (places.length > 1) throw refuse(`Both ${places[0]!.path} and ${places[1]!.path} have this name.`);
      if (!places[0]) throw refuse(ifNone);
      return places[0];
    };
    const [address, fragment] = splitFragment(reference);
    const start = pickOnly(
      this.#findResources(from.resource, address),
      "No $id in the schema and none of its references has this name. The registry reads no URLs and no files. " +
        "Register the other schema, and add it to the references under this name.",
    );
    if (fragment === "") return start;
    const isPointer = fragment.startsWith("/");
    const found = isPointer ? this.#followPointer(start, fragment) : (start.resource.anchors.get(fragment) ?? []);
    return pickOnly(found, isPointer ? "There is no schema at this path." : "There is no such anchor.");
  }

  /**
   * Resolves a `$dynamicRef` or `$recursiveRef`. The specification says to follow the evaluation path, and to take the outermost schema
   * resource that has the same dynamic anchor. This code checks only the root schema for that anchor, because the rest of the path depends
   * on the value that is being validated.
   */
  resolveDynamic(from: Place, keyword: string, reference: string): Place {
    const target = this.resolve(from, keyword, reference);
    const [, name] = splitFragment(reference);
    const isDynamic = ({ json }: Place) =>
      json instanceof Map && (keyword === "$recursiveRef" ? json.get("$recursiveAnchor") === true : json.get("$dynamicAnchor") === name);
    const outermost = keyword === "$recursiveRef" ? this.root : this.root.resource.anchors.get(name)?.[0];
    return outermost && isDynamic(target) && isDynamic(outermost) ? outermost : target;
  }

  #findResources(from: Resource, address: string): readonly Place[] {
    if (address === "") return [{ json: from.json, path: from.path, resource: from }];
    if (this.#texts.has(address)) return [this.#loadReference(address)];
    const uri = resolveUri(address, from.uri);
    if (uri === undefined) return [];
    const own = from.siblings.get(uri);
    if (own) return own;
    const name = this.#findName(uri, from.uri) ?? this.#findName(uri, this.root.resource.uri) ?? this.#findName(uri, DEFAULT_BASE);
    if (name !== undefined) return [this.#loadReference(name)];
    for (const other of this.#texts.keys()) {
      const found = this.#loadReference(other).resource.siblings.get(uri);
      if (found) return found;
    }
    return [];
  }

  #findName(uri: string, base: string): string | undefined {
    const names = this.#namesByBase.getOrInsertComputed(
      base,
      () => new Map([...this.#texts.keys()].map((name) => [resolveUri(name, base), name])),
    );
    return names.get(uri);
  }

  #followPointer(start: Place, pointer: string): Place[] {
    let place = start;
    for (const token of pointer.slice(1).split("/")) {
      const key = token.replaceAll("~1", "/").replaceAll("~0", "~");
      const { json } = place;
      const next = json instanceof Map ? json.get(key) : Array.isArray(json) && /^\d+$/.test(key) ? json[Number(key)] : undefined;
      if (next === undefined) return [];
      place = this.getChild(place, next, key);
    }
    if (place.json instanceof Map) return [this.#places.get(place.json) ?? this.#index(place, 1)];
    return typeof place.json === "boolean" ? [place] : [];
  }

  #loadReference(name: string): Place {
    return this.#loaded.getOrInsertComputed(name, () => this.#load(this.#texts.get(name)!, `The reference ${show(name)}`, name));
  }

  #load(text: string, subject: string, name: string): Place {
    const json = parseExactJson(text, subject, MAX_JSON_DEPTH);
    const path = `${clip(name)}#`;
    const draft = findDraft(json, path);
    this.checkSchema(json, draft, path);
    const uri = resolveUri(name, DEFAULT_BASE) ?? DEFAULT_BASE;
    return this.#index({ json, path, resource: { json, path, uri, draft, anchors: new Map(), siblings: new Map() } }, 1);
  }

  /** Records the ids and anchors of a schema and of its subschemas. */
  #index(outer: Place, depth: number): Place {
    const { json } = outer;
    if (!(json instanceof Map)) return outer;
    if (depth > MAX_DEPTH) throw new SchemaError(`The schema is nested more than ${MAX_DEPTH} levels deep at ${clip(outer.path, 200)}.`);
    const place = this.#places.getOrInsertComputed(json, () => enterNames(outer, json));
    const visit = (child: ExactJson, ...keys: (string | number)[]) => {
      if (child instanceof Map && !this.#places.has(child)) this.#index(this.getChild(place, child, ...keys), depth + 1);
    };
    for (const [keyword, value] of json) {
      if (SCHEMA_MAPS.has(keyword) && value instanceof Map) for (const [key, child] of value) visit(child, keyword, key);
      if (!SCHEMAS_OR_LISTS.has(keyword)) continue;
      if (Array.isArray(value)) for (const [index, child] of value.entries()) visit(child, keyword, index);
      else visit(value, keyword);
    }
    return place;
  }
}

function withoutAnnotations(json: ExactJson): ExactJson {
  if (Array.isArray(json)) return json.map(withoutAnnotations);
  if (!(json instanceof Map)) return json;
  const kept: ExactObject = new Map();
  for (const [keyword, value] of json) {
    if (SCHEMA_MAPS.has(keyword) && value instanceof Map) {
      kept.set(keyword, new Map([...value].map(([name, child]) => [name, withoutAnnotations(child)])));
    } else if (!ANNOTATIONS.has(keyword)) kept.set(keyword, SCHEMAS_OR_LISTS.has(keyword) ? withoutAnnotations(value) : value);
  }
  return kept;
}

function enterNames(outer: Place, json: ExactObject): Place {
  const id = json.get(outer.resource.draft === 4 ? "id" : "$id");
  const [address, fragment] = splitFragment(typeof id === "string" ? id : "");
  const uri = address === "" ? undefined : resolveUri(address, outer.resource.uri);
  const place: Place =
    uri === undefined ? outer : { ...outer, resource: { ...outer.resource, json, path: outer.path, uri, anchors: new Map() } };
  const enter = (names: Names, name: string) => names.get(name)?.push(place) ?? names.set(name, [place]);
  if (uri !== undefined) enter(place.resource.siblings, uri);
  for (const anchor of new Set([fragment, json.get("$anchor"), json.get("$dynamicAnchor")])) {
    if (typeof anchor === "string" && anchor !== "") enter(place.resource.anchors, anchor);
  }
  return place;
}

function splitFragment(reference: string): [address: string, fragment: string] {
  const at = reference.indexOf("#");
  if (at < 0) return [reference, ""];
  const [address, fragment] = [reference.slice(0, at), reference.slice(at + 1)];
  try {
    return [address, decodeURIComponent(fragment)];
  } catch {
    // The fragment is not valid percent-encoding, and is used as it is. Schema generators often leave a "%" in a name unescaped.
    return [address, fragment];
  }
}

function resolveUri(address: string, base: string): string | undefined {
  return URL.parse(address, base)?.href;
}
