/** The scenarios in which outages of the bucket leave several rings of small batches in the WALs (`sim-backlogs.ts`). */
import type { SeededRandom } from "../../unit/support/seeded-random.ts";
import { onHosts, pickHostSizes } from "../machines/scenarios.ts";
import { pickChangelogSizes, pickTransactionSizes } from "../scenario-sizes.ts";
import { CLUSTER_SCENARIO, MIXED_SCENARIO, type Scenario } from "../scenarios.ts";
import type { Sizes } from "../world/sim-world.ts";

const KIBIBYTE = 1024;

export interface BacklogsPlan {
  /** Of a round of `soak.ts backlogs`, so many seeds run this. */
  readonly soakShare: number;
}

/** An outage of 20 s fills the ring several times. In a third of the seeds, the number of batches fills the WAL. */
function withBacklogs(pickSizes: Scenario["pickSizes"]): Scenario["pickSizes"] {
  return (random: SeededRandom): Sizes => ({
    ...pickSizes(random),
    ringBytes: random.pick([256, 512]) * KIBIBYTE,
    diskBytes: random.pick([3, 8]) * KIBIBYTE * KIBIBYTE,
    uploadSizeBytes: 64 * KIBIBYTE,
    uploadIntervalMs: random.pick([1_500, 8_000]),
    backlog: { fewBatches: random.pick([4, 32]), maxWalEntries: random.pick([300, 100_000, 100_000]), sideCacheBytes: 128 * KIBIBYTE },
  });
}

const SMALL_BATCHES = {
  backlogs: { soakShare: 1 },
  evenBatchBytes: 1_500,
  largePercent: 0,
  churnsTopics: false,
  transactionWorkers: 1,
  rates: { walBitFlip: 0.001, walError: 0.001, walStall: 0.001 },
  everyMs: 25_000,
  soakShare: 0,
} satisfies Partial<Scenario>;

const alone: Scenario = {
  ...MIXED_SCENARIO,
  ...SMALL_BATCHES,
  name: "backlogs",
  partitions: 10,
  pauseMs: 40,
  actions: { ...MIXED_SCENARIO.actions, storeOutage: 0, clockJump: 0 },
  pickSizes: withBacklogs(pickTransactionSizes),
};

const nodes = CLUSTER_SCENARIO.nodes;
const strikes = { lose: 6, crash: 2, "crash-all": 1, kill: 1, drain: 2, "evacuator-stalls": 1, "device-fails": 1 };

export const BACKLOG_SCENARIOS: readonly Scenario[] = [
  alone,
  {
    // Log compaction and forks meet the backlog.
    ...alone,
    name: "backlogs-forks",
    partitions: 4,
    transactionWorkers: 0,
    changelogClients: 2,
    changesChangelogs: true,
    largestSkewMs: 0,
    pickSizes: withBacklogs((random) => {
      const sizes = pickChangelogSizes(random);
      return { ...sizes, settings: [...(sizes.settings ?? []), "log.retention.check.interval.ms=1000"] };
    }),
  },
  {
    // Another broker of the machine takes over, and an operator moves partitions.
    ...CLUSTER_SCENARIO,
    ...SMALL_BATCHES,
    name: "backlogs-cluster",
    partitions: 4,
    members: 0,
    pauseMs: 120,
    nodes: { ...nodes, count: 2, actions: { ...nodes.actions, killForLong: 20, storeOutage: 0 }, soakShare: 0 },
    pickSizes: withBacklogs(pickTransactionSizes),
  },
  // Replicas are on peers and in a second bucket, which stays available.
  onHosts(
    "backlogs",
    { kinds: ["peer", "mirror-second", "mirror-second", "s3-second"], strikes, commandEveryMs: 15_000, soakShare: 0 },
    { ...SMALL_BATCHES, name: "backlogs-hosts", partitions: 4, clients: 8, pauseMs: 150, pickSizes: withBacklogs(pickHostSizes) },
  ),
];
