/** Recognizes a part of a JSON Schema that has not changed, apart from annotations, the order of keys and the names of definitions. */
import type { Budget } from "../../budget.ts";
import type { Decimal } from "../decimal.ts";
import { COUNT_KEYWORDS, followReferences, type SchemaNode } from "../schema-node.ts";

/**
 * A schema node, split for comparison into its own keywords and its subschemas (`children`). `label` is a number that stands for the
 * keywords, without the contents of subschemas. If two nodes have the same label, their children can be compared pair by pair.
 */
interface Outline {
  readonly label: number;
  readonly children: readonly SchemaNode[];
}

interface Pair {
  readonly a: SchemaNode;
  readonly b: SchemaNode;
  readonly parent?: Pair;
}

export class Sameness {
  readonly #budget: Budget;
  readonly #labels = new Map<string, number>();
  readonly #outlines = new Map<SchemaNode, Outline>();
  readonly #answers = new Map<SchemaNode, Map<SchemaNode, boolean>>();

  constructor(budget: Budget) {
    this.#budget = budget;
  }

  isSame(first: SchemaNode, second: SchemaNode): boolean {
    const start = { a: followReferences(first), b: followReferences(second) };
    if (this.#getOutline(start.a).label !== this.#getOutline(start.b).label) return false;
    // A pair of subschemas is assumed to be equal while it is being compared. So the comparison of recursive schemas ends when it reaches a
    // pair again.
    const assumed: Pair[] = [];
    const queue: Pair[] = [start];
    for (const pair of queue) {
      const known = pair.a === pair.b || this.#answers.get(pair.a)?.get(pair.b);
      if (known) continue;
      const [a, b] = [this.#getOutline(pair.a), this.#getOutline(pair.b)];
      if (known === false || a.label !== b.label) {
        for (const { a, b } of assumed) this.#answers.get(a)!.delete(b);
        for (let outer: Pair | undefined = pair; outer; outer = outer.parent) this.#record(outer, false);
        return false;
      }
      this.#budget.spend(1 + a.children.length);
      this.#record(pair, true);
      assumed.push(pair);
      for (const [index, child] of a.children.entries()) queue.push({ a: child, b: b.children[index]!, parent: pair });
    }
    return true;
  }

  #record({ a, b }: Pair, answer: boolean): void {
    this.#answers.set(a, (this.#answers.get(a) ?? new Map()).set(b, answer));
  }

  #getOutline(node: SchemaNode): Outline {
    const known = this.#outlines.get(node);
    if (known) return known;
    const [text, children] = describe(node);
    const outline = { label: this.#labels.get(text) ?? this.#labels.size, children };
    this.#labels.set(text, outline.label);
    this.#outlines.set(node, outline);
    return outline;
  }
}

function describe(node: SchemaNode): [text: string, children: SchemaNode[]] {
  const children: SchemaNode[] = [];
  const child = (schema: SchemaNode | undefined) => schema && children.push(followReferences(schema));
  const sorted = (names: Iterable<string> | undefined) => names && [...names].sort();
  const number = (value: Decimal | undefined) => value && [value.sign, value.digits, value.exponent];
  const { condition, contains, minimum, maximum } = node;
  const facts = [
    [node.types, sorted(node.values?.keys()), node.pattern?.source, node.uniqueItems, COUNT_KEYWORDS.map((keyword) => node[keyword])],
    [number(minimum?.value), minimum?.isExclusive, number(maximum?.value), maximum?.isExclusive, number(node.multipleOf)],
    [node.items, node.unevaluatedItems, node.additionalProperties, node.unevaluatedProperties, node.propertyNames, node.not].map(child),
    [contains?.min, contains?.max, contains?.evaluatesItems],
    [contains?.schema, condition?.test, condition?.ifTrue, condition?.ifFalse].map(child),
    [node.prefixItems, node.references, node.allOf, node.anyOf, node.oneOf].map((list) => list?.map(child)),
    [node.properties, node.dependentSchemas].map((map) => sorted(map?.keys())?.map((name) => [name, child(map!.get(name))])),
    sorted(node.patternProperties?.keys())?.map((source) => [source, child(node.patternProperties!.get(source)!.schema)]),
    sorted(node.dependentRequired?.keys())?.map((name) => [name, sorted(node.dependentRequired!.get(name))]),
    sorted(node.required),
  ];
  return [JSON.stringify(facts), children];
}
