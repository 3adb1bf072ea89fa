/** Planted bugs in what a wrong wall clock may expire. */
import type { Mutant } from "../mutant.ts";

const SCRIPTED = ["test/sim/machines/clocks.test.ts"];

export const CLOCK_MUTANTS: readonly Mutant[] = [
  {
    name: "retention-by-own-clock",
    scenario: "machines-clocks",
    harm: "a broker whose clock is ahead deletes new records",
    file: "src/maintenance/retention.ts",
    find: "nowMs = clock.earliestWallMs()",
    replace: "nowMs = clock.wallMs()",
  },
  {
    name: "append-time-by-own-clock",
    scenario: "cluster-clocks",
    minutes: 2,
    harm: "a broker whose clock is behind refuses new records, or gives them an old time by which their next owner deletes them",
    file: "src/api/handlers/00-produce.ts",
    find: "arrivedMs: this.#services.clock.latestWallMs(),",
    replace: "arrivedMs: this.#services.clock.wallMs(),",
  },
  {
    name: "horizon-by-earliest-time",
    tests: SCRIPTED,
    harm: "tombstones that were compacted under a clock that is behind are removed at once",
    file: "src/maintenance/compaction/compaction.ts",
    find: "latestMs: clock.latestWallMs(),",
    replace: "latestMs: nowMs,",
  },
  {
    name: "offsets-expire-by-own-clock",
    tests: SCRIPTED,
    harm: "a coordinator whose clock is ahead deletes committed offsets",
    file: "src/group/coordinator-shard.ts",
    find: "this.#options.clock.earliestWallMs()",
    replace: "this.#options.clock.wallMs()",
  },
  {
    name: "timeout-by-wall-time-alone",
    tests: SCRIPTED,
    harm: "a transaction that began under a clock that is ahead stops read_committed for days",
    file: "src/transaction/transaction-timeouts.ts",
    find: "return seen.sinceMs + timeoutMs < nowMs;",
    replace: "return false;",
  },
];
