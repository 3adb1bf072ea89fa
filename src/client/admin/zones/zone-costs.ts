/**
 * The part of `weir cluster cost` about zones: the fees for cross-zone traffic, and what relaying would save for each topic. With relaying,
 * a client talks to a broker in its own zone, and records pass between zones through temporary objects (parcels) instead of the network.
 *
 * The saving is the cross-zone fee for the records that cross zones or are relayed, minus the cost of their parcels. A parcel costs one
 * PUT, and one GET from each other zone. Topics share parcels, so relaying may pay for all topics together even if it does not for one
 * alone. With `zone.buckets`, parcels have the prices of those buckets, which also bill their bytes.
 */
import {
  addPaths,
  type CostReportFields,
  GIGABYTE,
  type ParcelCountFields,
  perMonth,
  type RecordPathFields,
  type TopicZoneFields,
  UNKNOWN_ZONE,
} from "../../../protocol/cost-report.ts";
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

type Mode = keyof ParcelCountFields;
type ByMode = Readonly<Record<Mode, number>>;
type ZoneReport = CostReportFields & Required<Pick<CostReportFields, "zones">>;

interface PairCost {
  readonly from: string;
  readonly to: string;
  clientBytes: number;
  brokerBytes: number;
  /** The monthly fee for the traffic from zone `from` to zone `to`. Null if either zone is unknown. */
  dollarsPerMonth: number | null;
}

export interface Relaying {
  readonly produced: RecordPathFields;
  readonly fetched: RecordPathFields;
  /** The part of `fetched` that went to share groups. Relaying through the object store cannot save the cross-zone fees for these bytes. */
  readonly shareFetched: RecordPathFields;
  readonly parcelDollarsPerMonth: ByMode;
  /**
   * The dollars per month that relaying records through the object store saves, for each mode of `weir.zone.relay` ("reads" and "all"). It
   * is negative if the object store costs more than the cross-zone fees.
   */
  readonly savedDollarsPerMonth: ByMode;
}

/** Advice on how the producers of a topic can avoid cross-zone traffic. */
export interface ProducerAdvice {
  readonly name: string;
  /** The share of produced bytes that have keys, from 0 to 1. */
  readonly keyedShare: number;
  /**
   * The monthly cross-zone fee for the topic's produced bytes. Bytes that are now relayed through the object store are included, as if they
   * crossed zones directly.
   */
  readonly dollarsPerMonth: number;
  readonly advice: string;
}

export interface ZoneCosts {
  readonly dollarsPerMonth: number;
  /** The number of brokers whose cross-zone traffic is not counted, because they have no `broker.rack` or run an earlier release. */
  readonly uncountedBrokers: number;
  readonly pairs: readonly PairCost[];
  /**
   * For each topic, what it would cost and save to relay its records between zones through temporary objects in the bucket. Each topic is
   * priced as if it were the only relayed one, and so shared no objects with other topics.
   */
  readonly topics: readonly (Relaying & Pick<TopicZoneFields, "name" | "relay"> & { readonly advice: string })[];
  readonly allTopics: Relaying;
  /** Advice on how each topic's producers can avoid cross-zone traffic. Topics that nothing was produced to are left out. */
  readonly producers: readonly ProducerAdvice[];
  readonly wal?: WalChoice;
  /** The costs and savings of the topics that are relayed now, in dollars a month. Absent if nothing was relayed. */
  readonly relayed?: { readonly parcels: number; readonly savedFees: number };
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
  const estimate = (report: ZoneReport, topics: readonly TopicZoneFields[], parcels: ParcelCountFields): Relaying =>
    estimateRelaying(report, topics, parcels, zones.size - 1);
  const allTopics = reports.map((report) => estimate(report, report.zones.topics, report.zones.parcels)).reduce(addRelaying);
  const byName = new Map<string, Relaying & Pick<TopicZoneFields, "name" | "relay">>();
  for (const report of reports) {
    for (const topic of report.zones.topics) {
      const [own, before] = [estimate(report, [topic], topic.parcels), byName.get(topic.name)];
      byName.set(topic.name, { name: topic.name, relay: topic.relay, ...(before === undefined ? own : addRelaying(before, own)) });
    }
  }
  const topics = [...byName.values()].sort((left, right) => bestSaving(right) - bestSaving(left) || left.name.localeCompare(right.name));
  const paysTogether = bestSaving(allTopics) > Math.max(0, topics[0] === undefined ? 0 : bestSaving(topics[0]));
  const wal = compareWals(reports);
  const relayed = sumRelayed(reports, zones.size - 1);
  return {
    dollarsPerMonth: pairs.reduce((total, pair) => total + (pair.dollarsPerMonth ?? 0), 0),
    uncountedBrokers: allReports.length - reports.length,
    pairs,
    topics: topics.map((topic) => ({ ...topic, advice: advise(topic, paysTogether ? bestMode(allTopics) : undefined) })),
    allTopics,
    producers: listProducers(reports),
    ...(wal && { wal }),
    ...(relayed && { relayed }),
  };
}

const feeOf = (bytes: number, report: ZoneReport): number => perMonth((bytes / GIGABYTE) * report.zones.price, report);
const byMode = (get: (mode: Mode) => number): ByMode => ({ reads: get("reads"), all: get("all") });
const remoteBytes = ({ crossed, relayed }: RecordPathFields): number => crossed + relayed;
const bestMode = ({ savedDollarsPerMonth: saved }: Relaying): Mode => (saved.all > saved.reads ? "all" : "reads");
const bestSaving = (relaying: Relaying): number => relaying.savedDollarsPerMonth[bestMode(relaying)];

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

function estimateRelaying(report: ZoneReport, topics: readonly TopicZoneFields[], parcels: ParcelCountFields, readers: number): Relaying {
  const sum = (direction: "produced" | "fetched" | "shareFetched"): RecordPathFields =>
    topics.reduce((total, topic) => addPaths(total, topic[direction]), { local: 0, crossed: 0, relayed: 0, unknown: 0 });
  const [produced, fetched] = [sum("produced"), sum("fetched")];
  const bytes = { reads: remoteBytes(fetched), all: remoteBytes(fetched) + remoteBytes(produced) };
  const parcelDollarsPerMonth = byMode((mode) => priceParcels(report, parcels[mode], bytes[mode], readers));
  const savedDollarsPerMonth = byMode((mode) => feeOf(bytes[mode], report) - parcelDollarsPerMonth[mode]);
  const shareFetched = sum("shareFetched");
  return { produced, fetched: addPaths(fetched, shareFetched), shareFetched, parcelDollarsPerMonth, savedDollarsPerMonth };
}

/**
 * Returns the monthly cost in dollars of `count` parcels, the temporary objects that carry relayed records between zones. They have `bytes`
 * in total, and each is read from `readers` other zones.
 */
function priceParcels(report: ZoneReport, count: number, bytes: number, readers: number): number {
  const fast = report.zoneBuckets?.hasParcels === true ? report.zoneBuckets.prices : undefined;
  const { writes, reads } = fast ?? report.prices;
  const bytePrice = fast === undefined ? 0 : (fast.writtenGb + fast.readGb + fast.crossedGb) / GIGABYTE;
  return perMonth((count * (writes + readers * reads)) / 1_000 + bytes * bytePrice, report);
}

function sumRelayed(reports: readonly ZoneReport[], readers: number): ZoneCosts["relayed"] {
  const sum = { parcels: 0, savedFees: 0 };
  let totalBytes = 0;
  for (const report of reports) {
    let [count, bytes] = [0, 0];
    for (const { produced, fetched, parcels } of report.zones.topics) {
      if (produced.relayed + fetched.relayed > 0) count += parcels[produced.relayed > 0 ? "all" : "reads"];
      bytes += produced.relayed + fetched.relayed;
    }
    sum.parcels += priceParcels(report, Math.min(count, report.zones.parcels.all), bytes, readers);
    sum.savedFees += feeOf(bytes, report);
    totalBytes += bytes;
  }
  return totalBytes === 0 ? undefined : sum;
}

function addRelaying(left: Relaying, right: Relaying): Relaying {
  return {
    produced: addPaths(left.produced, right.produced),
    fetched: addPaths(left.fetched, right.fetched),
    shareFetched: addPaths(left.shareFetched, right.shareFetched),
    parcelDollarsPerMonth: byMode((mode) => left.parcelDollarsPerMonth[mode] + right.parcelDollarsPerMonth[mode]),
    savedDollarsPerMonth: byMode((mode) => left.savedDollarsPerMonth[mode] + right.savedDollarsPerMonth[mode]),
  };
}

/**
 * Returns advice on whether it would save money to relay one topic's records through the object store. `together` is the relay mode, if
 * any, that saves more when all topics use it than any one topic saves alone.
 */
function advise(topic: Relaying & Pick<TopicZoneFields, "relay">, together: Mode | undefined): string {
  const { relay, savedDollarsPerMonth: saved } = topic;
  const paths = addPaths(topic.produced, topic.fetched);
  if (remoteBytes(paths) === 0) return paths.unknown > 0 ? "the zone of its clients is unknown" : "nothing crosses";
  if (remoteBytes(paths) === remoteBytes(topic.shareFetched)) return "only share groups cross, and relaying cannot save that";
  const present = relay === "reads" || relay === "all" ? relay : undefined;
  const savedNow = present === undefined ? 0 : saved[present];
  if (bestSaving(topic) > 0) {
    return savedNow === bestSaving(topic) ? `${present} pays` : `${bestMode(topic)} would pay${savedNow > 0 ? " more" : ""}`;
  }
  if (together === "all" || (together === "reads" && remoteBytes(topic.fetched) > remoteBytes(topic.shareFetched))) {
    return `${together} ${together === present ? "pays" : "would pay"} if all topics use it`;
  }
  return present === undefined ? "relaying would not pay" : `${present} does not pay`;
}

function listProducers(reports: readonly ZoneReport[]): readonly ProducerAdvice[] {
  const byName = new Map<string, Pick<TopicZoneFields, "relay" | "produced"> & { keyedBytes: number; dollarsPerMonth: number }>();
  for (const report of reports) {
    for (const { name, relay, produced, keyedBytes } of report.zones.topics) {
      // A row without `relay` is the sum of the topics that the user may not describe. It gets no advice, because it mixes topics with and
      // without keys.
      if (keyedBytes === undefined || relay === null) continue;
      const before = byName.get(name);
      byName.set(name, {
        relay,
        produced: addPaths(produced, before?.produced),
        keyedBytes: keyedBytes + (before?.keyedBytes ?? 0),
        dollarsPerMonth: feeOf(remoteBytes(produced), report) + (before?.dollarsPerMonth ?? 0),
      });
    }
  }
  const rows = [...byName].flatMap(([name, { relay, produced, keyedBytes, dollarsPerMonth }]) => {
    const bytes = produced.local + remoteBytes(produced) + produced.unknown;
    if (bytes === 0) return [];
    const keyedShare = keyedBytes / bytes;
    const isFree = remoteBytes(produced) > 0 && dollarsPerMonth === 0;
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
  const knownBytes = produced.local + remoteBytes(produced);
  if (knownBytes === 0) return "the zone of its producers is unknown";
  if (remoteBytes(produced) <= STRAY_SHARE * knownBytes) return "they stay in their zone";
  if (isKeyed) return isRelayed ? "keyed: all keeps them in their zone" : "keyed: only all keeps them in their zone";
  return isRelayed ? "no keys: use rack-aware producers instead of all, which defeats them" : "no keys: use rack-aware producers";
}
