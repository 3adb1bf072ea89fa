/** The scenarios with relays. Hosts lie in three zones, so with four or five hosts some zones have two brokers. */
import type { SeededRandom } from "../../unit/support/seeded-random.ts";
import type { HostsPlan, StrikeName } from "../faults/hosts/host-nemesis.ts";
import { ALL_KINDS, onHosts, pickHostSizes, WITH_DEVICE } from "../machines/scenarios.ts";
import type { Scenario } from "../scenarios.ts";
import { type RelaysPlan, ZONES } from "../workloads/zones/sim-zones.ts";
import { CALM } from "../world/faults.ts";
import { WITH_RELAYS } from "../world/relay-ports.ts";
import type { Sizes } from "../world/sim-world.ts";

export const AT_RELAYS = {
  "parcels-delayed": 5,
  "parcels-refused": 3,
  "parcels-lost": 3,
  "parcels-damaged": 3,
  "pieces-damaged": 3,
  "streams-cut": 3,
  "relay-stops": 5,
  "cut-relay": 5,
  "cut-zone": 3,
  "lose-zone": 3,
  "bucket-outage": 3,
  kill: 3,
} satisfies HostsPlan["strikes"];

const AIMED = { "relay-stops": 1, "moves-back": 1 } satisfies HostsPlan["strikes"];

/** Each must have struck often in a soak. */
export const REQUIRED_STRIKES = [...Object.keys({ ...AT_RELAYS, ...AIMED }), "lose", "zombie"] as readonly StrikeName[];

/** Values of `zone.price` with which the simulator's small loads always take lanes, always take parcels, or change their way. */
export const PRICES = { lanes: [0.02], parcels: [1_000], changing: [10, 20, 40] } as const;
const ANY_PRICE = [...PRICES.lanes, ...PRICES.lanes, ...PRICES.parcels, ...PRICES.parcels, ...PRICES.changing];

export function pickZoneSizes(random: SeededRandom, prices: readonly number[] = ANY_PRICE): Sizes {
  const sizes = pickHostSizes(random);
  const relaying = [WITH_RELAYS, `zone.parcel.ms=${random.pick([0, 20, 100, 100, 300])}`];
  const price = random.pick(prices);
  // Records never take parcels at the true price, so those seeds have the default.
  const ways = [`zone.price=${price}`, ...(price === PRICES.lanes[0] ? [] : ["zone.parcels=true"])];
  return { ...sizes, settings: [...(sizes.settings ?? []), ...relaying, ...ways] };
}

/** Objects are cleaned and merged every few seconds, so the ranges that an owner names are soon replaced. */
function pickZoneChangelogSizes(random: SeededRandom): Sizes {
  const sizes = pickZoneSizes(random);
  const cleaning = ["log.cleaner.backoff.ms=1000", "log.retention.check.interval.ms=3000", "merge.interval.ms=6000"];
  const settings = [...(sizes.settings ?? []).filter((setting) => !setting.startsWith("merge.")), ...cleaning];
  return { ...sizes, uploadIntervalMs: random.pick([1_000, 2_000]), checkpointBatches: random.pick([1, 10]), settings };
}

const priced = (prices: readonly number[]): Partial<Scenario> => ({ pickSizes: (random) => pickZoneSizes(random, prices) });

const NO_GROUPS = { members: 0, subscribers: 0 };
const ONLY_LOGS = { ...NO_GROUPS, transactionWorkers: 0 };

function inZones(name: string, plan: Partial<HostsPlan>, relays: RelaysPlan, changes: Partial<Scenario> = {}): Scenario {
  const hosts = { kinds: ALL_KINDS.kinds, strikes: { ...WITH_DEVICE, ...AT_RELAYS }, count: 4, zones: ZONES, ...plan, soakShare: 0 };
  const own = { name: `zones-${name}`, relays, producers: 0, consumers: 0, partitions: 3, everyMs: 20_000, pickSizes: pickZoneSizes };
  return onHosts(name, hosts, { ...own, ...changes });
}

/** One strike again and again, with no other faults. It is for planted bugs. */
function underOneStrike(name: StrikeName, prices: readonly number[]): Scenario {
  const plan = { strikes: { [name]: 1 }, takesTurns: true, commandEveryMs: 60_000 };
  const changes = { ...ONLY_LOGS, everyMs: 1_000, pauseMs: 200, rates: { ...CALM }, ...priced(prices) };
  return inZones(name, plan, { clients: 1, soakShare: 0 }, changes);
}

const CHANGING = { clients: 1, changeEveryMs: 40_000 };
const PIPELINED = { clients: 1, changeEveryMs: 20_000, librdkafkaPercent: 75 };

export const ZONE_SCENARIOS: readonly Scenario[] = [
  inZones("long", { count: 3, kinds: ["s3", "device"] }, { ...CHANGING, soakShare: 8 }, { ...ONLY_LOGS, partitions: 2 }),
  inZones("logs", {}, { ...CHANGING, soakShare: 4 }, ONLY_LOGS),
  inZones("transactions", {}, { ...CHANGING, soakShare: 3 }, NO_GROUPS),
  inZones("groups", { count: 5, strikes: { ...ALL_KINDS.strikes, ...AT_RELAYS } }, { ...CHANGING, clients: 2, soakShare: 1 }),
  inZones(
    "compaction",
    {},
    { ...CHANGING, soakShare: 2 },
    {
      ...ONLY_LOGS,
      changelogClients: 2,
      changesChangelogs: true,
      largestSkewMs: 0,
      partitions: 2,
      pauseMs: 300,
      pickSizes: pickZoneChangelogSizes,
    },
  ),
  inZones("aimed", { strikes: AIMED, takesTurns: true }, { clients: 1, soakShare: 1 }, { ...ONLY_LOGS, everyMs: 3_000 }),
  // Strikes overlap all the time, and clients are busy.
  inZones(
    "storm",
    { count: 5, commandEveryMs: 6_000 },
    { clients: 2, changeEveryMs: 8_000, soakShare: 0 },
    { ...NO_GROUPS, everyMs: 4_000, pauseMs: 100, leisure: 2 },
  ),
  // Nothing breaks. Partitions move and relays come and go, and answers must come in time.
  inZones(
    "calm",
    { strikes: {}, commandEveryMs: 4_000 },
    { clients: 2, changeEveryMs: 6_000, soakShare: 0 },
    { ...NO_GROUPS, rates: CALM, pauseMs: 100 },
  ),
  // Nothing breaks, and the addresses of brokers change every few seconds.
  inZones(
    "addresses",
    { strikes: {}, commandEveryMs: 60_000 },
    { clients: 3, changeEveryMs: 1_000, soakShare: 0 },
    { ...ONLY_LOGS, rates: CALM, pauseMs: 50 },
  ),
  // Partitions move all the time under librdkafka's producers, with and without relays.
  inZones("pipelines", { commandEveryMs: 3_000 }, { ...PIPELINED, soakShare: 3 }, { ...ONLY_LOGS, everyMs: 12_000, pauseMs: 300 }),
  inZones(
    "pipelines-calm",
    { count: 3, strikes: {}, commandEveryMs: 1_500 },
    { ...PIPELINED, librdkafkaPercent: 100, soakShare: 0 },
    { ...ONLY_LOGS, rates: CALM, pauseMs: 200 },
  ),
  // The load is at the break-even of parcels, and several consumers of a zone read the same records.
  inZones(
    "ways",
    { count: 3, kinds: ["peer", "s3"], strikes: { "parcels-delayed": 2, "pieces-damaged": 1, "streams-cut": 1 } },
    { clients: 3, soakShare: 3 },
    { ...ONLY_LOGS, everyMs: 8_000, pauseMs: 300, ...priced(PRICES.changing) },
  ),
  ...(["parcels-delayed", "parcels-damaged", "relay-stops"] as const).map((name) => underOneStrike(name, PRICES.parcels)),
  underOneStrike("pieces-damaged", PRICES.lanes),
];
