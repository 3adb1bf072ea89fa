/** The part of `weir cluster cost` about zones: the fees for cross-zone traffic, and what compression and relays save. */
import {
  addPaths,
  type CostReportFields,
  getRemoteBytes,
  type RecordPathFields,
  type StreamCountFields,
  type TopicZoneFields,
  UNKNOWN_ZONE,
} from "../../../protocol/cost-report.ts";
import {
  addRelaying,
  adviseRelaying,
  feeOf,
  getBestSaving,
  NO_RELAYING,
  type Relayed,
  type Relaying,
  RelaySavings,
  sumOf,
  sumStreams,
  type ZoneReport,
} from "./relay-savings.ts";
import { compareWals, type WalChoice } from "./zone-bucket-costs.ts";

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
/** A smaller monthly saving is not worth a slower topic, so that topic is not named. */
const LEAST_PARCEL_DOLLARS = 10;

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

/** What `weir.zone.parcels=true` would change for a relayed topic that has `false`. */
export interface ParcelAdvice {
  readonly name: string;
  readonly savedDollarsPerMonth: number;
  /** About how much longer each relayed write and read would take, at the slowest broker that would use parcels. */
  readonly addedLatencyMs: number;
}

export interface ZoneCosts {
  readonly dollarsPerMonth: number;
  /** The number of brokers whose cross-zone traffic is not counted, because they have no `broker.rack`. */
  readonly uncountedBrokers: number;
  readonly pairs: readonly PairCost[];
  /** For each topic, what relays save or would save. */
  readonly topics: readonly (Relaying & Pick<TopicZoneFields, "name" | "relay"> & { readonly advice: string })[];
  readonly allTopics: Relaying;
  /** Advice on how each topic's producers can avoid cross-zone traffic. Topics that nothing was produced to are left out. */
  readonly producers: readonly ProducerAdvice[];
  /** The topics for which parcels would save real money, with the largest saving first. Absent if there are none. */
  readonly parcelAdvice?: readonly ParcelAdvice[];
  readonly wal?: WalChoice;
  /** Absent if nothing was relayed. */
  readonly relayed?: Relayed;
  /** What the brokers have sent to WAL replicas on peers in other zones. Absent if they have compressed nothing. */
  readonly walStreams?: StreamCountFields & { readonly savedDollarsPerMonth: number };
}

/**
 * Sums the fees for cross-zone traffic over the brokers' reports, and estimates what relaying would save. Returns undefined if fewer than
 * two zones are known.
 */
export function sumZoneCosts(allReports: readonly CostReportFields[]): ZoneCosts | undefined {
  const reports = allReports.filter((report): report is ZoneReport => report.zones !== undefined);
  const pairs = sumPairs(reports);
  const zones = new Set([...reports.map((report) => report.zones.zone), ...pairs.flatMap(({ from, to }) => [from, to])]);
  zones.delete(UNKNOWN_ZONE);
  if (zones.size < 2) return undefined;
  const savings = new RelaySavings(reports, zones.size);
  const byName = new Map<string, Relaying & Pick<TopicZoneFields, "name" | "relay">>();
  for (const report of reports) {
    for (const topic of report.zones.topics) {
      const { name, relay } = topic;
      byName.set(name, { name, relay, ...addRelaying(byName.get(name) ?? NO_RELAYING, savings.price(report, topic)) });
    }
  }
  const topics = [...byName.values()].sort(
    (left, right) => getBestSaving(right) - getBestSaving(left) || left.name.localeCompare(right.name),
  );
  const [wal, walStreams, { relayed }] = [compareWals(reports), sumWalStreams(reports), savings];
  const parcelAdvice = listParcelAdvice(reports, savings);
  return {
    dollarsPerMonth: pairs.reduce((total, pair) => total + (pair.dollarsPerMonth ?? 0), 0),
    uncountedBrokers: allReports.length - reports.length,
    pairs,
    topics: topics.map((topic) => ({ ...topic, advice: adviseRelaying(topic) })),
    allTopics: topics.reduce(addRelaying, NO_RELAYING),
    producers: listProducers(reports),
    ...(parcelAdvice.length > 0 && { parcelAdvice }),
    ...(wal && { wal }),
    ...(relayed && { relayed }),
    ...(walStreams && { walStreams }),
  };
}

function listParcelAdvice(reports: readonly ZoneReport[], savings: RelaySavings): readonly ParcelAdvice[] {
  const byName = new Map<string, ParcelAdvice>();
  for (const report of reports) {
    const { topics, parcelDelay } = report.zones;
    for (const topic of topics) {
      const saved = savings.priceAllowingParcels(report, topic);
      if (saved === 0) continue;
      const before = byName.get(topic.name);
      byName.set(topic.name, {
        name: topic.name,
        savedDollarsPerMonth: saved + (before?.savedDollarsPerMonth ?? 0),
        addedLatencyMs: Math.max(parcelDelay.intervalMs + parcelDelay.requestsMs, before?.addedLatencyMs ?? 0),
      });
    }
  }
  return [...byName.values()]
    .filter(({ savedDollarsPerMonth }) => savedDollarsPerMonth >= LEAST_PARCEL_DOLLARS)
    .sort((left, right) => right.savedDollarsPerMonth - left.savedDollarsPerMonth || left.name.localeCompare(right.name));
}

function sumWalStreams(reports: readonly ZoneReport[]): ZoneCosts["walStreams"] {
  const counts = sumStreams(reports.map(({ zones }) => zones.walStream));
  const getSaved = (report: ZoneReport): number => {
    const { bytes = 0, sentBytes = 0 } = report.zones.walStream ?? {};
    return feeOf(bytes - sentBytes, report);
  };
  return counts.sentBytes < counts.bytes ? { ...counts, savedDollarsPerMonth: sumOf(reports, getSaved) } : undefined;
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
  const byName = new Map<string, Pick<TopicZoneFields, "relay" | "produced"> & { keyedBytes: number; dollarsPerMonth: number }>();
  for (const report of reports) {
    for (const { name, relay, produced, keyedBytes } of report.zones.topics) {
      // A row without `relay` is the sum of the topics that the user may not describe. It gets no advice, because it mixes topics with and
      // without keys.
      if (relay === null) continue;
      const before = byName.get(name);
      byName.set(name, {
        relay,
        produced: addPaths(produced, before?.produced),
        keyedBytes: keyedBytes + (before?.keyedBytes ?? 0),
        dollarsPerMonth: feeOf(getRemoteBytes(produced), report) + (before?.dollarsPerMonth ?? 0),
      });
    }
  }
  const rows = [...byName].flatMap(([name, { relay, produced, keyedBytes, dollarsPerMonth }]) => {
    const bytes = produced.local + getRemoteBytes(produced) + produced.unknown;
    if (bytes === 0) return [];
    const keyedShare = keyedBytes / bytes;
    const isFree = getRemoteBytes(produced) > 0 && dollarsPerMonth === 0;
    const advice = isFree ? "crossing zones costs nothing" : adviseProducers(produced, keyedShare >= KEYED_SHARE, relay === "all");
    return [{ name, keyedShare, dollarsPerMonth, advice }];
  });
  return rows.sort((left, right) => right.dollarsPerMonth - left.dollarsPerMonth || left.name.localeCompare(right.name));
}

/**
 * Returns the advice on how a topic's producers can avoid cross-zone traffic. Without keys, it recommends rack-aware producers instead of
 * the relay mode `all`. The two do not work together, because with `all`, Metadata names a broker of the client's zone as the leader of
 * every partition. A rack-aware producer then takes all partitions for local ones.
 */
function adviseProducers(produced: RecordPathFields, isKeyed: boolean, isRelayed: boolean): string {
  const knownBytes = produced.local + getRemoteBytes(produced);
  if (knownBytes === 0) return "the zone of its producers is unknown";
  if (getRemoteBytes(produced) <= STRAY_SHARE * knownBytes) return "they stay in their zone";
  if (isKeyed) return isRelayed ? "keyed: all keeps them in their zone" : "keyed: only all keeps them in their zone";
  return isRelayed ? "no keys: use rack-aware producers instead of all, which defeats them" : "no keys: use rack-aware producers";
}
