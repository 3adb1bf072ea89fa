/** What `weir tenant create --adopt` would give to a tenant, and what would change its meaning. */
import { listSome } from "../../base/text/list-some.ts";

export interface AdoptedName {
  readonly kind: "topic" | "deleted topic" | "table" | "subject" | "group" | "transactional id";
  readonly name: string;
}

export interface AdoptionFinding {
  /** Stable, kebab-case. */
  readonly code: string;
  readonly message: string;
  readonly remedy: string;
}

export interface AdoptionPlan {
  readonly adopted: readonly AdoptedName[];
  /** The things that work now and would stop working. The creation is rejected unless the request accepts them. */
  readonly conflicts: readonly AdoptionFinding[];
  /** Running applications are not affected, but members or later changes are. */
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

/** "a, b, c, d, e and 7 more" */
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
