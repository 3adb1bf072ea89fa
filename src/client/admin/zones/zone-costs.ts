/** The part of `weir cluster cost` about zones: the fees for cross-zone traffic, and what compression and relays save. */
import {
  addPaths,
  type CostReportFields,
  getRemoteBytes,
  HIDDEN_TOPICS,
  type RecordPathFields,
  UNKNOWN_ZONE,
} from "../../../protocol/cost-report.ts";
import { adviseRelaying } from "./relay-advice.ts";
import {
  canRelay,
  type Direct,
  getLaneBytes,
  listParcelAdvice,
  type ParcelAdvice,
  type Relayed,
  sumDirect,
  sumRelayed,
} from "./relay-savings.ts";
import { listPlainWals, type PlainWals, sumWalStreams, type WalStreams } from "./wal-compression.ts";
import { compareWals, type WalChoice } from "./zone-bucket-costs.ts";
import { feeOf, hasZone, LEAST_ADVISED_DOLLARS, type ZoneReport } from "./zone-reports.ts";

/**
 * A topic counts as keyed if at least this share of its produced bytes are in records with keys. The key decides a record's partition, so
 * even rack-aware producers send such records across zones.
 */
const KEYED_SHARE = 0.1;
/**
 * The share of produced bytes that may cross zones while the producers still count as staying in their zone. Rack-aware producers send some
 * across while partitions move.
 */
const STRAY_SHARE = 0.05;
const NO_PATHS = { local: 0, crossed: 0, relayed: 0, unknown: 0 };

interface PairCost {
  readonly from: string;
  readonly to: string;
  clientBytes: number;
  brokerBytes: number;
  /** The monthly fee for the traffic from zone `from` to zone `to`. Null if either zone is unknown. */
  dollarsPerMonth: number | null;
}

/** Advice on how the producers of a topic can avoid cross-zone traffic. */
export interface ProducerAdvice {
  readonly name: string;
  /** The share of produced bytes that have keys, from 0 to 1. */
  readonly keyedShare: number;
  /**
   * The monthly cross-zone fee for the topic's produced bytes. Bytes that relays carry are included, as if they crossed zones directly.
   */
  readonly dollarsPerMonth: number;
  readonly advice: string;
}

/** Bytes of records by their way. */
export interface RecordWays {
  readonly produced: RecordPathFields;
  readonly fetched: RecordPathFields;
  /** The part of `fetched` that went to share groups. */
  readonly shareFetched: RecordPathFields;
  /** The part of `produced.crossed` and `fetched.crossed` that went over the lanes of relays. */
  readonly laneBytes: number;
}

export interface ZoneCosts {
  readonly dollarsPerMonth: number;
  /** The number of brokers whose cross-zone traffic is not counted, because they have no `broker.rack`. */
  readonly uncountedBrokers: number;
  /** The number of brokers with a zone that are missing from `relayed`, `direct` and their advice. Absent if there are none. */
  readonly brokersWithoutRelayFigures?: number;
  readonly pairs: readonly PairCost[];
  /** The topic with the most bytes for other zones is the first. */
  readonly topics: readonly (RecordWays & { readonly name: string })[];
  readonly allTopics: RecordWays;
  /** Advice on how each topic's producers can avoid cross-zone traffic. Topics that nothing was produced to are left out. */
  readonly producers: readonly ProducerAdvice[];
  readonly wal?: WalChoice;
  /** What the brokers have sent to WAL replicas on peers in other zones. Absent if they have compressed nothing. */
  readonly walStreams?: WalStreams;
  /** Why brokers do not compress those replicas. Absent if all do. */
  readonly plainWals?: readonly PlainWals[];
  /** Absent if nothing was relayed. */
  readonly relayed?: Relayed;
  /** Absent if no record has crossed zones without a relay. */
  readonly direct?: Direct;
  /** The steps that would bring more clients to relays. */
  readonly relayAdvice: readonly string[];
  /** The topics for which parcels would save real money, with the largest saving first. Absent if there are none. */
  readonly parcelAdvice?: readonly ParcelAdvice[];
}

/**
 * Sums the fees for cross-zone traffic over the brokers' reports, and estimates what relaying would save. Returns undefined if fewer than
 * two zones are known.
 */
export function sumZoneCosts(allReports: readonly CostReportFields[]): ZoneCosts | undefined {
  const reports = allReports.filter(hasZone);
  const pairs = sumPairs(reports);
  const zones = new Set([...reports.map((report) => report.zones.zone), ...pairs.flatMap(({ from, to }) => [from, to])]);
  zones.delete(UNKNOWN_ZONE);
  if (zones.size < 2) return undefined;
  const topics = sumTopics(reports);
  const [wal, walStreams, plainWals] = [compareWals(reports), sumWalStreams(reports), listPlainWals(reports)];
  const ofRelays = reports.filter(canRelay);
  const [relayed, direct] = [sumRelayed(ofRelays), sumDirect(ofRelays, zones.size)];
  const parcelAdvice = listParcelAdvice(ofRelays, zones.size, relayed);
  const wouldPay = (direct?.wouldSaveDollarsPerMonth ?? 0) >= LEAST_ADVISED_DOLLARS || parcelAdvice.length > 0;
  return {
    dollarsPerMonth: pairs.reduce((total, pair) => total + (pair.dollarsPerMonth ?? 0), 0),
    uncountedBrokers: allReports.length - reports.length,
    ...(ofRelays.length < reports.length && { brokersWithoutRelayFigures: reports.length - ofRelays.length }),
    pairs,
    topics,
    allTopics: topics.reduce(addWays, NO_WAYS),
    producers: listProducers(reports),
    ...(wal && { wal }),
    ...(walStreams && { walStreams }),
    ...(plainWals.length > 0 && { plainWals }),
    ...(relayed && { relayed }),
    ...(direct && { direct }),
    relayAdvice: adviseRelaying(ofRelays, wouldPay),
    ...(parcelAdvice.length > 0 && { parcelAdvice }),
  };
}

const NO_WAYS: RecordWays = { produced: NO_PATHS, fetched: NO_PATHS, shareFetched: NO_PATHS, laneBytes: 0 };

function addWays(left: RecordWays, right: RecordWays): RecordWays {
  return {
    produced: addPaths(left.produced, right.produced),
    fetched: addPaths(left.fetched, right.fetched),
    shareFetched: addPaths(left.shareFetched, right.shareFetched),
    laneBytes: left.laneBytes + right.laneBytes,
  };
}

function sumTopics(reports: readonly ZoneReport[]): ZoneCosts["topics"] {
  const byName = new Map<string, ZoneCosts["topics"][number]>();
  for (const topic of reports.flatMap(({ zones }) => zones.topics)) {
    const { name, produced, fetched, shareFetched = NO_PATHS } = topic;
    const ways = { produced, fetched: addPaths(fetched, shareFetched), shareFetched, laneBytes: getLaneBytes(topic) };
    byName.set(name, { name, ...addWays(byName.get(name) ?? NO_WAYS, ways) });
  }
  const rank = ({ produced, fetched }: RecordWays): number => getRemoteBytes(produced) + getRemoteBytes(fetched);
  return [...byName.values()].sort((left, right) => rank(right) - rank(left) || left.name.localeCompare(right.name));
}

function sumPairs(reports: readonly ZoneReport[]): readonly PairCost[] {
  const pairs = new Map<string, PairCost>();
  for (const report of reports) {
    for (const { from, to, kind, bytes } of report.zones.pairs) {
      const key = JSON.stringify([from, to]);
      const isKnown = from !== UNKNOWN_ZONE && to !== UNKNOWN_ZONE;
      const pair = pairs.get(key) ?? { from, to, clientBytes: 0, brokerBytes: 0, dollarsPerMonth: isKnown ? 0 : null };
      pairs.set(key, pair);
      pair[kind === "clients" ? "clientBytes" : "brokerBytes"] += bytes;
      if (pair.dollarsPerMonth !== null && from !== to) pair.dollarsPerMonth += feeOf(bytes, report);
    }
  }
  const rank = (pair: PairCost): number => Number(pair.dollarsPerMonth === null);
  return [...pairs.values()].sort((a, b) => rank(a) - rank(b) || a.from.localeCompare(b.from) || a.to.localeCompare(b.to));
}

function listProducers(reports: readonly ZoneReport[]): readonly ProducerAdvice[] {
  const byName = new Map<string, { produced: RecordPathFields; keyedBytes: number; laneBytes: number; dollarsPerMonth: number }>();
  for (const report of reports) {
    for (const { name, produced, keyedBytes, onLanes } of report.zones.topics) {
      // This row gets no advice, because it mixes topics with and without keys.
      if (name === HIDDEN_TOPICS) continue;
      const sum = byName.getOrInsert(name, { produced: NO_PATHS, keyedBytes: 0, laneBytes: 0, dollarsPerMonth: 0 });
      sum.produced = addPaths(sum.produced, produced);
      sum.keyedBytes += keyedBytes;
      sum.laneBytes += onLanes?.produced ?? 0;
      sum.dollarsPerMonth += feeOf(getRemoteBytes(produced), report);
    }
  }
  const rows = [...byName].flatMap(([name, { produced, keyedBytes, laneBytes, dollarsPerMonth }]) => {
    const bytes = produced.local + getRemoteBytes(produced) + produced.unknown;
    if (bytes === 0) return [];
    const keyedShare = keyedBytes / bytes;
    const advice = adviseProducers(produced, keyedShare >= KEYED_SHARE, laneBytes, dollarsPerMonth);
    return [{ name, keyedShare, dollarsPerMonth, advice }];
  });
  return rows.sort((left, right) => right.dollarsPerMonth - left.dollarsPerMonth || left.name.localeCompare(right.name));
}

/** Rack-aware producers are recommended also with relays, because their records need not cross zones at all. */
function adviseProducers(produced: RecordPathFields, isKeyed: boolean, laneBytes: number, dollarsPerMonth: number): string {
  const knownBytes = produced.local + getRemoteBytes(produced);
  if (knownBytes === 0) return "the zone of its producers is unknown";
  if (getRemoteBytes(produced) <= STRAY_SHARE * knownBytes) return "they stay in their zone";
  if (dollarsPerMonth < LEAST_ADVISED_DOLLARS) return "none: the fee is too small";
  if (!isKeyed) return "no keys: use rack-aware producers";
  return produced.crossed - laneBytes <= STRAY_SHARE * knownBytes ? "keyed: they use relays" : "keyed: only relays can lower the fee";
}
