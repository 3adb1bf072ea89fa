/**
 * How JSON names the branch of an Avro union. The decoder and the encoder must agree on it.
 *
 * An object whose only key is the name of a branch is a *wrapper*, as in Avro's JSON encoding: {"string": "a"}. Any other value belongs to
 * a branch whose values are shown as the same kind of JSON value, such as a string or a number. The decoder leaves the wrapper out if the
 * union has only one branch of that kind.
 */
import { type ExactJson, ExactNumber } from "../exact-json.ts";
import { tryGetBytesNotation, tryGetTimeNotation } from "./logical-types.ts";
import { type Branch, getBranchName, type UnionType } from "./model.ts";

export type JsonKind = "null" | "boolean" | "number" | "string" | "array" | "object";

export interface UnionLayout {
  /** The indexes of the branches, by name. */
  readonly byName: ReadonlyMap<string, number>;
  readonly byKind: ReadonlyMap<JsonKind, readonly number[]>;
}

const layouts = new WeakMap<UnionType, UnionLayout>();

export function getLayout(union: UnionType): UnionLayout {
  return layouts.getOrInsertComputed(union, ({ branches }) => ({
    byName: new Map(branches.map((branch, index) => [getBranchName(branch), index])),
    byKind: Map.groupBy(branches.keys(), (index) => getShownKind(branches[index]!)),
  }));
}

/**
 * Returns the kind of JSON value that a branch is normally shown as. Some values differ: a double is a number, but NaN is shown as a
 * string.
 */
export function getShownKind(branch: Branch): JsonKind {
  switch (branch.kind) {
    case "null":
    case "boolean":
    case "array":
      return branch.kind;
    case "int":
    case "long":
    case "float":
    case "double":
      return tryGetTimeNotation(branch) === undefined ? "number" : "string";
    case "map":
    case "record":
      return "object";
    default:
      return tryGetBytesNotation(branch)?.shownAs ?? "string";
  }
}

export function getJsonKind(value: ExactJson): JsonKind {
  if (value === null) return "null";
  if (typeof value !== "object") return typeof value === "string" ? "string" : "boolean";
  if (value instanceof ExactNumber) return "number";
  return Array.isArray(value) ? "array" : "object";
}
