/**
 * Planted bugs that the checker of Iceberg tables must notice (`test/sim/iceberg/README.md`). A commit checks parts of A2 and A3 again, so
 * those checks go too.
 */
import type { Mutant } from "../mutant.ts";
import { WITHOUT_A1, WITHOUT_A2, WITHOUT_A3 } from "../unit/drafts.ts";

const IN_RACES = { scenario: "lake-races", minutes: 1.5 };

export const ICEBERG_MUTANTS: readonly Mutant[] = [
  { ...IN_RACES, ...WITHOUT_A1, name: "lake-offsets-unchecked", harm: "two committers add the same records to a table (A1)" },
  {
    ...IN_RACES,
    ...WITHOUT_A2,
    name: "lake-files-unchecked",
    harm: "a merge doubles rows of a table, or revives replaced ones (A2)",
    also: [
      { file: "src/table/iceberg/snapshot-writer.ts", find: "for (const path of missing) throw", replace: "for (const path of []) throw" },
    ],
  },
  {
    ...IN_RACES,
    ...WITHOUT_A3,
    name: "lake-floor-unchecked",
    harm: "a table names a file that the sweep has deleted (A3)",
    also: [{ file: "src/table/iceberg/check-change.ts", find: "if (named < progress.floor)", replace: "if (false)" }],
  },
];
