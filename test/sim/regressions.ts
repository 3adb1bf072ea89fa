/**
 * Seeds that once failed, each with the bug it found. A seed is replayed in CI; as the code changes its path changes with it, so the bug itself has a
 * unit test where it was fixed.
 */
export interface Regression {
  readonly seed: number;
  readonly scenario: string;
  readonly minutes: number;
  /** What it found, and the fix. */
  readonly found: string;
}

export const REGRESSIONS: readonly Regression[] = [
  {
    seed: 4,
    scenario: "zombies",
    minutes: 1,
    found:
      "a bug of the simulator: a write that was sent after the volume was lost landed at its sender's death, and looked like a damaged WAL",
  },
  {
    seed: 1_571_004,
    scenario: "mixed",
    minutes: 2,
    found:
      "a bug of the simulator: a paused broker was told that a write had landed which the next power cut took, so that records it then acknowledged were gone (20 minutes)",
  },
  {
    seed: 30_001,
    scenario: "restarts",
    minutes: 1,
    found: "a new producer's second batch overtook its first, which was refused while the partition could not be opened",
  },
  {
    seed: 112,
    scenario: "crowded",
    minutes: 0.5,
    found: "a bug of the simulator: the reader at the end of a run took a replaced broker's word for where a log ends",
  },
  {
    seed: 1_299_994,
    scenario: "transactions",
    minutes: 1,
    found:
      "a bug of the simulator: a broker that was replaced while it started opened the volume after its successor, which then could neither read nor find that out (20 minutes)",
  },
  {
    seed: 57,
    scenario: "cluster",
    minutes: 0.02,
    found: "a broker that had not heard of a new topic yet refused a producer's first batch, and took the one behind it a moment later",
  },
  {
    seed: 3,
    scenario: "cluster-cuts",
    minutes: 1,
    found: "a broker that could not read who is active, while the object store was away, never had a change committed again",
  },
  {
    seed: 16,
    scenario: "forks",
    minutes: 0.7,
    found: "a fork that was made while a run of log compaction had replaced half of its objects lacked keys",
  },
  {
    seed: 23,
    scenario: "forks",
    minutes: 0.7,
    found: "a fork that ended within a transaction had neither its records nor those that it had superseded",
  },
  {
    seed: 200,
    scenario: "forks",
    minutes: 1,
    found: "a fork of a fork took the first source's transactions for those of the second, and aborted records were readable",
  },
  {
    seed: 202,
    scenario: "cluster-compaction",
    minutes: 0.8,
    found: "the WAL gave back a tombstone that log compaction had removed",
  },
];
