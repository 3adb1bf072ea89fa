/**
 * Part of the compatibility check for JSON Schema. A `Writer` is the set of values that the writer's schema allows at one place in a
 * record. Several subschemas may apply at that place, and a value must match all of them. The methods of `Writer` may overestimate the set.
 * So the check can reject a harmless change, but never accepts a harmful one.
 */

import type { Budget } from "../../budget.ts";
import type { ExactJson } from "../../exact-json.ts";
import { acceptsValue, findPropertySchemas } from "../accepts-value.ts";
import { isInteger } from "../decimal.ts";
import { ANYTHING, type CountKeyword, countKeywords, followReferences, listParts, type SchemaNode } from "../schema-node.ts";
import { ALL_TYPES, BOOLEAN, extendPath, FRACTION, getType, NULL } from "../values.ts";
import { closeProperties, closeTuple } from "./unevaluated.ts";

/** A union in the writer's schema. Each value matches all schemas of at least one of its alternatives. */
export interface Choice {
  readonly keyword: "anyOf" | "oneOf" | "if";
  readonly alternatives: readonly (readonly SchemaNode[])[];
}

/** The state that all `Writer` objects of one comparison share. */
export class WriterContext {
  readonly budget: Budget;
  readonly #ids = new Map<object, number>();
  readonly #expansions = new Map<SchemaNode, { parts: SchemaNode[]; choices: Choice[] }>();

  constructor(budget: Budget) {
    this.budget = budget;
  }

  getId(thing: object): number {
    if (!this.#ids.has(thing)) this.#ids.set(thing, this.#ids.size);
    return this.#ids.get(thing)!;
  }

  expand(node: SchemaNode): { parts: SchemaNode[]; choices: Choice[] } {
    const known = this.#expansions.get(node);
    if (known) return known;
    const closers = [closeProperties(node, "writer", this.budget), closeTuple(node, "writer", this.budget)];
    const choices: Choice[] = [];
    for (const keyword of ["oneOf", "anyOf"] as const) {
      if (node[keyword]) choices.push({ keyword, alternatives: node[keyword].map((branch) => [branch]) });
    }
    if (node.condition) {
      const { test, negated, ifTrue, ifFalse } = node.condition;
      const alternatives = [
        [ifTrue, test],
        [ifFalse, negated],
      ];
      choices.push({ keyword: "if", alternatives });
    }
    const expansion = { parts: [...listParts(node), ...closers.filter((closer) => closer !== undefined)], choices };
    this.#expansions.set(node, expansion);
    return expansion;
  }
}

export class Writer {
  readonly path: string;
  /**
   * The subschemas that a value at this place in a record must all match. They include the parts of each `allOf` and the targets of
   * references.
   */
  readonly nodes: readonly SchemaNode[];
  /**
   * The unions (`anyOf`, `oneOf` and `if`) in `nodes`. If a compatibility check fails for the writer's schema as a whole, it is retried for
   * each alternative of one union.
   */
  readonly choices: readonly Choice[];
  readonly types: number;
  readonly #context: WriterContext;
  #key: string | undefined;
  #values: readonly ExactJson[] | null | undefined;
  #required: ReadonlySet<string> | undefined;

  private constructor(context: WriterContext, schemas: readonly SchemaNode[], path: string, base?: Writer, choices = base?.choices ?? []) {
    const nodes = new Set(base?.nodes);
    const allChoices = [...choices];
    const queue = [...schemas];
    for (const referrer of queue) {
      const node = followReferences(referrer);
      if (node === ANYTHING || nodes.has(node)) continue;
      nodes.add(node);
      const expansion = context.expand(node);
      for (const part of expansion.parts) queue.push(part);
      allChoices.push(...expansion.choices);
    }
    context.budget.spend(1 + (base?.nodes.length ?? 0) + queue.length);
    this.path = path;
    this.nodes = [...nodes];
    this.choices = allChoices;
    this.types = this.nodes.reduce((types, node) => types & findTypes(node), ALL_TYPES);
    this.#context = context;
  }

  static of(context: WriterContext, schemas: readonly SchemaNode[], pathIfNone: string): Writer {
    const first = schemas.find((schema) => schema !== ANYTHING);
    return new Writer(context, schemas, first ? followReferences(first).path : pathIfNone);
  }

  /** A cache key. Two `Writer` objects have the same key if they have the same subschemas and unions. */
  get key(): string {
    const listIds = (things: readonly object[]) => things.map((thing) => this.#context.getId(thing)).sort((a, b) => a - b);
    this.#key ??= `${listIds(this.nodes)}|${listIds(this.choices)}`;
    return this.#key;
  }

  /** Returns the subset of this `Writer`'s values that also match `schemas`. */
  narrow(...schemas: SchemaNode[]): Writer {
    return new Writer(this.#context, schemas, this.path, this);
  }

  /**
   * Narrows this set of values to one alternative of a union in the writer's schema. The result forgets the other unions, except for those
   * nested inside that alternative. Combining each union with every other one would take exponential time.
   */
  choose(alternative: readonly SchemaNode[]): Writer {
    const path = alternative[0] === ANYTHING ? this.path : followReferences(alternative[0]!).path;
    return new Writer(this.#context, alternative, path, this, []);
  }

  /** Returns the values that a keyword has in the subschemas `nodes`. Subschemas without the keyword are skipped. */
  collect<Key extends keyof SchemaNode>(keyword: Key): NonNullable<SchemaNode[Key]>[] {
    this.#context.budget.spend(this.nodes.length >> 3);
    return this.nodes.map((node) => node[keyword]).filter((value) => value !== undefined) as NonNullable<SchemaNode[Key]>[];
  }

  /**
   * Lists all values that the writer's schema allows, if it allows only an `enum`, or only null and booleans. Otherwise it is undefined.
   */
  get values(): readonly ExactJson[] | undefined {
    if (this.#values === undefined) {
      const listed = this.collect("values")[0]?.values() ?? (this.types & ~(NULL | BOOLEAN) ? undefined : [null, true, false]);
      const isPossible = (value: ExactJson) => (this.types & getType(value)) !== 0 && this.mayAccept(value);
      this.#values = listed ? [...listed].filter(isPossible) : null;
    }
    return this.#values ?? undefined;
  }

  mayAccept(value: ExactJson): boolean {
    return this.nodes.every((node) => acceptsValue(node, value, this.#context.budget) !== false);
  }

  get required(): ReadonlySet<string> {
    this.#required ??= new Set(this.collect("required").flatMap((names) => [...names]));
    return this.#required;
  }

  getLimit(keyword: CountKeyword): number {
    const isMin = keyword.startsWith("min");
    return this.collect(keyword).reduce((a, b) => (isMin ? Math.max(a, b) : Math.min(a, b)), isMin ? 0 : Infinity);
  }

  /**
   * Returns the set of values that the writer's schema allows for the property `name`. Its `types` mask is 0 if the property cannot occur.
   */
  getProperty(name: string): Writer {
    const { budget } = this.#context;
    const path = extendPath(`${this.path}/properties`, name);
    const schemas = this.nodes.flatMap((node) => findPropertySchemas(node, name, budget).certain);
    const isRefused = this.collect("propertyNames").some((names) => acceptsValue(names, name, budget) === false);
    return Writer.of(this.#context, isRefused ? [{ path, types: 0 }] : schemas, path);
  }

  getItem(index: number): Writer {
    const schemas = this.nodes.map((node) => node.prefixItems?.[index] ?? node.items).filter((schema) => schema !== undefined);
    return Writer.of(this.#context, schemas, `${this.path}/items`);
  }

  /** Whether the writer's schema allows any value at this place in a record. */
  get isUnrestricted(): boolean {
    return this.types === ALL_TYPES && this.nodes.every((node) => countKeywords(node) === (node.references ? 1 : 0));
  }
}

function findTypes(node: SchemaNode): number {
  const excluded = node.not && followReferences(node.not);
  const types = excluded && countKeywords(excluded) === 0 ? node.types & ~excluded.types : node.types;
  return node.multipleOf && isInteger(node.multipleOf) ? types & ~FRACTION : types;
}
