/** What a run is made of: how many clients, how brokers are sized, what breaks and how often. */
import type { SeededRandom } from "../unit/support/seeded-random.ts";
import type { BacklogsPlan } from "./backlogs/scenarios.ts";
import type { BackupsPlan } from "./backups/scenarios.ts";
import type { ExpressPlan } from "./express/scenarios.ts";
import type { DisasterPlan } from "./faults/disasters.ts";
import type { HostsPlan } from "./faults/hosts/host-nemesis.ts";
import type { NodeActions } from "./faults/node-nemesis.ts";
import { makeClusterClocks } from "./faults/wrong-clocks.ts";
import {
  pickChangelogSizes,
  pickForkSizes,
  pickGroupSizes,
  pickRecoverySizes,
  pickRestlessSizes,
  pickRewriteBytes,
  pickSizes,
  pickSlowSizes,
  pickTightSizes,
  pickTransactionSizes,
} from "./scenario-sizes.ts";
import type { PagesPlan } from "./workloads/archives/sim-archives.ts";
import type { IcebergPlan } from "./workloads/iceberg/sim-iceberg.ts";
import type { SharesPlan } from "./workloads/shares/sim-shares.ts";
import type { RelaysPlan } from "./workloads/zones/sim-zones.ts";
import { CALM, type FaultRates } from "./world/faults.ts";
import type { Sizes } from "./world/sim-world.ts";

/** What the nemesis does, besides the background rates. Weights. */
export interface Actions {
  readonly crashAtEffect: number;
  readonly kill: number;
  readonly drain: number;
  readonly pause: number;
  readonly takeOver: number;
  readonly storeOutage: number;
  readonly deviceErrors: number;
  readonly partition: number;
  readonly resets: number;
  readonly clockJump: number;
  /** Answers cannot get out; then the process dies or drains: what clients were not told is sent again. */
  readonly partitionThenEnd: number;
  /** The process dies at a write to its WAL: the write is torn, lost or done. */
  readonly crashAtWrite: number;
  /** The process dies, and so do its next ones while they start or soon after. */
  readonly crashInStart: number;
  /** Bits flip on the volume where the bucket has everything. */
  readonly rotBelowCommitted: number;
}

export interface Scenario {
  readonly name: string;
  readonly producers: number;
  readonly consumers: number;
  /** Of one classic group. */
  readonly members: number;
  /** Clients that create and delete topics; see sim-admin.ts. */
  readonly admins: number;
  /** Idempotent producers that come, write to the same logs as the others, and go. */
  readonly visitors: number;
  /** Transactional ids, each with producers that consume and produce in transactions (`sim-transactions.ts`). */
  readonly transactionWorkers: number;
  /** Clients that commit offsets without waiting for the responses. `commits/scenarios.ts` has these scenarios. Default: none. */
  readonly committers?: number;
  /** Writers of a compacted topic, and as many readers (`sim-changelogs.ts`). Default: none. */
  readonly changelogClients?: number;
  /** Somebody forks the compacted topic, changes its settings and deletes records and topics (`changelog-operator.ts`). Default: nobody. */
  readonly changesChangelogs?: boolean;
  /** The largest value of the compacted topic. Default: 900. */
  readonly changelogValueBytes?: number;
  /** By how much brokers' clocks differ at most: what depends on a time that one broker has noted and another one looks at. Default: two minutes. */
  readonly largestSkewMs?: number;
  /** Of one group of the consumer protocol (`sim-consumer-group.ts`). */
  readonly subscribers: number;
  /** Of one group whose members come by either protocol. */
  readonly mixedSubscribers: number;
  /** How much more often than usual something happens to a member of these groups. */
  readonly haste: number;
  /** How much less often than usual topics come and go, and groups are described. Default: 1. */
  readonly leisure?: number;
  /** Of each topic. */
  readonly partitions: number;
  /** From one operation of a client to its next, on average; what a stall holds up is made up for (`pace.ts`). */
  readonly pauseMs: number;
  /** How many of 100 batches are tens of kilobytes large. */
  readonly largePercent: number;
  /** Each batch has about this size; 0: sizes vary. */
  readonly evenBatchBytes: number;
  readonly churnsTopics: boolean;
  /** The n-th producer and the n-th consumer (or member) are one client, which writes and reads at one pace; otherwise each has a pace of its own. */
  readonly pairsClients: boolean;
  /** How many clients the producers, consumers and members of all partitions are together, where they are paired. Default: one for each partition. */
  readonly clients?: number;
  readonly rates: Partial<FaultRates>;
  /** As in `Faults`. */
  readonly storeLatencyMs?: number;
  readonly actions: Actions;
  /** Several brokers with a volume each, and what happens to them instead of `actions`. Each client then writes or reads one partition. */
  readonly nodes?: {
    readonly count: number;
    readonly actions: NodeActions;
    /** Between two commands of an operator (`sim-operator.ts`), on average. */
    readonly commandEveryMs: number;
    /** So many are left alone, but for their connections with other brokers. Clients must not lose theirs with them. Default: none. */
    readonly untouched?: number;
    /** Whoever starts a dead broker does not start it again when it says that its volume is in use: it has to wait for that by itself. */
    readonly startsOnce?: boolean;
    /** Brokers keep a process ready for takeovers (`recovery/standby.ts`). */
    readonly hasStandby?: boolean;
    /** The brokers write no pages until this time. Then they are killed, and migrate the cluster (`SimNodes.migrate`). */
    readonly migratesAtMs?: number;
    /** Somebody who can read the bucket speaks as a broker (`sim-outsider.ts`). */
    readonly hasOutsider?: boolean;
    /** Volumes and machines are lost, and the recovery commands run (`disasters.ts`). The clients are those of `sim-recovery.ts`. */
    readonly disasters?: DisasterPlan;
    /** Of a round of `soak.ts --several`, so many seeds run this. */
    readonly soakShare: number;
  };
  /** Brokers on hosts of their own, and what happens to them instead of `actions`. `machines/scenarios.ts` has these scenarios. */
  readonly hosts?: HostsPlan;
  /** The hosts relay for each other, and clients name zones. `zones/scenarios.ts` has these scenarios. */
  readonly relays?: RelaysPlan;
  /** Each zone of the hosts has a fast bucket. */
  readonly express?: ExpressPlan;
  /** Share groups. `queues/scenarios.ts` has these scenarios. */
  readonly shares?: SharesPlan;
  /** Tiny pages, and topics with a long past. `pages/scenarios.ts` has these scenarios. */
  readonly pages?: PagesPlan;
  /** Topics with Iceberg tables. `iceberg/scenarios.ts` has these scenarios. */
  readonly lake?: IcebergPlan;
  readonly backups?: BackupsPlan;
  /** Long outages of the bucket on limited volumes. `backlogs/scenarios.ts` has these scenarios. */
  readonly backlogs?: BacklogsPlan;
  /** Of a round of soak.ts, so many seeds run this. 0: too much breaks for clients to keep their pace; for planted bugs and the tests. */
  readonly soakShare: number;
  /** Between two actions, on average. */
  readonly everyMs: number;
  pickSizes(random: SeededRandom): Sizes;
}

/** Longer than any run. */
const NEVER_MS = 1e9;
const MIXED: Actions = {
  crashAtEffect: 10,
  kill: 3,
  drain: 3,
  pause: 3,
  takeOver: 4,
  storeOutage: 3,
  deviceErrors: 2,
  partition: 3,
  resets: 3,
  clockJump: 2,
  partitionThenEnd: 2,
  crashAtWrite: 2,
  crashInStart: 1,
  rotBelowCommitted: 3,
};
const NONE: Actions = {
  crashAtEffect: 0,
  kill: 0,
  drain: 0,
  pause: 0,
  takeOver: 0,
  storeOutage: 0,
  deviceErrors: 0,
  partition: 0,
  resets: 0,
  clockJump: 0,
  partitionThenEnd: 0,
  crashAtWrite: 0,
  crashInStart: 0,
  rotBelowCommitted: 0,
};

const mixed: Scenario = {
  name: "mixed",
  producers: 1,
  consumers: 1,
  members: 0,
  admins: 0,
  visitors: 0,
  transactionWorkers: 0,
  subscribers: 0,
  mixedSubscribers: 0,
  haste: 1,
  partitions: 2,
  pauseMs: 47,
  largePercent: 3,
  evenBatchBytes: 0,
  churnsTopics: true,
  pairsClients: true,
  rates: {},
  actions: MIXED,
  soakShare: 6,
  everyMs: 14_000,
  pickSizes,
};

/** Three brokers on one machine. Each of these scenarios has other clients. */
const cluster = {
  ...mixed,
  name: "cluster",
  members: 2,
  partitions: 2,
  pauseMs: 42,
  nodes: {
    count: 3,
    commandEveryMs: 6_000,
    soakShare: 1,
    actions: {
      kill: 3,
      killForLong: 4,
      killAll: 1,
      crashAtEffect: 4,
      drain: 2,
      drainForLong: 2,
      pause: 3,
      partition: 2,
      partitionPair: 2,
      storeCutOff: 2,
      resets: 2,
      storeOutage: 1,
      deviceErrors: 2,
      blankVolume: 2,
    },
  },
  everyMs: 5_000,
  soakShare: 3,
} satisfies Scenario;

const BYSTANDERS: NodeActions = {
  ...cluster.nodes.actions,
  killForLong: 6,
  partitionPair: 8,
  killAll: 0,
  partition: 0,
  storeCutOff: 0,
  resets: 0,
  storeOutage: 0,
  blankVolume: 0,
};

/** Nothing but moves: who waits for a partition is told at once where it is. */
const clusterMoves = {
  ...cluster,
  name: "cluster-moves",
  members: 0,
  churnsTopics: false,
  nodes: { ...cluster.nodes, commandEveryMs: 700, soakShare: 0 },
  everyMs: NEVER_MS,
  rates: CALM,
  soakShare: 0,
} satisfies Scenario;

/** One broker dies or stops again and again, and brokers do not reach each other for seconds: nobody else may end for that. */
const clusterBystanders = {
  ...cluster,
  name: "cluster-bystanders",
  churnsTopics: false,
  nodes: { ...cluster.nodes, untouched: 2, startsOnce: true, actions: BYSTANDERS, commandEveryMs: 1_000, soakShare: 0 },
  everyMs: 3_000,
  rates: { ...CALM },
  soakShare: 0,
} satisfies Scenario;

const clusterTransactions: Scenario = {
  ...cluster,
  name: "cluster-transactions",
  producers: 0,
  consumers: 0,
  members: 0,
  transactionWorkers: 2,
  churnsTopics: false,
  rates: { walBitFlip: 0.001, walError: 0.001 },
  pauseMs: 35,
  soakShare: 2,
  pickSizes: pickTransactionSizes,
};

/** Log compaction all the time, and somebody dies or loses the bucket every few seconds. */
const compaction: Scenario = {
  ...mixed,
  name: "compaction",
  producers: 0,
  consumers: 0,
  changelogClients: 2,
  largestSkewMs: 0,
  churnsTopics: false,
  actions: { ...NONE, crashAtEffect: 6, takeOver: 2, kill: 1, drain: 1, storeOutage: 1, pause: 1 },
  everyMs: 6_000,
  pauseMs: 40,
  soakShare: 2,
  pickSizes: pickChangelogSizes,
};

const clusterCompaction: Scenario = {
  ...cluster,
  name: "cluster-compaction",
  producers: 0,
  consumers: 0,
  members: 0,
  changelogClients: 2,
  largestSkewMs: 0,
  churnsTopics: false,
  // Its clients wait for transactions, and never reach the pace at which an hour counts.
  nodes: { ...cluster.nodes, commandEveryMs: 3_000, soakShare: 0 },
  pauseMs: 40,
  soakShare: 2,
  pickSizes: pickChangelogSizes,
};

/** Each partition gets about one small batch in an upload, from one of many producers. Retries meet a state that was replayed. */
const SLOW_PARTITIONS = {
  pairsClients: false,
  churnsTopics: false,
  members: 0,
  changelogClients: 1,
  largestSkewMs: 0,
  largePercent: 0,
  evenBatchBytes: 300,
  soakShare: 0,
  pickSizes: pickSlowSizes,
} satisfies Partial<Scenario>;

const DISASTERS: DisasterPlan["weights"] = { loseVolume: 5, loseCluster: 3, reboot: 2, rebootWithoutVolume: 2, mistake: 1 };

/** A volume or a machine is lost about twice a minute, among the usual faults. */
const clusterRecovery = {
  ...cluster,
  name: "cluster-recovery",
  producers: 0,
  consumers: 0,
  members: 0,
  partitions: 1,
  largestSkewMs: 0,
  churnsTopics: false,
  nodes: {
    ...cluster.nodes,
    actions: { ...cluster.nodes.actions, blankVolume: 0 },
    commandEveryMs: 25_000,
    disasters: { everyMs: 25_000, soakShare: 9, weights: DISASTERS },
    soakShare: 0,
  },
  rates: { walBitFlip: 0.001, walError: 0.001 },
  everyMs: 25_000,
  pauseMs: 95,
  soakShare: 0,
  pickSizes: pickRecoverySizes,
} satisfies Scenario;

export const SCENARIOS: readonly Scenario[] = [
  mixed,
  { ...mixed, name: "crashes", soakShare: 5, actions: { ...NONE, crashAtEffect: 8, kill: 1, drain: 1, crashInStart: 1 }, everyMs: 9_000 },
  { ...mixed, name: "zombies", soakShare: 4, actions: { ...NONE, takeOver: 6, pause: 2, crashAtEffect: 2 }, everyMs: 14_000 },
  {
    ...mixed,
    name: "store",
    soakShare: 3,
    largePercent: 15,
    actions: { ...NONE, storeOutage: 5, crashAtEffect: 3, rotBelowCommitted: 1 },
    everyMs: 20_000,
  },
  {
    ...mixed,
    name: "network",
    soakShare: 6,
    actions: { ...NONE, partition: 4, resets: 5, crashAtEffect: 1 },
    rates: { netReset: 0.002, netHalfOpen: 0.0004 },
  },
  {
    ...mixed,
    name: "device",
    soakShare: 1,
    largePercent: 25,
    actions: { ...NONE, deviceErrors: 4, crashAtEffect: 3, rotBelowCommitted: 2 },
    rates: { walError: 0.01, walStall: 0.02 },
  },
  {
    ...mixed,
    name: "laps",
    soakShare: 0,
    pairsClients: false,
    pauseMs: 15,
    producers: 3,
    largePercent: 40,
    actions: { ...NONE, crashAtWrite: 8, crashInStart: 3, deviceErrors: 2 },
    rates: { walError: 0.01, walStall: 0.02 },
    everyMs: 5_000,
    churnsTopics: false,
    pickSizes: pickTightSizes,
  },
  {
    // A commit each: what one life wrote fits to the block behind what the next one does.
    ...mixed,
    name: "chain",
    soakShare: 0,
    pairsClients: false,
    pauseMs: 15,
    producers: 3,
    evenBatchBytes: 40_000,
    actions: { ...NONE, crashAtWrite: 1 },
    rates: { walStall: 0.02 },
    everyMs: 2_500,
    churnsTopics: false,
    pickSizes: pickTightSizes,
  },
  {
    ...mixed,
    name: "restarts",
    soakShare: 0,
    pairsClients: false,
    pauseMs: 15,
    visitors: 1,
    partitions: 6,
    actions: { ...NONE, partitionThenEnd: 6, crashInStart: 6, drain: 1 },
    rates: { storeTail: 0.04 },
    everyMs: 7_000,
    churnsTopics: false,
    pickSizes: pickRestlessSizes,
  },
  {
    ...mixed,
    name: "topics",
    soakShare: 0,
    consumers: 0,
    admins: 3,
    actions: { ...NONE, takeOver: 6, crashAtEffect: 3, storeOutage: 1 },
    rates: { storeLostReply: 0.04, storeLostRequest: 0.02, storeDelayed: 0.03, storeDuplicate: 0.06 },
    everyMs: 8_000,
    churnsTopics: false,
    pickSizes: pickRestlessSizes,
  },
  {
    ...mixed,
    name: "groups",
    soakShare: 1,
    consumers: 0,
    members: 2,
    churnsTopics: false,
    pickSizes: (random) => ({ ...pickSizes(random), rewriteAboveBytes: pickRewriteBytes(random) }),
  },
  {
    // No clock jumps: they end any transaction, so that nothing that ends would be unexpected.
    ...mixed,
    name: "transactions",
    producers: 0,
    consumers: 0,
    transactionWorkers: 1,
    churnsTopics: false,
    actions: { ...MIXED, clockJump: 0 },
    // Many small batches: opening reads each of them from the volume.
    rates: { walBitFlip: 0.001, walError: 0.001 },
    pauseMs: 43,
    soakShare: 2,
    pickSizes: pickTransactionSizes,
  },
  {
    // Many transactions at once, and somebody dies or is cut off every few seconds.
    ...mixed,
    name: "crowded",
    producers: 0,
    consumers: 0,
    transactionWorkers: 3,
    churnsTopics: false,
    actions: { ...NONE, crashAtEffect: 4, partitionThenEnd: 2, takeOver: 2, kill: 1, storeOutage: 1 },
    rates: { walBitFlip: 0.001, walError: 0.001 },
    pauseMs: 25,
    everyMs: 5_000,
    soakShare: 0,
    pickSizes: pickTransactionSizes,
  },
  { ...mixed, name: "calm", soakShare: 5, actions: NONE, rates: {} },
  {
    ...mixed,
    name: "consumers",
    consumers: 0,
    subscribers: 3,
    mixedSubscribers: 2,
    partitions: 3,
    churnsTopics: false,
    pauseMs: 40,
    soakShare: 3,
    pickSizes: pickGroupSizes,
  },
  {
    // Something happens to a member every few seconds, and to the broker too.
    ...mixed,
    name: "rebalances",
    consumers: 0,
    subscribers: 3,
    mixedSubscribers: 3,
    haste: 5,
    partitions: 3,
    churnsTopics: false,
    pauseMs: 60,
    actions: { ...NONE, crashAtEffect: 5, takeOver: 2, kill: 2, partitionThenEnd: 1 },
    everyMs: 6_000,
    soakShare: 0,
    pickSizes: pickGroupSizes,
  },
  cluster,
  {
    // The same brokers and faults, and one client that does what four do in `cluster`: for hundreds of virtual hours.
    ...cluster,
    name: "cluster-long",
    clients: 1,
    pauseMs: 49,
    nodes: { ...cluster.nodes, soakShare: 9 },
    soakShare: 0,
  },
  {
    // The same, and takeovers are made by processes that stood by.
    ...cluster,
    name: "cluster-standby",
    clients: 1,
    pauseMs: 49,
    nodes: { ...cluster.nodes, hasStandby: true, soakShare: 8 },
    soakShare: 0,
  },
  clusterTransactions,
  makeClusterClocks(cluster),
  clusterMoves,
  clusterBystanders,
  {
    // Brokers lose the bucket all the time.
    ...clusterTransactions,
    name: "cluster-cuts",
    nodes: { ...cluster.nodes, actions: { ...cluster.nodes.actions, storeCutOff: 40 }, soakShare: 0 },
    soakShare: 0,
  },
  {
    ...cluster,
    name: "cluster-consumers",
    consumers: 0,
    members: 0,
    subscribers: 2,
    mixedSubscribers: 2,
    churnsTopics: false,
    pauseMs: 32,
    soakShare: 1,
    pickSizes: pickGroupSizes,
  },
  {
    // All kinds of clients, and something happens to a broker every second.
    ...cluster,
    name: "cluster-storm",
    transactionWorkers: 1,
    subscribers: 2,
    partitions: 1,
    pauseMs: 90,
    nodes: { ...cluster.nodes, commandEveryMs: 2_500, soakShare: 0 },
    everyMs: 1_500,
    soakShare: 0,
    pickSizes: (random) => {
      const sizes = pickGroupSizes(random);
      return {
        ...sizes,
        ...pickRestlessSizes(random),
        settings: [...(sizes.settings ?? []), ...(pickTransactionSizes(random).settings ?? [])],
      };
    },
  },
  compaction,
  clusterCompaction,
  {
    // Compacted topics are forked, and they and their forks are changed and deleted, while somebody dies or loses the bucket every few seconds.
    ...compaction,
    name: "forks",
    changesChangelogs: true,
    soakShare: 2,
    pickSizes: pickForkSizes,
  },
  {
    ...clusterCompaction,
    name: "cluster-forks",
    changesChangelogs: true,
    soakShare: 2,
    pickSizes: pickForkSizes,
  },
  {
    // Seldom moves, a bucket as slow as S3, and a partition in many small objects: its new owner has no time to read them.
    ...clusterMoves,
    name: "cluster-far-moves",
    nodes: { ...clusterMoves.nodes, commandEveryMs: 10_000 },
    storeLatencyMs: 25,
    pickSizes: (random) => ({
      ...pickSizes(random),
      uploadIntervalMs: 200,
      checkpointBatches: 1_000,
      settings: ["merge.interval.ms=3600000"],
    }),
  },
  { ...clusterBystanders, name: "cluster-outsider", nodes: { ...clusterBystanders.nodes, hasOutsider: true } },
  clusterRecovery,
  {
    // The next disaster strikes while the cluster is still recovering from the last one.
    ...clusterRecovery,
    name: "cluster-disasters",
    nodes: { ...clusterRecovery.nodes, hasStandby: true, disasters: { everyMs: 5_000, soakShare: 1, weights: DISASTERS } },
    everyMs: 8_000,
    pauseMs: 50,
    pickSizes: (random) => ({ ...pickRecoverySizes(random), uploadIntervalMs: 1_500 }),
  },
  {
    ...mixed,
    ...SLOW_PARTITIONS,
    name: "slow-partitions",
    producers: 20,
    partitions: 15,
    pauseMs: 200,
    actions: { ...MIXED, partitionThenEnd: 12, clockJump: 0 },
  },
  {
    ...cluster,
    ...SLOW_PARTITIONS,
    name: "cluster-slow-partitions",
    producers: 6,
    partitions: 10,
    pauseMs: 1_200,
    nodes: { ...cluster.nodes, count: 2, soakShare: 0 },
    everyMs: 12_000,
  },
];

/** What other lists of scenarios begin with. */
export const MIXED_SCENARIO = mixed;
export const CLUSTER_SCENARIO = cluster;
