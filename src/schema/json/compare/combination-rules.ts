/** The compatibility rules of JSON Schema for `anyOf`, `oneOf`, `not` and `if` in the reader's schema. */
import { type Condition, followReferences, type SchemaNode } from "../schema-node.ts";
import { ALL_TYPES, nameTypes, TYPES_BY_NAME } from "../values.ts";
import type { Checker } from "./checker.ts";
import { type Finding, report, reportKeyword } from "./finding.ts";
import type { Writer } from "./writer.ts";

/**
 * Checks one requirement of the reader's schema, such as an `anyOf`, and returns the mismatches. It can be called with the writer's whole
 * schema, or with each branch of one of the writer's unions.
 */
export type Demand = (writer: Writer) => readonly Finding[];

const TYPE_FILTERS: readonly SchemaNode[] = [...TYPES_BY_NAME]
  .filter(([name]) => name !== "integer")
  .map(([, types]) => ({ path: "#", types }));

export function demandUnion(checker: Checker, whole: Writer, reader: SchemaNode, keyword: "anyOf" | "oneOf"): Demand {
  const branches = reader[keyword]!;
  const mustBeExclusive = keyword === "oneOf" && needsExclusiveBranches(checker, whole, branches);
  // A new schema version usually keeps the order of its branches. So the search for a matching branch starts at the previous match.
  let lastMatch = 0;
  const demand: Demand = (writer) => {
    for (let step = 0; step < branches.length; step++) {
      const index = (lastMatch + step) % branches.length;
      if (!checker.fits(writer, branches[index]!)) continue;
      lastMatch = index;
      const overlapping = mustBeExclusive && branches.find((other, at) => at !== index && !checker.excludes(writer, other));
      return overlapping ? [reportOverlap(writer, reader, branches[index]!, overlapping)] : [];
    }
    const filters = TYPE_FILTERS.filter(({ types }) => types & writer.types);
    if (filters.length > 1 && writer.choices.length === 0) {
      const parts = filters.map((filter) => writer.narrow(filter)).filter((part) => !checker.isEmpty(part));
      const findings = parts.flatMap(demand);
      return findings.length > 0 && writer.types === ALL_TYPES ? [reportKeyword(writer, reader, keyword)] : findings;
    }
    const meant = findMeantBranch(checker, writer, branches);
    return meant ? checker.check(writer, meant) : [reportNoBranch(writer, reader, keyword)];
  };
  return demand;
}

/**
 * Returns whether the check must prove that each of the writer's values matches only one branch of the reader's `oneOf`. Normally it need
 * not, because Confluent's registry accepts the first branch that fits even if others overlap with it. The proof is needed for a change
 * from `anyOf` to `oneOf`, and in the strict checker.
 */
function needsExclusiveBranches(checker: Checker, writer: Writer, branches: readonly SchemaNode[]): boolean {
  const hasSameBranches = (own: readonly SchemaNode[]) =>
    own.length === branches.length && own.every((branch, index) => checker.isSame(branch, branches[index]!));
  const unions = writer.collect("oneOf");
  if (unions.some(hasSameBranches)) return false;
  if (checker === checker.strict) return true;
  return unions.length === 0 && writer.choices.some(({ keyword, alternatives }) => keyword === "anyOf" && alternatives.length > 1);
}

/**
 * Returns the branch of the reader's `anyOf` or `oneOf` that corresponds to the writer's schema, or undefined if no single branch clearly
 * does. Reporting the mismatches with that branch is more helpful than the message "no branch fits".
 */
function findMeantBranch(checker: Checker, writer: Writer, branches: readonly SchemaNode[]): SchemaNode | undefined {
  const sameTarget = branches.find((branch) => branch.references && followReferences(branch).path === writer.path);
  if (sameTarget || writer.choices.some(({ keyword }) => keyword !== "if")) return sameTarget;
  const [first, second] = branches.values().filter((branch) => !checker.excludes(writer, branch));
  const isTakenByOther = (branch: SchemaNode) =>
    writer.nodes.some((node) => (node.oneOf ?? node.anyOf)?.some((own) => checker.isSame(own, branch)));
  return first && !second && !isTakenByOther(first) ? first : undefined;
}

function reportNoBranch(writer: Writer, reader: SchemaNode, keyword: string): Finding {
  const what = writer.types === ALL_TYPES ? "all values" : `all ${nameTypes(writer.types).join(" or ")} values`;
  return report(writer, { path: `${reader.path}/${keyword}` }, (w, r) => ({
    rule: "UNION_BRANCH_MISSING",
    reason: `No branch of "${keyword}" in ${r} accepts ${what} that ${w} allows at ${writer.path}.`,
    loosen: `Add a branch with the ${what.slice("all ".length)} that the old schema allows at ${writer.path}.`,
    tighten: `Remove this alternative, or make it match a branch that the old schema has at ${reader.path}/${keyword}.`,
  }));
}

function reportOverlap(writer: Writer, reader: SchemaNode, first: SchemaNode, second: SchemaNode): Finding {
  return report(writer, reader, (w, r) => ({
    rule: "ONE_OF_BRANCHES_OVERLAP",
    reason: `A value of ${w} may match both ${first.path} and ${second.path} in ${r}, and "oneOf" rejects such a value.`,
    loosen: 'Replace "oneOf" with "anyOf".',
    tighten: 'Use the same "oneOf" as the old schema.',
  }));
}

export function demandNot(checker: Checker, reader: SchemaNode, refused: SchemaNode): Demand {
  return (writer) => {
    const isRefusedToo = writer.collect("not").some((own) => checker.strict.fits(checker.createWriter([refused]), own));
    return isRefusedToo || checker.excludes(writer, refused) ? [] : [reportKeyword(writer, reader, "not")];
  };
}

export function demandCondition(checker: Checker, reader: SchemaNode, { test, negated, ifTrue, ifFalse }: Condition): Demand {
  return (writer) => {
    const findings = [
      ...(checker.excludes(writer, test) ? [] : checker.check(writer.narrow(test), ifTrue)),
      ...(checker.strict.fits(writer, test) ? [] : checker.check(writer.narrow(negated), ifFalse)),
    ];
    if (findings.length === 0 || writer.collect("condition").some((own) => checker.isSame(own.test, test))) return findings;
    return [
      report(writer, reader, (w, r) => ({
        rule: "CONDITION_MISMATCH",
        reason: `${w} may allow values that "if", "then" and "else" reject in ${r}.`,
        loosen: 'Remove "if", "then" and "else".',
        tighten: 'Use the same "if", "then" and "else" as the old schema.',
      })),
    ];
  };
}
