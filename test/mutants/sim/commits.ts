/** Planted bugs of commits that share durable writes, which the simulator's clients must notice. */
import type { Mutant } from "../mutant.ts";

export const COMMIT_MUTANTS: readonly Mutant[] = [
  {
    name: "commit-passes-earlier-commit",
    scenario: "commits",
    harm: "a commit begins before the one ahead of it is applied, and the older offset stays",
    file: "src/server/request-queue.ts",
    find: "    if (isSerial) this.#unapplied = entry;",
    replace: "    if (isSerial && !mayOverlap) this.#unapplied = entry;",
  },
  {
    name: "commit-answered-with-earlier-write",
    scenario: "commits-full-wal",
    harm: "a commit is acknowledged when the commit before it is durable, although it has missed that write",
    file: "src/coordinator/shard-log.ts",
    find: "    if (this.isClosed) return;\n    const givenMs =",
    replace: "    if (this.isClosed) return;\n    if (this.pendingCount > 0) this.whenDurable(done);\n    const givenMs =",
  },
];
