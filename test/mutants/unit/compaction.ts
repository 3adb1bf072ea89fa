/** Planted bugs of log compaction whose harm needs a fork or a move at one moment of a run. The simulator's clients do not meet that moment. */
import type { Mutant } from "../mutant.ts";

export const COMPACTION_RULES: readonly Mutant[] = [
  {
    name: "compaction-passes-checkpoint",
    harm: "batches above the newest checkpoint go, and with them the sequences of their producers",
    file: "src/maintenance/compaction/compaction.ts",
    find: "stateEnd: ranges.getStateEnd(stream),",
    replace: "stateEnd: Number.MAX_SAFE_INTEGER,",
    tests: ["test/unit/maintenance/compaction/compaction-run.test.ts"],
  },
  {
    name: "fork-of-half-compacted-past",
    harm: "a topic is forked while a run of log compaction has replaced some of its objects",
    file: "src/storage/compaction/rewriter.ts",
    find: "{ ...compaction, endOffset: range.endOffset };",
    replace: "{ ...compaction, endOffset: range.endOffset, forkLimit: 0 };",
    tests: ["test/unit/storage/compaction/rewriter.test.ts"],
  },
  {
    name: "fork-within-compacting-transaction",
    harm: "a topic is forked within a transaction that is committed later: the fork aborts it, and has lost what it has superseded",
    file: "src/maintenance/compaction/compaction-job.ts",
    find: "this.#open.size > 0 || hasKeysBehind ? plan.decidedEnd : endOffset;",
    replace: "endOffset;",
    tests: ["test/unit/maintenance/compaction/partition-compaction.test.ts"],
  },
];
