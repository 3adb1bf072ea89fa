/**
 * Gives the missing properties of a valid record their defaults, as Confluent's REST Proxy does for the drafts 4 to 7.
 *
 * - Only the `default` in the property's own schema counts, even beside a `$ref`. A default in the reference's target does not.
 * - A property that is null is not missing.
 * - A missing object is not created just to hold the defaults of its properties. A default that is an object gets no further defaults.
 * - Of the branches of a union or a condition, only those count that match the record as it was sent.
 */
import { Budget } from "../budget.ts";
import { type ExactJson, type ExactObject, printExactJson } from "../exact-json.ts";
import { MAX_DECODED_BYTES } from "../limits.ts";
import { acceptsValue, findPropertySchemas } from "./accepts-value.ts";
import type { SchemaGraph } from "./build-graph.ts";
import { makeBudget } from "./record-validator.ts";
import { listParts, type SchemaNode } from "./schema-node.ts";

interface PropertyDefault {
  readonly name: string;
  readonly value: ExactJson;
  readonly schema: SchemaNode;
  /** The bytes that the default adds to the record's text. */
  readonly sizeBytes: number;
}

export class PropertyDefaults {
  readonly #root: SchemaNode;
  readonly #byObject = new Map<SchemaNode, PropertyDefault[]>();
  readonly #fitting = new Map<SchemaNode, boolean>();

  constructor({ root, sources }: SchemaGraph) {
    this.#root = root;
    for (const node of sources.keys()) {
      for (const [name, schema] of node.properties ?? []) {
        const value = sources.get(schema)?.get("default");
        if (value === undefined) continue;
        const sizeBytes = Buffer.byteLength(printExactJson(new Map([[name, value]])));
        this.#byObject.getOrInsertComputed(node, () => []).push({ name, value, schema, sizeBytes });
      }
    }
  }

  /**
   * Adds the defaults of missing properties to `record`, in place. Returns whether it has added any. `sizeBytes` is the size of the
   * record's JSON text.
   */
  addTo(record: ExactJson, sizeBytes: number): boolean {
    if (this.#byObject.size === 0) return false;
    const budget = makeBudget(sizeBytes);
    const room = new Budget(MAX_DECODED_BYTES - sizeBytes, `With its defaults, the record has more than ${MAX_DECODED_BYTES} bytes.`);
    // The defaults are collected first, and added only at the end. So an added default cannot change which `anyOf`, `oneOf` or `if`
    // branches match the record.
    const missing: [ExactObject, PropertyDefault][] = [];
    const visit = (node: SchemaNode, value: ExactJson): void => {
      if (!(value instanceof Map || Array.isArray(value))) return;
      const defaults = this.#byObject.get(node) ?? [];
      budget.spend(1 + (defaults.length >> 4));
      for (const each of defaults) {
        if (!(value instanceof Map) || value.has(each.name) || !this.#fits(each, budget)) continue;
        room.spend(each.sizeBytes);
        missing.push([value, each]);
      }
      for (const [schema, member] of listMembers(node, value, budget)) visit(schema, member);
      for (const schema of listMatching(node, value, budget)) visit(schema, value);
    };
    visit(this.#root, record);
    for (const [object, { name, value }] of missing) if (!object.has(name)) object.set(name, value);
    return missing.length > 0;
  }

  /**
   * Whether a default is valid for its own schema. Schema generators write `"type": "string", "default": null`, and adding such a default
   * would make the record invalid.
   */
  #fits({ schema, value }: PropertyDefault, budget: Budget): boolean {
    return this.#fitting.getOrInsertComputed(schema, () => acceptsValue(schema, value, budget) !== false);
  }
}

/** Yields the properties or items of `value`, each with every schema that `node` applies to it. */
function* listMembers(node: SchemaNode, value: ExactObject | ExactJson[], budget: Budget): Generator<[SchemaNode, ExactJson]> {
  if (value instanceof Map) {
    for (const [name, member] of value) for (const schema of findPropertySchemas(node, name, budget).certain) yield [schema, member];
    return;
  }
  for (const [index, item] of value.entries()) {
    const schema = node.prefixItems?.[index] ?? node.items;
    if (schema === undefined) break;
    yield [schema, item];
  }
  const contained = node.contains?.schema;
  const first = contained && value.find((item) => acceptsValue(contained, item, budget));
  if (contained !== undefined && first !== undefined) yield [contained, first];
}

/**
 * Returns the subschemas of `node` that apply to `value` as a whole: references, `allOf` parts, and the union and conditional branches that
 * match the value.
 */
function listMatching(node: SchemaNode, value: ExactObject | ExactJson[], budget: Budget): SchemaNode[] {
  const { anyOf = [], oneOf = [], condition } = node;
  // A pattern that RE2 cannot run counts as matching, as it does when a record is validated.
  const matches = (branch: SchemaNode): boolean => acceptsValue(branch, value, budget) !== false;
  const schemas = [...listParts(node), ...anyOf.filter(matches), ...oneOf.filter(matches)];
  if (condition) schemas.push(...(matches(condition.test) ? [condition.test, condition.ifTrue] : [condition.ifFalse]));
  for (const [name, dependent] of node.dependentSchemas ?? []) if (value instanceof Map && value.has(name)) schemas.push(dependent);
  return schemas;
}
