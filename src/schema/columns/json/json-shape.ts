/**
 * Maps a JSON Schema to an Iceberg column type, and to a function that reads values into that column. The two make up a `Shape`. Only types
 * and annotations matter. Constraints such as `required` and `minimum` are not checked.
 *
 * The branches of `oneOf` and `anyOf` are told apart by the JSON type of the value, such as string or object. Branches of the same JSON
 * type share a column, so several objects become one struct with the properties of all.
 */

import { Budget } from "../../budget.ts";
import type { ExactJson } from "../../exact-json.ts";
import type { SchemaGraph } from "../../json/build-graph.ts";
import { listParts, type SchemaNode } from "../../json/schema-node.ts";
import { ALL_TYPES, ARRAY, BOOLEAN, FRACTION, getType, NULL, NUMBER, OBJECT, STRING } from "../../json/values.ts";
import { CONNECT_INTEGERS, toVariableDecimal, VARIABLE_DECIMAL, ZONED_TIMESTAMP } from "../connect-types.ts";
import { type Shape, type ShapeScope, withName } from "../shape.ts";
import { type JsonKind, shapeArray, shapeDocument, shapeKinds, shapeMap, shapeObject } from "./json-nested.ts";
import * as scalars from "./json-scalars.ts";

const KINDS: readonly (readonly [JsonKind, number])[] = [
  ["boolean", BOOLEAN],
  ["number", NUMBER],
  ["string", STRING],
  ["array", ARRAY],
  ["object", OBJECT],
];
const MAX_STEPS = 2_000_000;

export function createJsonShape(graph: SchemaGraph, scope: ShapeScope): Shape {
  return shapeDocument(new Mapping(graph, scope).shapeField([graph.root]), graph.sources.get(graph.root)?.get("title"));
}

/**
 * Maps the parts of a JSON Schema to Iceberg columns. Where a method takes `nodes`, those are alternative subschemas for the same JSON
 * value, so the column must hold a value of any of them.
 */
class Mapping {
  readonly #graph: SchemaGraph;
  readonly #scope: ShapeScope;
  readonly #types = new Map<SchemaNode, number>();
  readonly #numbers = new Map<SchemaNode, number>();
  readonly #budget = new Budget(MAX_STEPS, "Its references and combinations are too many.");

  constructor(graph: SchemaGraph, scope: ShapeScope) {
    this.#graph = graph;
    this.#scope = scope;
  }

  shapeField(nodes: readonly SchemaNode[]): Shape {
    this.#scope.countField();
    // Schemas that do not restrict the type are ignored here. One part of an `allOf` often adds only a constraint or a description.
    const typed = nodes.filter((node) => (this.#getTypes(node) | NULL) !== ALL_TYPES);
    const types = typed.reduce((all, node) => all | this.#getTypes(node), 0);
    const kinds = KINDS.filter(([, mask]) => types & mask);
    if (kinds.length === 0 || kinds.length === KINDS.length) return scalars.shapeJson();
    if (kinds.length === 1) return this.#shapeKind(kinds[0]![1] & types, nodes);
    const shapeBranches = () => {
      const branches = kinds.map(([kind, mask]) => {
        const shape = this.#shapeKind(mask & types, nodes);
        return [kind, withName(kind === "number" && !(types & FRACTION) ? "integer" : kind, shape)] as const;
      });
      return shapeKinds(new Map(branches));
    };
    return this.#scope.tryNest({}, shapeBranches) ?? scalars.shapeJson();
  }

  /**
   * Creates the column type and the reader for one JSON type, such as string. `types` is that type as a bit mask. For numbers, the mask
   * also says whether fractions are allowed. `declaring` has the subschemas that allow the type.
   */
  #shapeKind(types: number, declaring: readonly SchemaNode[]): Shape {
    const nodes = this.#listApplying(declaring, types);
    const name = this.#findAnnotation(nodes, "title");
    if (types & (NUMBER | STRING) && this.#findAnnotation(nodes, "connect.type") === "bytes") {
      return scalars.shapeConnectBytes(name, this.#findAnnotation(nodes, "connect.parameters"));
    }
    const format = this.#findAnnotation(nodes, "format");
    if (types === BOOLEAN) return scalars.shapeBoolean();
    if (types === STRING) {
      if (format === "date-time" || name === ZONED_TIMESTAMP) return scalars.shapeTimeText("timestamptz");
      return format === "date" ? scalars.shapeTimeText("date") : scalars.shapeString();
    }
    if (types & FRACTION) return scalars.shapeDouble();
    if (types & NUMBER) {
      return format === "uint64" || nodes.some(isUnsignedLong)
        ? scalars.shapeUnsignedLong()
        : scalars.shapeInteger(CONNECT_INTEGERS.get(name));
    }
    const shape = types === ARRAY ? this.#tryShapeArray(nodes) : this.#tryShapeObject(nodes);
    return shape !== undefined && name === VARIABLE_DECIMAL ? toVariableDecimal(shape) : (shape ?? scalars.shapeJson());
  }

  #tryShapeArray(nodes: readonly SchemaNode[]): Shape | undefined {
    if (nodes.some((node) => node.prefixItems !== undefined)) return undefined;
    const items = nodes.flatMap((node) => node.items ?? []);
    return this.#scope.tryNest(this.#identify("array", items), () => shapeArray(this.shapeField(items)));
  }

  #tryShapeObject(nodes: readonly SchemaNode[]): Shape | undefined {
    const declaring = nodes.filter((node) => node.properties?.size);
    if (declaring.length > 0) return this.#scope.tryNest(this.#identify("object", declaring), () => this.#shapeProperties(declaring));
    const values = nodes.flatMap(listValueSchemas).filter((node) => node.types !== 0);
    if (values.length === 0 || values.some((node) => this.#getTypes(node) === ALL_TYPES)) return undefined;
    return this.#scope.tryNest(this.#identify("map", values), () => shapeMap(this.shapeField(values)));
  }

  #shapeProperties(nodes: readonly SchemaNode[]): Shape {
    const declared = nodes.flatMap((node) => [...node.properties!]);
    this.#budget.spend(declared.length);
    // Kafka Connect's converter does not write the properties in the order of its fields. It records that order in `connect.index`.
    const getIndex = (node: SchemaNode) => Number((this.#graph.sources.get(node)?.get("connect.index") as { text?: string })?.text) || 0;
    declared.sort(([, a], [, b]) => getIndex(a) - getIndex(b));
    const members = [...Map.groupBy(declared, ([name]) => name)]
      .filter(([name]) => this.#scope.wantsField(name))
      .map(([name, entries]) => this.#scope.makeField(name, () => this.shapeField(entries.map(([, node]) => node))));
    return members.length === 0 ? scalars.shapeJson() : shapeObject(members, this.#scope.skipsOthers);
  }

  /**
   * Returns the JSON types that a subschema allows, as a bit mask. A subschema without `type` counts as an object if it declares
   * properties, and as an array if it declares items.
   */
  #getTypes(node: SchemaNode): number {
    return this.#types.getOrInsertComputed(node, () => {
      let { types } = node;
      if (node.values !== undefined) types &= node.values.values().reduce((all: number, value) => all | getType(value), 0);
      for (const part of listParts(node)) types &= this.#getTypes(part);
      for (const branches of [node.anyOf, node.oneOf]) {
        if (branches !== undefined) types &= branches.reduce((all, branch) => all | this.#getTypes(branch), 0);
      }
      const implied = (node.properties?.size ? OBJECT : 0) | (node.items === undefined ? 0 : ARRAY);
      return types === ALL_TYPES && implied !== 0 ? implied | NULL : types;
    });
  }

  /**
   * Lists the subschemas that can apply to a JSON value of these types. It starts at `nodes`, and follows `$ref`, `allOf`, `anyOf`, `oneOf`
   * and conditional keywords.
   */
  #listApplying(nodes: readonly SchemaNode[], types: number): SchemaNode[] {
    const found = new Set<SchemaNode>();
    const visit = (node: SchemaNode): void => {
      this.#budget.spend();
      if (found.has(node) || !(this.#getTypes(node) & types)) return;
      for (const part of listParts(node)) visit(part);
      found.add(node);
      const conditional = node.condition === undefined ? [] : [node.condition.ifTrue, node.condition.ifFalse];
      for (const branch of [...(node.anyOf ?? []), ...(node.oneOf ?? []), ...conditional, ...(node.dependentSchemas?.values() ?? [])]) {
        visit(branch);
      }
    };
    for (const node of nodes) visit(node);
    return [...found];
  }

  /**
   * Returns the value of an annotation such as `format`, but only if all schemas that state a type agree on it. Otherwise the annotation of
   * one `oneOf` branch would change how the values of another are read.
   */
  #findAnnotation(nodes: readonly SchemaNode[], keyword: string): ExactJson | undefined {
    const stating = nodes.filter((node) => node.types !== ALL_TYPES || node.values !== undefined);
    const [first, ...others] = stating.map((node) => this.#graph.sources.get(node)?.get(keyword));
    return others.every((other) => Bun.deepEquals(other, first)) ? first : undefined;
  }

  /** Returns a key that is the same for the same schemas, so that recursion is detected. */
  #identify(kind: string, nodes: readonly SchemaNode[]): string {
    return `${kind} ${nodes.map((node) => this.#numbers.getOrInsert(node, this.#numbers.size))}`;
  }
}

function listValueSchemas({ additionalProperties, patternProperties }: SchemaNode): SchemaNode[] {
  return [...(additionalProperties ? [additionalProperties] : []), ...(patternProperties?.values().map(({ schema }) => schema) ?? [])];
}

/**
 * Whether a JSON Schema for integers describes an unsigned 64-bit integer. That is assumed if its `maximum` has 20 digits, as 2^64 - 1 has.
 */
function isUnsignedLong({ maximum }: SchemaNode): boolean {
  return maximum !== undefined && maximum.value.sign === 1 && maximum.value.digits.length + maximum.value.exponent === 20;
}
