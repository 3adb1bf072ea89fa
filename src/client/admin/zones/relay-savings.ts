/**
 * What relays save, or would save, in dollars a month. Bytes that relays have carried are priced by the way that they really took. Other
 * bytes between zones are priced by the way that a relay would take. That is the cheaper one, or the lane if the topic allows no parcels.
 */
import {
  addPaths,
  type CostReportFields,
  GIGABYTE,
  getRelayableBytes,
  getRemoteBytes,
  LEAST_PARCEL_SAVING,
  type ParcelCountFields,
  perMonth,
  type RecordPathFields,
  type StreamCountFields,
  type TopicZoneFields,
} from "../../../protocol/cost-report.ts";

export type Mode = keyof ParcelCountFields;
type ByMode = Readonly<Record<Mode, number>>;
export type ZoneReport = CostReportFields & Required<Pick<CostReportFields, "zones">>;

export interface Relaying {
  readonly produced: RecordPathFields;
  readonly fetched: RecordPathFields;
  /** The part of `fetched` that went to share groups. Relays do not reduce these bytes. */
  readonly shareFetched: RecordPathFields;
  /** What parcels would cost if they carried all of these bytes, for each value of `weir.zone.relay`. */
  readonly parcelDollarsPerMonth: ByMode;
  /** It is negative only if parcels fail. */
  readonly savedDollarsPerMonth: ByMode;
}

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

export const feeOf = (bytes: number, report: ZoneReport): number => perMonth((bytes / GIGABYTE) * report.zones.price, report);
export const sumOf = <Item>(items: readonly Item[], get: (item: Item) => number): number => items.reduce((sum, item) => sum + get(item), 0);

const byMode = (get: (mode: Mode) => number): ByMode => ({ reads: get("reads"), all: get("all") });
const getLaneBytes = ({ onLanes }: TopicZoneFields, mode: Mode): number =>
  (onLanes?.fetched ?? 0) + (mode === "all" ? (onLanes?.produced ?? 0) : 0);
const getBucketBytes = ({ produced, fetched }: TopicZoneFields, mode: Mode): number =>
  fetched.relayed + (mode === "all" ? produced.relayed : 0);
const getBytesWithoutParcels = (topic: TopicZoneFields, mode: Mode = "all"): number =>
  topic.allowsParcels === false ? getLaneBytes(topic, mode) : 0;
const NO_PATHS = { local: 0, crossed: 0, relayed: 0, unknown: 0 };

export function sumStreams(streams: readonly (StreamCountFields | undefined)[]): StreamCountFields {
  return { bytes: sumOf(streams, (each) => each?.bytes ?? 0), sentBytes: sumOf(streams, (each) => each?.sentBytes ?? 0) };
}

/** A relay pays for the parcels of producers, and their owner counts the bytes. So real prices for a byte exist only for the whole cluster. */
export class RelaySavings {
  /** Undefined if nothing was relayed. */
  readonly relayed: Relayed | undefined;
  readonly #readers: number;
  readonly #sentShare: number;
  /** The parcels' dollars for each byte that relays have carried, apart from the lanes of topics without parcels. */
  readonly #parcelPrice: number;
  /** What parcels would cost for each byte of a broker. */
  readonly #estimates = new Map<ZoneReport, ByMode>();

  constructor(reports: readonly ZoneReport[], zoneCount: number) {
    this.#readers = zoneCount - 1;
    for (const report of reports) this.#estimates.set(report, this.#estimateParcelPrices(report));
    const inBucket = ({ zones }: ZoneReport): number => zones.relay?.bucketBytes ?? 0;
    const onLanes = ({ zones }: ZoneReport): number => zones.relay?.laneBytes ?? 0;
    const [bucketBytes, laneBytes] = [sumOf(reports, inBucket), sumOf(reports, onLanes)];
    const streams = sumStreams(reports.map(({ zones }) => zones.relay));
    const onceBytes = Math.max(0, laneBytes - sumOf(reports, ({ zones }) => zones.relay?.repeatedBytes ?? 0));
    const sentBytes = Math.round(onceBytes * (streams.bytes === 0 ? 1 : Math.min(1, streams.sentBytes / streams.bytes)));
    this.#sentShare = sentBytes / (laneBytes || 1);
    const parcels = sumOf(reports, (report) => perMonth(report.zones.relay?.parcelDollars ?? 0, report));
    const paying = (report: ZoneReport): number => inBucket(report) + onLanes(report) - sumOf(report.zones.topics, getBytesWithoutParcels);
    this.#parcelPrice = parcels / (sumOf(reports, (report) => perMonth(paying(report), report)) || 1);
    const savedFees = sumOf(reports, (report) => feeOf(inBucket(report) + onLanes(report) * (1 - this.#sentShare), report));
    const failedBytes = sumOf(reports, ({ zones }) => zones.relay?.failedBytes ?? 0);
    const relayed = { parcels, savedFees, bucketBytes, laneBytes, failedBytes, sentBytes };
    this.relayed = bucketBytes + laneBytes === 0 ? undefined : relayed;
  }

  /** Prices one topic's bytes at one broker. */
  price(report: ZoneReport, topic: TopicZoneFields): Relaying {
    const parcelPrices = this.#estimates.get(report)!;
    const fee = report.zones.price / GIGABYTE;
    const laneShare = report.zones.relay?.laneShare;
    const lanePrice = laneShare === undefined ? Number.POSITIVE_INFINITY : fee * laneShare;
    const getSaved = (mode: Mode): number => {
      if (report.zones.relay === undefined) return getRelayableBytes(topic, mode) * (fee - parcelPrices[mode]);
      const [inBucket, onLanes] = [getBucketBytes(topic, mode), getLaneBytes(topic, mode)];
      const paying = inBucket + onLanes - getBytesWithoutParcels(topic, mode);
      const really = fee * (inBucket + onLanes * (1 - this.#sentShare)) - this.#parcelPrice * paying;
      const wayPrice = topic.allowsParcels === false ? fee * (laneShare ?? 1) : Math.min(lanePrice, parcelPrices[mode]);
      return really + (getRelayableBytes(topic, mode) - inBucket - onLanes) * (fee - wayPrice);
    };
    return {
      produced: topic.produced,
      fetched: addPaths(topic.fetched, topic.shareFetched),
      shareFetched: topic.shareFetched ?? NO_PATHS,
      parcelDollarsPerMonth: byMode((mode) => perMonth(getRelayableBytes(topic, mode) * parcelPrices[mode], report)),
      savedDollarsPerMonth: byMode((mode) => perMonth(getSaved(mode), report)),
    };
  }

  /**
   * Returns what `weir.zone.parcels=true` on this topic alone would save at one broker, in dollars a month. It is 0 if the broker would
   * stay on lanes.
   *
   * The topic shares no parcel with others, because those may keep their lanes. So it pays a parcel for each interval, and its part of
   * those that fill up earlier. That is never more than all topics together would take.
   */
  priceAllowingParcels(report: ZoneReport, topic: TopicZoneFields): number {
    const { zones, elapsedMs } = report;
    const { relay: mode, allowsParcels } = topic;
    if (allowsParcels !== false || mode === null || mode === "none") return 0;
    const bytes = getLaneBytes(topic, mode);
    const count = Math.min(zones.parcels[mode], topic.parcels[mode] + elapsedMs / zones.parcelDelay.intervalMs);
    const { parcelPrice, bytePrice } = this.#getPrices(report);
    const [lanes, parcels] = [feeOf(bytes * this.#sentShare, report), perMonth(count * parcelPrice + bytes * bytePrice, report)];
    return parcels < (1 - LEAST_PARCEL_SAVING) * lanes ? lanes - parcels : 0;
  }

  #estimateParcelPrices(report: ZoneReport): ByMode {
    const { zones } = report;
    const { parcelPrice, bytePrice } = this.#getPrices(report);
    return byMode((mode) => {
      const bytes = sumOf(zones.topics, (topic) => getRelayableBytes(topic, mode));
      return (zones.parcels[mode] * parcelPrice) / (bytes || 1) + bytePrice;
    });
  }

  /** A parcel costs one PUT, and one GET from each other zone. Zone buckets also bill its bytes. */
  #getPrices({ zoneBuckets, prices }: ZoneReport): { readonly parcelPrice: number; readonly bytePrice: number } {
    const fast = zoneBuckets?.hasParcels === true ? zoneBuckets.prices : undefined;
    const { writes, reads } = fast ?? prices;
    const bytePrice = fast === undefined ? 0 : (fast.writtenGb + fast.readGb + fast.crossedGb) / GIGABYTE;
    return { parcelPrice: (writes + this.#readers * reads) / 1_000, bytePrice };
  }
}

export const NO_RELAYING: Relaying = {
  produced: NO_PATHS,
  fetched: NO_PATHS,
  shareFetched: NO_PATHS,
  parcelDollarsPerMonth: byMode(() => 0),
  savedDollarsPerMonth: byMode(() => 0),
};

export function addRelaying(left: Relaying, right: Relaying): Relaying {
  return {
    produced: addPaths(left.produced, right.produced),
    fetched: addPaths(left.fetched, right.fetched),
    shareFetched: addPaths(left.shareFetched, right.shareFetched),
    parcelDollarsPerMonth: byMode((mode) => left.parcelDollarsPerMonth[mode] + right.parcelDollarsPerMonth[mode]),
    savedDollarsPerMonth: byMode((mode) => left.savedDollarsPerMonth[mode] + right.savedDollarsPerMonth[mode]),
  };
}

const bestMode = ({ savedDollarsPerMonth: saved }: Relaying): Mode => (saved.all > saved.reads ? "all" : "reads");
export const getBestSaving = (relaying: Relaying): number => relaying.savedDollarsPerMonth[bestMode(relaying)];

export function adviseRelaying(topic: Relaying & Pick<TopicZoneFields, "relay">): string {
  const { relay, savedDollarsPerMonth: saved } = topic;
  const paths = addPaths(topic.produced, topic.fetched);
  if (getRemoteBytes(paths) === 0) return paths.unknown > 0 ? "the zone of its clients is unknown" : "nothing crosses";
  if (getRemoteBytes(paths) === getRemoteBytes(topic.shareFetched)) return "only share groups cross, and relaying cannot save that";
  const present = relay === "reads" || relay === "all" ? relay : undefined;
  if (present !== undefined && getBestSaving(topic) === 0 && saved[present] === 0) return `${present} costs and saves nothing at this load`;
  if (getBestSaving(topic) <= 0) return present === undefined ? "relaying would not pay" : `${present} does not pay`;
  const savedNow = present === undefined ? 0 : saved[present];
  return savedNow === getBestSaving(topic) ? `${present} pays` : `${bestMode(topic)} would pay${savedNow > 0 ? " more" : ""}`;
}
