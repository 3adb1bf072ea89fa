/** Planted bugs of `weir restore`, `weir wal abandon` and what follows them, which the simulator's clients must notice. */
import type { Mutant } from "../mutant.ts";

const ABANDONMENT = "src/recovery/abandonment.ts";
const WHERE = { scenario: "cluster-recovery", minutes: 2 };

export const RECOVERY_MUTANTS: readonly Mutant[] = [
  {
    ...WHERE,
    name: "abandon-keeps-transaction-open",
    harm: "a transaction whose marker was lost stays open, or is ended by the marker of the next one",
    file: "src/partition/partition-log.ts",
    find: "  #isOpenAtGap(producerId: number): boolean {\n",
    replace: "  #isOpenAtGap(producerId: number): boolean {\n    if (producerId >= 0) return false;\n",
  },
  {
    ...WHERE,
    name: "abandon-trusts-old-coordinator",
    harm: "a coordinator that has lost its tail goes on with outdated epochs and transactions",
    file: "src/transaction/transaction-shard.ts",
    find: "onGap: () => this.#forgetAll(),",
    replace: "onGap: () => {},",
  },
  {
    ...WHERE,
    name: "abandon-without-gap",
    harm: "a partition continues at its committed end, so that offsets of lost records are assigned again",
    file: ABANDONMENT,
    find: "while (stream.nextOffset < committedEndOffset + skippedOffsets)",
    replace: "while (stream.nextOffset < committedEndOffset)",
  },
  {
    ...WHERE,
    name: "abandon-discards-intact-wal",
    harm: "after a reboot the commands do not find a WAL that is there, and discard it",
    file: "src/broker/search/wal-search.ts",
    find: "found?.walId === walId) return",
    replace: "found?.walId === walId && (await this.#isLocked(place))) return",
  },
  {
    name: "abandon-after-early-compaction",
    scenario: "cluster-disasters",
    minutes: 2,
    harm: "compaction trusts a commit marker that is only in the WAL, and the key has no value when that is lost",
    file: "src/maintenance/compaction/compaction.ts",
    find: "const limit = log.uploadedStableOffset;",
    replace: "const limit = log.lastStableOffset;",
    // So that it is met within minutes.
    also: [{ file: "test/sim/scenario-sizes.ts", find: "log.cleaner.backoff.ms=3000", replace: "log.cleaner.backoff.ms=100" }],
  },
];
