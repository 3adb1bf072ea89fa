/** Planted bugs in pages that the simulator's checkers of the bucket must notice (`test/sim/pages/README.md`). */
import type { Mutant } from "../mutant.ts";

const IN_CRASHES = { scenario: "pages-crashes", minutes: 1.5 };

export const PAGE_MUTANTS: readonly Mutant[] = [
  {
    ...IN_CRASHES,
    name: "paged-members-swept",
    harm: "the orphan sweep deletes the paged records of a restarted broker (D2)",
    file: "src/controller/gc/orphan-sweep.ts",
    find: "  if (isBelowSettled(image, key)) return false;\n",
    replace: "",
  },
  {
    ...IN_CRASHES,
    name: "paged-members-leaked",
    harm: "a page is deleted unread, and its members stay in the bucket for ever (D1)",
    file: "src/controller/gc/due-objects.ts",
    find: "if (object.page === undefined) this.#keys.push(key);",
    replace: "if (true) this.#keys.push(key);",
  },
  {
    ...IN_CRASHES,
    name: "paged-beyond-the-cut",
    harm: "a fork gains later records of its source (I3)",
    file: "src/metadata/pages/page-members.ts",
    find: "members.filter(({ baseOffset }) => baseOffset < endOffset).map((member) => cutRange(member, endOffset));",
    replace: "members;",
  },
  {
    ...IN_CRASHES,
    name: "paged-with-other-records",
    harm: "deleted records hide in a page for ever (P3)",
    file: "src/maintenance/paging/whole-objects.ts",
    find: "    if (extent === undefined) return undefined;\n",
    replace: "    return extent === undefined ? undefined : true;\n",
  },
  {
    ...IN_CRASHES,
    name: "paged-log-start-stays",
    harm: "deleted records stay in the page that contains the log start (I4)",
    file: "src/maintenance/paging/page-plan.ts",
    find: "    if (range.object.page !== undefined) pages.set(range.object.key, range);\n",
    replace: "",
  },
  {
    ...IN_CRASHES,
    name: "paged-replaced-time-lost",
    harm: "a replaced object is deleted as soon as it is in a page",
    file: "src/metadata/edits/page-edits.ts",
    find: "      if (replacedAtMs !== undefined) this.#objects.release(object, 0, replacedAtMs);\n",
    replace: "",
    also: [{ find: "Math.min(...members.map(({ replacedAtMs = 0 }) => replacedAtMs))", replace: "0" }],
  },
];
