/** The scenarios with clients that commit offsets without waiting (`workloads/commits/`). */
import { ALL_KINDS, onHosts } from "../machines/scenarios.ts";
import { pickRewriteBytes, pickSizes, pickTightSizes } from "../scenario-sizes.ts";
import { CLUSTER_SCENARIO, MIXED_SCENARIO, type Scenario } from "../scenarios.ts";

const COMMITTERS = { committers: 2, members: 0, churnsTopics: false, pauseMs: 40 };

export const COMMIT_SCENARIOS: readonly Scenario[] = [
  {
    ...MIXED_SCENARIO,
    ...COMMITTERS,
    name: "commits",
    soakShare: 2,
    pickSizes: (random) => ({ ...pickSizes(random), rewriteAboveBytes: pickRewriteBytes(random) }),
  },
  {
    // Large batches fill a small WAL while the bucket is unavailable, and the broker often dies at a write.
    ...MIXED_SCENARIO,
    ...COMMITTERS,
    name: "commits-full-wal",
    largePercent: 40,
    actions: { ...MIXED_SCENARIO.actions, storeOutage: 15, crashAtWrite: 15 },
    everyMs: 5_000,
    soakShare: 0,
    pickSizes: pickTightSizes,
  },
  {
    // An operator moves partitions and drains brokers, so coordinators move and load.
    ...CLUSTER_SCENARIO,
    ...COMMITTERS,
    name: "commits-cluster",
    nodes: { ...CLUSTER_SCENARIO.nodes, commandEveryMs: 2_500 },
    soakShare: 1,
  },
  // Each kind of WAL, with lost hosts and zombies.
  onHosts("commits", { ...ALL_KINDS, soakShare: 1 }, { committers: 2, name: "commits-hosts" }),
];
