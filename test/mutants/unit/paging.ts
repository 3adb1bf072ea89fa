/** Planted bugs in the rules of pages that owners keep (`src/maintenance/paging/README.md`). */
import type { Mutant } from "../mutant.ts";

const BROKER = ["test/unit/maintenance/paging/paging.test.ts"];
const PLAN = ["test/unit/maintenance/paging/page-plan.test.ts"];
const PAGE_PLAN = "src/maintenance/paging/page-plan.ts";

export const PAGING_RULES: readonly Mutant[] = [
  {
    name: "page-p3-records-behind-the-range",
    harm: "records of a fork's deleted source hide in a page for ever",
    file: "src/maintenance/paging/whole-objects.ts",
    find: " && extent.endOffset <= endOffset;",
    replace: ";",
    tests: BROKER,
  },
  {
    name: "page-p3-other-streams",
    harm: "records of a deleted topic hide in another topic's page for ever",
    file: "src/maintenance/paging/whole-objects.ts",
    find: "    if (extent !== null) return null;\n",
    replace: "    if (extent !== null) continue;\n",
    tests: ["test/unit/maintenance/paging/whole-objects.test.ts"],
  },
  {
    name: "page-p3-cut-page",
    harm: "a page that a fork has cut becomes a member, with the records behind the cut",
    file: PAGE_PLAN,
    find: " || mayBeCut(topic, partition, range)) return true;",
    replace: ") return true;",
    tests: PLAN,
  },
  {
    name: "page-i4-log-start",
    harm: "deleted records stay in the page that contains the log start",
    file: PAGE_PLAN,
    find: "    if (range.object.page !== undefined) pages.set(range.object.key, range);\n",
    replace: "",
    tests: BROKER,
  },
  {
    name: "page-i4-cut-by-fork",
    harm: "a fork keeps the later records of its deleted source",
    file: PAGE_PLAN,
    find: "    if (range !== undefined && mayBeCut(topic, partition, range)) pages.set(range.object.key, range);\n",
    replace: "",
    tests: BROKER,
  },
  {
    name: "page-compaction-empty-batch",
    harm: "each run of log compaction pages in and rewrites a clean range that ends with an empty batch",
    file: "src/storage/compaction/rewrite-job.ts",
    find: " && Buffer.compare(rules.empty(old).bytes, old) !== 0;",
    replace: ";",
    tests: ["test/unit/maintenance/paging/paged-compaction.test.ts"],
  },
];
