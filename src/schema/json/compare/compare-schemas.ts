/**
 * Decides whether a reader's JSON Schema accepts every value of a writer's. A change counts as incompatible unless it is proved compatible.
 * This file has the order of the checks, the splitting of the writer's unions, and the cache of results that ends recursion. The files
 * beside it have the rules.
 */

import { Budget } from "../../budget.ts";
import { MAX_INCOMPATIBILITIES } from "../../limits.ts";
import { type Direction, type Incompatibility, type Policy, SchemaError } from "../../schema.ts";
import { acceptsValue } from "../accepts-value.ts";
import { countKeywords, followReferences, isWithin, listParts, type SchemaNode } from "../schema-node.ts";
import { ALL_TYPES, ARRAY, getType, NUMBER, OBJECT, STRING } from "../values.ts";
import { checkArrays } from "./array-rules.ts";
import type { Checker } from "./checker.ts";
import { type Demand, demandCondition, demandNot, demandUnion } from "./combination-rules.ts";
import { type Finding, prefixWriterPath } from "./finding.ts";
import { checkObjects } from "./object-rules.ts";
import { Sameness } from "./sameness.ts";
import { checkScalars, findBound, reportTypes, reportValues } from "./scalar-rules.ts";
import { Writer, WriterContext } from "./writer.ts";

const MAX_STEPS = 3_000_000;
/**
 * The maximum recursion depth of one compatibility check. It is higher than MAX_DEPTH, the nesting limit of a record, because a chain of
 * definitions that refer to each other can be longer than that.
 */
const MAX_OPEN_CHECKS = 1000;
/** How many levels of properties and unions `excludes` searches for a contradiction, such as two different constants for one property. */
const EXCLUSION_DEPTH = 3;
const TOO_COMPLEX = "The schemas are too complex to be compared. Use fewer nested unions and references, or the compatibility level NONE.";

export function compareSchemas(newer: SchemaNode, older: SchemaNode, direction: Direction, policy: Policy = "STRICT"): Incompatibility[] {
  const [writer, reader] = direction === "backward" ? [older, newer] : [newer, older];
  const budget = new Budget(MAX_STEPS, TOO_COMPLEX);
  const checker = new Comparison({ context: new WriterContext(budget), sameness: new Sameness(budget), passed: [], openChecks: 0, policy });
  const found = checker.check(checker.createWriter([writer]), reader).map((finding) => finding(direction));
  return [...new Map(found.map((item) => [`${item.path} ${item.reason}`, item])).values()];
}

/** The state that the two checkers of one compatibility check share: the normal one and its stricter variant (`Checker.strict`). */
interface Shared {
  readonly context: WriterContext;
  readonly sameness: Sameness;
  readonly policy: Policy;
  /** The cached results of the subschema comparisons that found no incompatibility, in the order in which they finished. */
  readonly passed: Answer[];
  openChecks: number;
}

interface Answer {
  findings: readonly Finding[];
  /**
   * The state of one comparison of two subschemas:
   * - "open": it is in progress.
   * - "assumed": it is in progress, and a recursive schema has led back to it. The inner use has assumed that it will pass.
   * - "done": `findings` is its result.
   * - "revoked": it passed while another comparison was "assumed", and that one then failed. It must be repeated.
   */
  state: "open" | "assumed" | "done" | "revoked";
}

class Comparison implements Checker {
  readonly budget: Budget;
  readonly strict: Checker;
  readonly allowsNewProperties: boolean;
  readonly #shared: Shared;
  readonly #answers = new Map<string, Answer>();

  constructor(shared: Shared, isStrict = false) {
    this.#shared = shared;
    this.budget = shared.context.budget;
    this.allowsNewProperties = !isStrict && shared.policy === "LENIENT";
    this.strict = isStrict ? this : new Comparison(shared, true);
  }

  createWriter(schemas: readonly SchemaNode[], pathIfNone = "#"): Writer {
    return Writer.of(this.#shared.context, schemas, pathIfNone);
  }

  isSame(a: SchemaNode, b: SchemaNode): boolean {
    this.budget.spend();
    return this.#shared.sameness.isSame(a, b);
  }

  fits(writer: Writer, reader: SchemaNode): boolean {
    return this.check(writer, reader).length === 0;
  }

  check(writer: Writer, referrer: SchemaNode): readonly Finding[] {
    const shared = this.#shared;
    const reader = followReferences(referrer);
    if (reader.types === ALL_TYPES && countKeywords(reader) === 0) return [];
    if (writer.nodes.some((node) => this.isSame(node, reader)) || this.isEmpty(writer)) return [];
    if (writer.nodes.length === 0 && writer.path !== "") {
      // The writer's schema does not constrain this path, so it allows any value. All such paths are checked as the empty path, and share
      // one cached result. Otherwise, if the reader's schema is recursive, the paths would grow without end.
      return this.check(this.createWriter([], ""), reader).map((finding) => prefixWriterPath(finding, writer.path));
    }
    const key = `${shared.context.getId(reader)}:${writer.key}`;
    const known = this.#answers.get(key);
    if (known?.state === "open") known.state = "assumed";
    if (known && known.state !== "revoked") return known.findings;

    if (++shared.openChecks > MAX_OPEN_CHECKS) throw new SchemaError(TOO_COMPLEX);
    this.budget.spend(10);
    const answer: Answer = { findings: [], state: "open" };
    this.#answers.set(key, answer);
    const passedBefore = shared.passed.length;
    answer.findings = this.#checkValues(writer, reader) ?? takeDistinct(this.#checkKeywords(writer, reader));
    if (answer.findings.length === 0) shared.passed.push(answer);
    // While this check was running, a recursive reference to it was assumed to pass. But the check has failed. The checks that passed in
    // the meantime may rely on that assumption, so they must be repeated.
    else if (answer.state === "assumed") for (const other of shared.passed.splice(passedBefore)) other.state = "revoked";
    answer.state = "done";
    shared.openChecks--;
    return answer.findings;
  }

  /**
   * If the writer allows only a few values, as with an `enum`, checks each of them against the reader. Returns undefined if that gives no
   * answer, or if comparing the keywords would explain the mismatch better.
   */
  #checkValues(writer: Writer, reader: SchemaNode): Finding[] | undefined {
    const { values } = writer;
    if (!values) return undefined;
    const verdicts = values.map((value) => acceptsValue(reader, value, this.budget));
    if (verdicts.every((verdict) => verdict)) return [];
    const refused = values.filter((_, index) => verdicts[index] === false);
    if (refused.length === 0 || writer.collect("values").length === 0) return undefined;
    const hasWrongType = writer.types !== ALL_TYPES && refused.some((value) => !(getType(value) & reader.types));
    return [hasWrongType ? reportTypes(writer, reader) : reportValues(writer, reader, refused)];
  }

  *#checkKeywords(writer: Writer, reader: SchemaNode): Generator<Finding> {
    yield* this.#meet(writer, (part) => takeDistinct(this.#checkOwnKeywords(part, reader)), writer.types === ALL_TYPES);
    for (const part of listParts(reader)) yield* this.check(writer, part);
    for (const keyword of ["anyOf", "oneOf"] as const) {
      if (reader[keyword]) yield* this.#meet(writer, demandUnion(this, writer, reader, keyword), true);
    }
    if (reader.not) yield* this.#meet(writer, demandNot(this, reader, reader.not), false);
    if (reader.condition) yield* this.#meet(writer, demandCondition(this, reader, reader.condition), true);
  }

  *#checkOwnKeywords(writer: Writer, reader: SchemaNode): Generator<Finding> {
    const { values } = writer;
    if (values?.every((value) => acceptsValue(reader, value, this.budget))) return;
    yield* checkScalars(writer, reader);
    if (writer.types & reader.types & ARRAY) yield* checkArrays(this, writer, reader);
    if (writer.types & reader.types & OBJECT) yield* checkObjects(this, writer, reader);
  }

  /**
   * Checks one requirement of the reader's schema, such as an `anyOf`, and returns the mismatches. The requirement is met if the writer's
   * schema meets it as a whole. It is also met if the writer's schema has a union whose branches each meet it.
   */
  #meet(writer: Writer, demand: Demand, blamesAlternative: boolean): readonly Finding[] {
    this.budget.spend(5);
    const findings = demand(writer);
    if (findings.length === 0) return findings;
    let blamed: readonly Finding[] | undefined;
    for (const { alternatives } of writer.choices) {
      let failure: readonly Finding[] = [];
      for (const alternative of alternatives) {
        const part = writer.choose(alternative);
        if (!this.isEmpty(part)) failure = this.#meet(part, demand, blamesAlternative);
        if (failure.length > 0) break;
      }
      if (failure.length === 0) return failure;
      blamed ??= failure;
    }
    return (blamesAlternative && blamed) || findings;
  }

  isEmpty(writer: Writer): boolean {
    if (writer.types === 0 || writer.values?.length === 0) return true;
    return writer.collect("not").some((refused) => writer.nodes.some((node) => this.isSame(node, refused)));
  }

  excludes(writer: Writer, schema: SchemaNode): boolean {
    return this.#isContradictory(writer.narrow(schema), EXCLUSION_DEPTH);
  }

  #isContradictory(writer: Writer, depth: number): boolean {
    if (this.isEmpty(writer)) return true;
    const [minimum, maximum] = [findBound(writer, "minimum"), findBound(writer, "maximum")];
    let { types } = writer;
    if (minimum && maximum && isWithin(minimum, { value: maximum.value, isExclusive: !maximum.isExclusive }, 1)) types &= ~NUMBER;
    if (writer.getLimit("minLength") > writer.getLimit("maxLength")) types &= ~STRING;
    if (writer.getLimit("minItems") > writer.getLimit("maxItems")) types &= ~ARRAY;
    if (types === 0 || depth === 0) return types === 0;
    const isImpossible = (part: Writer) => this.#isContradictory(part, depth - 1);
    if (types === OBJECT && writer.required.values().some((name) => isImpossible(writer.getProperty(name)))) return true;
    return writer.choices.some(({ alternatives }) => alternatives.every((alternative) => isImpossible(writer.choose(alternative))));
  }
}

function takeDistinct(findings: Iterable<Finding>): Finding[] {
  const taken = new Set<Finding>();
  for (const finding of findings) if (taken.add(finding).size === MAX_INCOMPATIBILITIES) break;
  return [...taken];
}
