/** The scenarios with tiny pages. Every time that keeps an object in the bucket is a few seconds long. */
import { FORMAT_LEVELS } from "../../../src/metadata/cluster-format.ts";
import type { SeededRandom } from "../../unit/support/seeded-random.ts";
import { ALL_KINDS, onHosts, pickHostSizes } from "../machines/scenarios.ts";
import { pickTransactionSizes } from "../scenario-sizes.ts";
import { CLUSTER_SCENARIO, MIXED_SCENARIO, type Scenario } from "../scenarios.ts";
import { UNDELETE_MS } from "../workloads/archives/archivist.ts";
import { ZONES } from "../workloads/zones/sim-zones.ts";
import type { Sizes } from "../world/sim-world.ts";

const KIBIBYTE = 1024;

/** They win over those of the scenario that it is made from. */
const SHORT_TIMES = [
  "merge.interval.ms=6000",
  "log.retention.check.interval.ms=3000",
  "log.cleaner.backoff.ms=3000",
  "sweep.interval.ms=5000",
  `deleted.topic.retention.ms=${UNDELETE_MS}`,
  "deleted.records.removal.ms=55000",
];

function withPages(pickBase: (random: SeededRandom) => Sizes, changes: Partial<Sizes> = {}): Scenario["pickSizes"] {
  return (random) => {
    const sizes = pickBase(random);
    return {
      ...sizes,
      pageWidth: random.pick([2, 2, 3]),
      uploadSizeBytes: 64 * KIBIBYTE,
      uploadIntervalMs: random.pick([1_000, 2_000]),
      snapshotEverySlots: random.pick([50, 200]),
      garbageGraceMs: random.pick([2_000, 5_000]),
      checkpointBatches: random.pick([1, 5]),
      ...changes,
      settings: [...(sizes.settings ?? []), ...SHORT_TIMES, ...(changes.settings ?? [])],
    };
  };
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
const TABLES = { tableClients: 2, changesTables: true, tableValueBytes: 12_000, leisure: 4, pauseMs: 400 } satisfies Partial<Scenario>;

function onOneBroker(name: string, pages: NonNullable<Scenario["pages"]>, changes: Partial<Scenario> = {}): Scenario {
  const actions = { ...MIXED_SCENARIO.actions, clockJump: 0 };
  return { ...MIXED_SCENARIO, ...ARCHIVES, name: `pages-${name}`, pages, actions, everyMs: 30_000, ...changes };
}

function onNodes(name: string, soakShare: number, nodes: Partial<Scenario["nodes"]>, changes: Partial<Scenario> = {}): Scenario {
  const plan = { ...CLUSTER_SCENARIO.nodes, commandEveryMs: 10_000, ...nodes, soakShare: 0 };
  const pages = { archivists: 1, soakShare };
  return { ...CLUSTER_SCENARIO, ...ARCHIVES, name: `pages-${name}`, pages, nodes: plan, everyMs: 20_000, ...changes };
}

function onPageHosts(name: string, soakShare: number, zones: number, changes: Partial<Scenario> = {}): Scenario {
  const own = { ...ARCHIVES, name: `pages-${name}`, pages: { archivists: 1, soakShare }, pickSizes: withPages(pickHostSizes) };
  return onHosts(name, { ...ALL_KINDS, zones, commandEveryMs: 15_000, soakShare: 0 }, { ...own, ...changes });
}

export const PAGE_SCENARIOS: readonly Scenario[] = [
  onOneBroker("long", { archivists: 1, soakShare: 6 }),
  // Topics share the objects of small uploads, and the broker dies every few seconds.
  onOneBroker("crashes", { archivists: 2, soakShare: 1 }, { pauseMs: 250, everyMs: 8_000 }),
  onOneBroker("compaction", { archivists: 0, soakShare: 4 }, TABLES),
  onNodes("cluster", 2, {}),
  onNodes("cluster-compaction", 1, {}, TABLES),
  // The cluster has a past without pages, and an operator raises its format under load.
  onNodes(
    "upgrade",
    1,
    { raisesFormatAtMs: 40_000 },
    { pickSizes: withPages(pickTransactionSizes, { firstFormat: FORMAT_LEVELS.pages - 1 }) },
  ),
  onPageHosts("hosts", 2, 3),
  onPageHosts("relays", 2, ZONES, {
    relays: { clients: 0, soakShare: 0 },
    pickSizes: withPages(pickHostSizes, { settings: ["zone.relay=all"] }),
  }),
];
