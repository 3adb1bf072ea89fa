/** What each soak of `scripts/soak.ts` runs, and what must have happened in it. */
import { BacklogTally } from "./backlogs/backlog-tallies.ts";
import { BACKLOG_STRIKES } from "./backlogs/sim-backlogs.ts";
import { BackupTally } from "./backups/backup-tallies.ts";
import { IcebergTally } from "./checkers/iceberg-model.ts";
import { PageTally } from "./checkers/page-tallies.ts";
import { SHARE_TALLIES } from "./checkers/share-verdict.ts";
import { AT_CLUSTER_BUCKET, AT_VOLUMES, EXPRESS_STRIKES } from "./express/scenarios.ts";
import { DISASTER_KINDS } from "./faults/disasters.ts";
import { describeStrike, MACHINE_STRIKES } from "./faults/hosts/host-nemesis.ts";
import { ICEBERG_HAZARDS, IcebergStrike } from "./faults/iceberg-strikes.ts";
import { COMMAND_NAMES } from "./features/commands.ts";
import { LINK_STRIKES } from "./links/link-nemesis.ts";
import { LINK_TALLIES } from "./links/link-simulation.ts";
import { HICCUP_KINDS } from "./ordinary/hiccups.ts";
import { OVERLOAD_STRIKES } from "./overload/overload-simulation.ts";
import { SCENARIOS, type Scenario } from "./scenarios.ts";
import { CRASH_POINTS, FAULT_KINDS, LONE_BROKER_FAULTS } from "./world/faults.ts";
import { REQUIRED_STRIKES } from "./zones/scenarios.ts";

export interface SoakKind {
  /** What CI runs of it: so many seeds, of so many virtual minutes each. `fixedSeeds` replaces `seeds` in the checks of each commit. */
  readonly short?: { readonly seeds: number; readonly fixedSeeds?: number; readonly minutes: number };
  /** True: its workers end before the runtime's last compiler has paid for itself. */
  readonly isBrief?: boolean;
  /** For a kind whose seeds leave much memory with their worker. Default: 30. */
  readonly seedsPerWorker?: number;
  readonly shareOf: (scenario: Scenario) => number;
  /** Of each client, in a run that counts. */
  readonly minOperationsPerSecond: number;
  /** What must have struck often. */
  readonly faults: readonly string[];
  readonly crashPoints: readonly string[];
  /** In a run that counts, records were relayed in one way of each of these lists. */
  readonly ways?: readonly (readonly string[])[];
  /** What the checkers must have counted often. */
  readonly tallies?: readonly string[];
  /** What they have counted in each run that counts. */
  readonly reached?: string;
  /** What "often" is. Default: 100. */
  readonly minStrikes?: number;
}

const WITH_TRANSACTIONS = [
  ...["transactions", "cluster-transactions", "cluster-recovery", "cluster-disasters"],
  ...["machines-s3", "machines-peer", "express-mirror", "express-auto", "zones-transactions"],
];

const WITH_OUTAGES = ["express-lease", "express-lease-auto", "machines-slow-volumes"];

export const SOAK_KINDS: Readonly<Record<string, SoakKind>> = {
  // All scenarios of one machine.
  mixed: {
    short: { seeds: 24, fixedSeeds: 19, minutes: 5 },
    isBrief: true,
    shareOf: ({ soakShare }) => soakShare,
    minOperationsPerSecond: 20,
    faults: FAULT_KINDS,
    crashPoints: CRASH_POINTS,
  },
  // Several brokers. They mostly die at rest, so no crash point is required.
  several: {
    shareOf: ({ nodes }) => nodes?.soakShare ?? 0,
    minOperationsPerSecond: 20,
    faults: FAULT_KINDS.filter((fault) => !LONE_BROKER_FAULTS.has(fault)),
    crashPoints: [],
  },
  // `weir restore`, `weir wal abandon` and reboots. Partitions are offline for much of the time.
  recovery: {
    short: { seeds: 6, fixedSeeds: 2, minutes: 5 },
    shareOf: ({ nodes }) => nodes?.disasters?.soakShare ?? 0,
    minOperationsPerSecond: 10,
    faults: DISASTER_KINDS,
    crashPoints: [],
  },
  // The scenarios of `scenarios.ts` that neither `mixed` nor `recovery` has.
  remaining: {
    short: { seeds: 6, minutes: 1 },
    isBrief: true,
    shareOf: (scenario) => (SCENARIOS.includes(scenario) && scenario.soakShare === 0 && !scenario.nodes?.disasters?.soakShare ? 1 : 0),
    minOperationsPerSecond: 0.5,
    faults: [],
    crashPoints: [],
  },
  // The scenarios of other kinds that have most transactions, with lost machines and lost WALs.
  transactions: {
    // A seed of 10 minutes takes up to 1.5 GB, and a worker had 13 GB after 20 of them.
    seedsPerWorker: 6,
    shareOf: ({ name }) => (WITH_TRANSACTIONS.includes(name) ? 1 : 0),
    minOperationsPerSecond: 0.5,
    faults: [],
    crashPoints: [],
  },
  // Brokers on hosts of their own. Most of the time goes into what happens to hosts.
  machines: {
    short: { seeds: 8, minutes: 5 },
    shareOf: ({ hosts }) => hosts?.soakShare ?? 0,
    minOperationsPerSecond: 0.5,
    faults: Object.keys(MACHINE_STRIKES).map(describeStrike),
    crashPoints: ["fenced", "host lost"],
  },
  // Relays in three zones.
  zones: {
    short: { seeds: 6, minutes: 3 },
    shareOf: ({ relays }) => relays?.soakShare ?? 0,
    minOperationsPerSecond: 0.5,
    faults: REQUIRED_STRIKES.map(describeStrike),
    crashPoints: ["fenced", "host lost"],
    ways: [
      ["Produce parcel", "Produce lane"],
      ["Fetch parcel", "Fetch lane"],
    ],
  },
  // Share groups.
  queues: {
    short: { seeds: 6, minutes: 4 },
    shareOf: ({ shares }) => shares?.soakShare ?? 0,
    minOperationsPerSecond: 0.5,
    faults: ["process.takeover-of-paused", "coordinator.rewritten", ...["lose", "zombie"].map(describeStrike)],
    crashPoints: ["fenced", "host lost"],
    tallies: SHARE_TALLIES,
  },
  // Tiny pages.
  pages: {
    short: { seeds: 8, minutes: 4 },
    isBrief: true,
    shareOf: ({ pages }) => pages?.soakShare ?? 0,
    minOperationsPerSecond: 0.25,
    faults: ["process.takeover-of-paused", "store.outage", "store.delayed", "store.lost-reply"],
    crashPoints: ["fenced"],
    tallies: Object.values(PageTally),
    reached: PageTally.WRITTEN,
    // For 30 hours, where the others have 200.
    minStrikes: 25,
  },
  // Fast buckets that fail, alone or with their zones.
  express: {
    short: { seeds: 5, minutes: 3 },
    shareOf: ({ express }) => express?.soakShare ?? 0,
    minOperationsPerSecond: 0.25,
    faults: [...EXPRESS_STRIKES.map(describeStrike), "express.change-interrupted", "wal.side-changed for its cost"],
    crashPoints: ["fenced", "host lost"],
    // For 20 hours, where the others have 200.
    minStrikes: 20,
  },
  // The cluster's bucket is in trouble for longer than a lease lasts, and volumes stay slow.
  outages: {
    short: { seeds: 2, minutes: 3 },
    shareOf: ({ name }) => (WITH_OUTAGES.includes(name) ? 1 : 0),
    minOperationsPerSecond: 0.25,
    faults: Object.keys({ ...AT_CLUSTER_BUCKET, ...AT_VOLUMES }).map(describeStrike),
    crashPoints: ["fenced"],
    // For 20 hours, where the others have 200.
    minStrikes: 20,
  },
  // Outages of the bucket leave several rings of small batches in the WALs.
  backlogs: {
    short: { seeds: 4, minutes: 1.5 },
    isBrief: true,
    shareOf: ({ backlogs }) => backlogs?.soakShare ?? 0,
    minOperationsPerSecond: 0.25,
    faults: BACKLOG_STRIKES,
    crashPoints: ["host lost"],
    tallies: Object.values(BacklogTally),
    // For 5 hours, where the others have 200.
    minStrikes: 10,
  },
  // Two regions that switch back and forth. Their clients count as one.
  links: {
    short: { seeds: 4, minutes: 1 },
    isBrief: true,
    shareOf: () => 0,
    minOperationsPerSecond: 1,
    faults: LINK_STRIKES,
    crashPoints: [],
    tallies: LINK_TALLIES,
    reached: "resync",
    // For 20 hours, where the others have 200.
    minStrikes: 20,
  },
  // A random set of features, and random commands of an operator.
  features: {
    short: { seeds: 2, minutes: 2 },
    isBrief: true,
    shareOf: () => 0,
    minOperationsPerSecond: 0.25,
    faults: LINK_STRIKES.filter((strike) => strike !== "wal.lost" && strike !== "recovery.abandon"),
    crashPoints: [],
    tallies: COMMAND_NAMES,
    // For 30 hours, where the others have 200.
    minStrikes: 20,
  },
  // Networks with a limited rate, and more load than they carry. Nothing else breaks.
  overload: {
    short: { seeds: 6, minutes: 2 },
    isBrief: true,
    shareOf: () => 0,
    minOperationsPerSecond: 0.25,
    faults: OVERLOAD_STRIKES,
    crashPoints: [],
    // For 20 hours, where the others have 200.
    minStrikes: 20,
  },
  // A light load, and hiccups that must stay hiccups.
  ordinary: {
    short: { seeds: 4, minutes: 3 },
    isBrief: true,
    // One seed of 20 minutes takes over 2 GB, and the allocator keeps more with each further one.
    seedsPerWorker: 4,
    shareOf: () => 0,
    minOperationsPerSecond: 1,
    faults: HICCUP_KINDS,
    crashPoints: [],
    // For 20 hours, where the others have 200.
    minStrikes: 10,
  },
  // Iceberg tables.
  tables: {
    short: { seeds: 4, minutes: 2 },
    isBrief: true,
    shareOf: ({ lake }) => lake?.soakShare ?? 0,
    minOperationsPerSecond: 0.25,
    faults: [...Object.values(IcebergStrike), ...ICEBERG_HAZARDS],
    crashPoints: ["fenced", "host lost"],
    tallies: Object.values(IcebergTally),
    reached: IcebergTally.MERGE,
    // For 10 hours, where the others have 200.
    minStrikes: 10,
  },
  // Backups that are made, pruned and restored.
  backups: {
    short: { seeds: 2, minutes: 1 },
    isBrief: true,
    shareOf: ({ backups }) => backups?.soakShare ?? 0,
    minOperationsPerSecond: 0.1,
    faults: ["upload.stalled", "store.delayed", "store.lost-reply", "coordinator.rewritten"],
    crashPoints: [],
    tallies: Object.values(BackupTally).filter((name) => name !== BackupTally.LATER_ABORTED),
    reached: BackupTally.POINT,
    // For 10 hours, where the others have 200.
    minStrikes: 5,
  },
};

export function getSoakKind(name: string): SoakKind {
  if (!Object.hasOwn(SOAK_KINDS, name)) throw new Error(`the kinds of soak are ${Object.keys(SOAK_KINDS).join(", ")}, not "${name}"`);
  return SOAK_KINDS[name]!;
}
