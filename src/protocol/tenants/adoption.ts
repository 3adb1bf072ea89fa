/**
 * The plan of `weir tenant create --adopt`: the existing names that the new tenant would take over, and what would behave differently
 * afterwards.
 */
import { listSome } from "../../base/text/list-some.ts";

export interface AdoptedName {
  readonly kind: "topic" | "deleted topic" | "table" | "subject" | "group" | "transactional id";
  readonly name: string;
}

export interface AdoptionFinding {
  /** The finding's code in kebab-case. It stays the same between releases. */
  readonly code: string;
  readonly message: string;
  readonly remedy: string;
}

export interface AdoptionPlan {
  readonly adopted: readonly AdoptedName[];
  /** The things that work now and would stop working. The tenant is not created unless the request accepts these conflicts. */
  readonly conflicts: readonly AdoptionFinding[];
  /** Effects that do not harm running applications, but concern the tenant's members, later changes or the cluster's cost. */
  readonly warnings: readonly AdoptionFinding[];
}

export const CONFLICTS_CODE = "tenant-adoption-conflicts";
const MAX_SHOWN = 5;

export function joinPlans(parts: readonly Partial<AdoptionPlan>[]): AdoptionPlan {
  return {
    adopted: parts.flatMap(({ adopted }) => adopted ?? []),
    conflicts: parts.flatMap(({ conflicts }) => conflicts ?? []),
    warnings: parts.flatMap(({ warnings }) => warnings ?? []),
  };
}

/** Sorts the names, and lists the first five, as in "a, b, c, d, e and 7 more". */
export function listSorted(names: Iterable<string>): string {
  return listSome([...new Set(names)].sort(), MAX_SHOWN);
}

export function describeConflicts(conflicts: readonly AdoptionFinding[]): { readonly message: string; readonly remedy: string } {
  const shown = conflicts.slice(0, MAX_SHOWN).map(({ message }) => message);
  return {
    message: `The adoption has ${conflicts.length === 1 ? "a conflict" : `${conflicts.length} conflicts`}. ${shown.join(" ")}`,
    remedy: "Add --dry-run to see each conflict with its remedy. Resolve them, or add --accept-conflicts.",
  };
}
