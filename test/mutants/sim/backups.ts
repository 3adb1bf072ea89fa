/** Planted bugs in backups that the simulator must notice (`test/sim/backups/README.md`). */
import type { Mutant } from "../mutant.ts";

export const BACKUP_MUTANTS: readonly Mutant[] = [
  {
    name: "backup-pruned-unsettled",
    harm: "pruning deletes the objects that only newer points need",
    scenario: "backups",
    file: "src/backup/point-objects.ts",
    find: "isBelowSettled(image, key);",
    replace: "true;",
  },
  {
    name: "backup-commits-not-completed",
    harm: "a restored cluster has a part of a transaction",
    scenario: "backups-stalls",
    file: "src/backup/extend-partitions.ts",
    find: "const markerEnds = tracker?.listEnds();",
    replace: "const markerEnds = new Map<string, number>();",
  },
  {
    name: "backup-output-not-awaited",
    harm: "a restored application skips input, because its offsets are ahead of its output",
    scenario: "backups-stalls",
    file: "src/backup/progress/upload-wait.ts",
    find: "      .filter(({ walId }) => !exemptWalIds.has(walId));",
    replace: "      .filter(() => false);",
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
