/** Planted bugs in backups that the simulator must notice (`test/sim/backups/README.md`). */
import type { Mutant } from "../mutant.ts";

export const BACKUP_MUTANTS: readonly Mutant[] = [
  {
    name: "backup-pruned-unsettled",
    harm: "pruning deletes the objects that only newer points need",
    scenario: "backups",
    file: "src/backup/pruning.ts",
    find: "isBelowSettled(image, key);",
    replace: "true;",
  },
  {
    name: "backup-commits-not-completed",
    harm: "a restored cluster has a part of a transaction",
    scenario: "backups-stalls",
    file: "src/backup/transactions/complete-commits.ts",
    find: "const ends = ledger.listEnds();",
    replace: "const ends = new Map<string, number>();",
  },
  {
    name: "backup-page-before-members",
    harm: "after a failed command, the next point lacks the members of a page",
    scenario: "backups",
    file: "src/backup/object-copier.ts",
    find: "    let isWhole = true;\n",
    replace: "    let isWhole = true;\n    await this.#write(page, encodePage(members, crc32c));\n",
  },
];
