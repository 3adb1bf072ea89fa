/**
 * What relays and parcels save, or would save, in dollars a month. Bytes that relays have carried are priced by the way that they really
 * took. Other bytes between zones are priced by the way that a relay would take. That is the lane, or a parcel if the topic allows parcels
 * and they are cheaper.
 */
import {
  addPaths,
  GIGABYTE,
  getRemoteBytes,
  HIDDEN_TOPICS,
  LEAST_PARCEL_SAVING,
  perMonth,
  type RelayingFields,
  type TopicZoneFields,
} from "../../../protocol/cost-report.ts";
import { feeOf, sumOf, sumStreams, type ZoneReport } from "./zone-reports.ts";

export type RelayReport = ZoneReport & { readonly zones: { readonly relaying: RelayingFields } };

/** What the relays have done since the brokers started. The first two fields are dollars a month. */
export interface Relayed {
  readonly parcels: number;
  readonly savedFees: number;
  /** Bytes of records by their way. `failedBytes` is the part of `laneBytes` that parcels should have carried. */
  readonly bucketBytes: number;
  readonly laneBytes: number;
  readonly failedBytes: number;
  /** What `laneBytes` took between zones, compressed and without repeated batches. */
  readonly sentBytes: number;
}

/** The records that have crossed zones between a client and their leader, without a relay. */
export interface Direct {
  readonly bytes: number;
  /** It counts a record once for each group, although a lane sends it once for a zone. */
  readonly wouldSaveDollarsPerMonth: number;
}

/** What `weir.zone.parcels=true` would change for a topic that has `false`. */
export interface ParcelAdvice {
  readonly name: string;
  /** The saving beside that of lanes. */
  readonly savedDollarsPerMonth: number;
  /** About how much longer each relayed write and read would take, at the slowest broker that would use parcels. */
  readonly addedLatencyMs: number;
}

/** A smaller monthly saving is not worth a slower topic, so that topic is not named. */
const LEAST_PARCEL_DOLLARS = 10;

export const canRelay = (report: ZoneReport): report is RelayReport => report.zones.relaying !== undefined;

export const getLaneBytes = (topic: TopicZoneFields): number => getLaneBytesForParcels(topic) + (topic.onLanes?.shareFetched ?? 0);

export const getDirectBytes = (topic: TopicZoneFields): number =>
  topic.produced.crossed + topic.fetched.crossed + (topic.shareFetched?.crossed ?? 0) - getLaneBytes(topic);

/** These three leave out the records of share groups, which never take parcels. */
const getLaneBytesForParcels = ({ onLanes }: TopicZoneFields): number => (onLanes?.produced ?? 0) + (onLanes?.fetched ?? 0);
const getDirectBytesForParcels = (topic: TopicZoneFields): number =>
  topic.produced.crossed + topic.fetched.crossed - getLaneBytesForParcels(topic);
const getRemoteBytesForParcels = ({ produced, fetched }: TopicZoneFields): number => getRemoteBytes(addPaths(produced, fetched));

/**
 * Returns undefined if nothing was relayed. A relay sends the records of producers, and their owner counts them. So a real ratio exists only
 * for the whole cluster.
 */
export function sumRelayed(reports: readonly RelayReport[]): Relayed | undefined {
  const sum = (field: "bucketBytes" | "laneBytes" | "repeatedBytes" | "failedBytes") =>
    sumOf(reports, ({ zones }) => zones.relaying[field]);
  const [bucketBytes, laneBytes] = [sum("bucketBytes"), sum("laneBytes")];
  if (bucketBytes + laneBytes === 0) return undefined;
  const streams = sumStreams(reports.map(({ zones }) => zones.relaying));
  const onceBytes = Math.max(0, laneBytes - sum("repeatedBytes"));
  const sentBytes = Math.round(onceBytes * (streams.bytes === 0 ? 1 : Math.min(1, streams.sentBytes / streams.bytes)));
  const savedShare = 1 - sentBytes / (laneBytes || 1);
  const getSaved = (report: RelayReport) => feeOf(report.zones.relaying.bucketBytes + report.zones.relaying.laneBytes * savedShare, report);
  const parcels = sumOf(reports, (report) => perMonth(report.zones.relaying.parcelDollars, report));
  return { parcels, savedFees: sumOf(reports, getSaved), bucketBytes, laneBytes, failedBytes: sum("failedBytes"), sentBytes };
}

/** Returns undefined if no record has crossed zones without a relay. */
export function sumDirect(reports: readonly RelayReport[], zoneCount: number): Direct | undefined {
  const countBytes = ({ zones }: RelayReport): number => sumOf(zones.topics, getDirectBytes);
  const getSaving = (report: RelayReport): number => {
    const { topics, relaying } = report.zones;
    const allowing = topics.filter(({ allowsParcels }) => allowsParcels === true);
    const bytes = sumOf(allowing, getDirectBytesForParcels);
    const byParcels = new ParcelPricing(report, zoneCount).getSaving(bytes, feeOf(bytes * relaying.laneShare, report));
    return feeOf(countBytes(report) * (1 - relaying.laneShare), report) + byParcels;
  };
  const bytes = sumOf(reports, countBytes);
  return bytes === 0 ? undefined : { bytes, wouldSaveDollarsPerMonth: sumOf(reports, getSaving) };
}

/** Lists the topics for which parcels would save real money, with the largest saving first. */
export function listParcelAdvice(
  reports: readonly RelayReport[],
  zoneCount: number,
  relayed: Relayed | undefined,
): readonly ParcelAdvice[] {
  const byName = new Map<string, ParcelAdvice>();
  const sentShare = (relayed?.sentBytes ?? 0) / (relayed?.laneBytes || 1);
  for (const report of reports) {
    const { topics, parcelDelay, relaying } = report.zones;
    const pricing = new ParcelPricing(report, zoneCount);
    for (const topic of topics.filter(({ name, allowsParcels }) => allowsParcels !== true && name !== HIDDEN_TOPICS)) {
      // If relays run, the clients that bypass them would bypass their parcels too.
      const [bytes, share] =
        relayed === undefined ? [getDirectBytesForParcels(topic), relaying.laneShare] : [getLaneBytesForParcels(topic), sentShare];
      const saved = pricing.getSaving(bytes, feeOf(bytes * share, report));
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

/** Prices parcels at one broker. A parcel costs one PUT, and one GET from each other zone. Zone buckets also bill its bytes. */
class ParcelPricing {
  readonly #report: RelayReport;
  readonly #remoteBytes: number;
  readonly #parcelPrice: number;
  readonly #bytePrice: number;

  constructor(report: RelayReport, zoneCount: number) {
    const fast = report.zoneBuckets?.hasParcels === true ? report.zoneBuckets.prices : undefined;
    const { writes, reads } = fast ?? report.prices;
    this.#report = report;
    this.#remoteBytes = sumOf(report.zones.topics, getRemoteBytesForParcels);
    this.#parcelPrice = (writes + (zoneCount - 1) * reads) / 1_000;
    this.#bytePrice = fast === undefined ? 0 : (fast.writtenGb + fast.readGb + fast.crossedGb) / GIGABYTE;
  }

  /**
   * Returns what parcels would save for bytes that cost `laneFee` a month on lanes. It is 0 if the broker would stay on lanes.
   *
   * These bytes share no parcel with others, because those may keep their lanes. So they pay a parcel for each interval, and their part of
   * the parcels that fill up earlier. That is never more than all topics together would take.
   */
  getSaving(bytes: number, laneFee: number): number {
    if (bytes === 0) return 0;
    const { zones, elapsedMs } = this.#report;
    const count = Math.min(zones.parcels, (zones.parcels * bytes) / this.#remoteBytes + elapsedMs / zones.parcelDelay.intervalMs);
    const dollars = perMonth(count * this.#parcelPrice + bytes * this.#bytePrice, this.#report);
    return dollars < (1 - LEAST_PARCEL_SAVING) * laneFee ? laneFee - dollars : 0;
  }
}
