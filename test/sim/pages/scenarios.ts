/** The scenarios with tiny pages. Every time that keeps an object in the bucket is a few seconds long. */
import type { SeededRandom } from "../../unit/support/seeded-random.ts";
import { ALL_KINDS, onHosts, pickHostSizes } from "../machines/scenarios.ts";
import { pickTransactionSizes } from "../scenario-sizes.ts";
import { CLUSTER_SCENARIO, MIXED_SCENARIO, type Scenario } from "../scenarios.ts";
import { UNDELETE_MS } from "../workloads/archives/archivist.ts";
import type { PagesPlan } from "../workloads/archives/sim-archives.ts";
import { ZONES } from "../workloads/zones/sim-zones.ts";
import { WITH_RELAYS } from "../world/relay-ports.ts";
import type { Sizes } from "../world/sim-world.ts";

const KIBIBYTE = 1024;

/** They win over the settings of the scenario that it is made from. */
const SHORT_TIMES_MS = {
  "merge.interval.ms": 6_000,
  "log.retention.check.interval.ms": 3_000,
  "log.cleaner.backoff.ms": 3_000,
  "sweep.interval.ms": 5_000,
  "deleted.topic.retention.ms": UNDELETE_MS,
  // It leaves the whole time for undeletion.
  "deleted.records.removal.ms": 65_000,
};
const SLOWNESS = 4;

export function withPages(pickBase: (random: SeededRandom) => Sizes, changes: Partial<Sizes> = {}, slowness = 1): Scenario["pickSizes"] {
  const times = Object.entries(SHORT_TIMES_MS).map(([name, ms]) => `${name}=${ms * slowness}`);
  return (random) => {
    const sizes = pickBase(random);
    return {
      ...sizes,
      pageWidth: random.pick([2, 2, 3]),
      uploadSizeBytes: 64 * KIBIBYTE,
      uploadIntervalMs: random.pick([1_000, 2_000]) * slowness,
      snapshotEverySlots: random.pick([50, 200]),
      garbageGraceMs: random.pick([2_000, 5_000]) * slowness,
      checkpointBatches: random.pick([1, 5]),
      ...changes,
      settings: [...(sizes.settings ?? []), ...times, ...(changes.settings ?? [])],
    };
  };
}

export function plan(soakShare: number, soakMinutes: number, changes: Partial<PagesPlan> = {}): PagesPlan {
  return { archivists: 1, slowness: 1, soakShare, soakMinutes, ...changes };
}

/** Clocks agree, so that the checkers know when a record may expire. */
const ARCHIVES = {
  producers: 0,
  consumers: 0,
  members: 0,
  subscribers: 0,
  transactionWorkers: 0,
  partitions: 1,
  churnsTopics: false,
  largestSkewMs: 0,
  pauseMs: 500,
  soakShare: 0,
  pickSizes: withPages(pickTransactionSizes),
} satisfies Partial<Scenario>;

/** Compacted topics whose batches are large, and which are left alone long enough to be paged out. */
export const TABLES = {
  changelogClients: 2,
  changesChangelogs: true,
  changelogValueBytes: 12_000,
  leisure: 4,
  pauseMs: 400,
} satisfies Partial<Scenario>;

function onOneBroker(name: string, pages: PagesPlan, changes: Partial<Scenario> = {}): Scenario {
  const actions = { ...MIXED_SCENARIO.actions, clockJump: 0 };
  return { ...MIXED_SCENARIO, ...ARCHIVES, name: `pages-${name}`, pages, actions, everyMs: 30_000, ...changes };
}

export function onNodes(name: string, pages: PagesPlan, nodes: Partial<Scenario["nodes"]>, changes: Partial<Scenario> = {}): Scenario {
  const own = { ...CLUSTER_SCENARIO.nodes, commandEveryMs: 10_000, ...nodes, soakShare: 0 };
  return { ...CLUSTER_SCENARIO, ...ARCHIVES, name: `pages-${name}`, pages, nodes: own, everyMs: 20_000, ...changes };
}

function onPageHosts(name: string, pages: PagesPlan, zones: number, changes: Partial<Scenario> = {}): Scenario {
  const own = { ...ARCHIVES, name: `pages-${name}`, pages, pickSizes: withPages(pickHostSizes) };
  return onHosts(name, { ...ALL_KINDS, zones, commandEveryMs: 15_000, soakShare: 0 }, { ...own, ...changes });
}

export const PAGE_SCENARIOS: readonly Scenario[] = [
  onOneBroker("long", plan(16, 20, { slowness: SLOWNESS }), {
    pauseMs: 500 * SLOWNESS,
    everyMs: 60_000,
    pickSizes: withPages(pickTransactionSizes, {}, SLOWNESS),
  }),
  // Topics share the objects of small uploads, and the broker dies every few seconds.
  onOneBroker("crashes", plan(1, 5, { archivists: 2 }), { pauseMs: 250, everyMs: 8_000 }),
  onOneBroker("compaction", plan(3, 5, { archivists: 0 }), TABLES),
  onNodes("cluster", plan(1, 10), {}),
  onNodes("cluster-compaction", plan(1, 5), {}, TABLES),
  // The cluster has a past without pages and settled counts. It migrates with records in its WALs and orphans in its bucket.
  onNodes("upgrade", plan(1, 5), { migratesAtMs: 40_000 }),
  onPageHosts("hosts", plan(2, 10), 3),
  onPageHosts("relays", plan(1, 10), ZONES, {
    relays: { clients: 0, soakShare: 0 },
    pickSizes: withPages(pickHostSizes, { settings: [WITH_RELAYS] }),
  }),
];
