/** The scenarios with Iceberg tables. The files of a replaced snapshot stay for two seconds, and each table is swept every few seconds. */
import type { SeededRandom } from "../../unit/support/seeded-random.ts";
import type { IcebergTopic } from "../checkers/iceberg-model.ts";
import { ALL_KINDS, onHosts, pickHostSizes } from "../machines/scenarios.ts";
import { NO_OTHERS } from "../queues/scenarios.ts";
import { pickTransactionSizes } from "../scenario-sizes.ts";
import { CLUSTER_SCENARIO, type Scenario } from "../scenarios.ts";
import type { IcebergPlan } from "../workloads/iceberg/sim-iceberg.ts";
import { CALM } from "../world/faults.ts";
import type { Sizes } from "../world/sim-world.ts";

const APPEND: IcebergTopic = { name: "facts", mode: "append", isCompacted: false };
const UPSERT: IcebergTopic = { name: "keys", mode: "upsert", isCompacted: false };
const COMPACTED: IcebergTopic = { name: "compacted", mode: "upsert", isCompacted: true };

const BOTH: IcebergPlan = {
  topics: [APPEND, UPSERT],
  partitions: 3,
  intervalMs: 2_000,
  strikes: { LATE_COMMIT: 15_000, LATE_JOB: 20_000, UNKNOWN_COMMIT: 150_000 },
  soakShare: 1,
};

function withTables(pickBase: (random: SeededRandom) => Sizes): Scenario["pickSizes"] {
  return (random) => {
    const sizes = pickBase(random);
    const own = [`table.workers=${random.pick([1, 2])}`, "log.cleaner.backoff.ms=3000", "merge.interval.ms=30000"];
    const times = { uploadIntervalMs: random.pick([1_000, 2_000]), tableSweepMs: 6_000, tableKeptMs: 2_000 };
    return { ...sizes, ...times, snapshotEverySlots: random.pick([100, 400]), settings: [...(sizes.settings ?? []), ...own] };
  };
}

const CLIENTS = { ...NO_OTHERS, partitions: 1, pauseMs: 400, soakShare: 0 } satisfies Partial<Scenario>;

function onNodes(name: string, lake: IcebergPlan, changes: Partial<Scenario> = {}): Scenario {
  const nodes = { ...CLUSTER_SCENARIO.nodes, commandEveryMs: 10_000, soakShare: 0 };
  const pickSizes = withTables(pickTransactionSizes);
  return { ...CLUSTER_SCENARIO, ...CLIENTS, name: `lake-${name}`, lake, nodes, everyMs: 15_000, pickSizes, ...changes };
}

function onIcebergHosts(name: string, lake: IcebergPlan, changes: Partial<Scenario> = {}): Scenario {
  const own = { ...CLIENTS, name: `lake-${name}`, lake, pickSizes: withTables(pickHostSizes) };
  return onHosts(name, { ...ALL_KINDS, commandEveryMs: 15_000, soakShare: 0 }, { ...own, ...changes });
}

export const ICEBERG_SCENARIOS: readonly Scenario[] = [
  onNodes("cluster", { ...BOTH, soakShare: 2 }),
  // Clocks differ by up to two minutes.
  onNodes("clocks", BOTH, { largestSkewMs: 120_000 }),
  onNodes("compaction", { ...BOTH, topics: [COMPACTED] }),
  onIcebergHosts("hosts", { ...BOTH, soakShare: 2 }),
  // Only the aimed strikes, and all the time.
  onNodes(
    "races",
    { ...BOTH, partitions: 6, intervalMs: 1_000, strikes: { LATE_COMMIT: 3_000, LATE_JOB: 4_000, UNKNOWN_COMMIT: 45_000 } },
    { everyMs: 1e9, pauseMs: 200, rates: { ...CALM } },
  ),
];
