/** The scenarios with share groups. */
import type { SeededRandom } from "../../unit/support/seeded-random.ts";
import type { HostsPlan } from "../faults/hosts/host-nemesis.ts";
import { ALL_KINDS, onHosts, pickHostSizes } from "../machines/scenarios.ts";
import { pickRewriteBytes, pickTransactionSizes } from "../scenario-sizes.ts";
import { MIXED_SCENARIO, type Scenario } from "../scenarios.ts";
import type { SharesPlan } from "../workloads/shares/sim-shares.ts";
import { CALM } from "../world/faults.ts";
import { WITH_RELAYS } from "../world/relay-ports.ts";
import type { Sizes } from "../world/sim-world.ts";

const SHARE_SETTINGS = [
  "share.coordinator.state.topic.num.partitions=2",
  "group.share.min.record.lock.duration.ms=1000",
  "group.share.min.session.timeout.ms=1000",
  "group.share.session.timeout.ms=9000",
  "group.share.min.heartbeat.interval.ms=100",
  "group.share.heartbeat.interval.ms=3000",
];

/** `cleanEveryMs`: between two runs of log compaction, and of retention. */
function withShares(pickBase: (random: SeededRandom) => Sizes, cleanEveryMs: number, changes: Partial<Sizes> = {}): Scenario["pickSizes"] {
  return (random) => {
    const sizes = pickBase(random);
    const cleaning = [`log.cleaner.backoff.ms=${cleanEveryMs}`, `log.retention.check.interval.ms=${cleanEveryMs}`];
    return {
      ...sizes,
      rewriteAboveBytes: pickRewriteBytes(random),
      ...changes,
      settings: [...(sizes.settings ?? []), ...SHARE_SETTINGS, ...cleaning],
    };
  };
}

const EVERYTHING: SharesPlan = {
  groups: 2,
  members: 2,
  topics: ["compacted", "trimmed"],
  hasTransactions: true,
  hasDelays: true,
  lifeMs: 20_000,
  checkIntervalMs: 2_000,
  resetPercent: 5,
  soakShare: 0,
};
export const PLAIN: SharesPlan = { ...EVERYTHING, groups: 1, topics: ["kept"], lifeMs: 60_000, checkIntervalMs: 10_000 };
export const NO_OTHERS = {
  producers: 0,
  consumers: 0,
  members: 0,
  subscribers: 0,
  transactionWorkers: 0,
  churnsTopics: false,
  largestSkewMs: 0,
};

function onOneBroker(name: string, shares: SharesPlan, changes: Partial<Scenario>): Scenario {
  return {
    ...{ ...MIXED_SCENARIO, ...NO_OTHERS, name: `queues-${name}`, shares, soakShare: 0 },
    actions: { ...MIXED_SCENARIO.actions, clockJump: 0 },
    rates: { walBitFlip: 0.001, walError: 0.001 },
    pickSizes: withShares(pickTransactionSizes, 2_000, { uploadIntervalMs: 1_500 }),
    ...changes,
  };
}

function onShareHosts(name: string, shares: SharesPlan, plan: Partial<HostsPlan>, changes: Partial<Scenario>): Scenario {
  const own = { ...NO_OTHERS, name: `queues-${name}`, shares, pickSizes: withShares(pickHostSizes, 5_000) };
  return onHosts(name, { ...ALL_KINDS, commandEveryMs: 15_000, ...plan, soakShare: 0 }, { ...own, ...changes });
}

const SLOW_SIZES = withShares(pickHostSizes, 60_000);

/** Clients reach the brokers of other zones through relays. */
export const RELAYED = {
  relays: { clients: 0, soakShare: 0 },
  pickSizes: (random) => {
    const sizes = SLOW_SIZES(random);
    return { ...sizes, settings: [...(sizes.settings ?? []), WITH_RELAYS] };
  },
} satisfies Partial<Scenario>;

export const QUEUE_SCENARIOS: readonly Scenario[] = [
  onOneBroker("long", { ...PLAIN, soakShare: 7 }, { pauseMs: 1_000, everyMs: 40_000, pickSizes: SLOW_SIZES }),
  onOneBroker("cleaned", { ...EVERYTHING, groups: 1, soakShare: 3 }, { partitions: 1, pauseMs: 500, everyMs: 20_000 }),
  onOneBroker(
    "clocks",
    { ...PLAIN, hasDelays: false, soakShare: 1 },
    { pauseMs: 1_000, everyMs: 30_000, actions: MIXED_SCENARIO.actions, largestSkewMs: 120_000, pickSizes: SLOW_SIZES },
  ),
  // The broker dies every few seconds, and clients are busy.
  onOneBroker("crashes", { ...EVERYTHING, topics: ["kept"] }, { pauseMs: 60, everyMs: 4_000 }),
  // Nothing breaks, so hardly a fetch is lost that could excuse a record.
  onOneBroker("calm", { ...EVERYTHING, members: 3 }, { pauseMs: 100, everyMs: 1e9, rates: CALM }),
  onShareHosts("hosts", { ...PLAIN, soakShare: 4 }, {}, { pauseMs: 1_000, pickSizes: SLOW_SIZES }),
  onShareHosts("hosts-cleaned", { ...EVERYTHING, groups: 1, soakShare: 3 }, {}, { partitions: 1, pauseMs: 500 }),
  // Strikes overlap all the time, and clients are busy.
  onShareHosts("storm", EVERYTHING, { commandEveryMs: 4_000 }, { everyMs: 4_000, pauseMs: 150 }),
  // Nothing breaks, and partitions move all the time.
  onShareHosts("moves", { ...EVERYTHING, topics: ["kept"] }, { strikes: {}, commandEveryMs: 1_500 }, { rates: CALM, pauseMs: 150 }),
  onShareHosts("relays", { ...PLAIN, soakShare: 2 }, { strikes: { ...ALL_KINDS.strikes, "cut-relay": 5 } }, { ...RELAYED, pauseMs: 1_000 }),
  onShareHosts(
    "relay-moves",
    { ...PLAIN, members: 3, lifeMs: 20_000 },
    { strikes: {}, commandEveryMs: 3_000 },
    { ...RELAYED, rates: CALM, partitions: 3, pauseMs: 150 },
  ),
];
