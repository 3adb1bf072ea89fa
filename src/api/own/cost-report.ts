/** Reports this broker's costs for the object store and for cross-zone traffic, for `weir cluster cost`. */

import { collectInSlices, forEachInSlices } from "../../base/collections/in-slices.ts";
import type { TimeSlices } from "../../base/time-slices.ts";
import { getZoneBucketPrices, getZonePrice } from "../../config/zones/zone-bucket-prices.ts";
import { findOwnBucket } from "../../config/zones/zone-buckets.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import {
  addPaths,
  COSTS_CALL,
  type CostReportFields,
  getRelayableBytes,
  type LaneByteFields,
  type ParcelCountFields,
  type TopicZoneFields,
  type ZoneBucketFields,
  type ZoneCostFields,
} from "../../protocol/cost-report.ts";
import { PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { getVisibility, HIDDEN_TOPICS, type OwnService, startReport } from "./own-service.ts";
import { addUsage, measureTopics, newUsage, readTableSizes, type TableSizes, type TopicUsage } from "./topic-usage.ts";

type Services = Pick<
  ApiServices,
  | "authorizer"
  | "clock"
  | "config"
  | "metadata"
  | "partitions"
  | "ranges"
  | "reportRelayCosts"
  | "storeUsage"
  | "tables"
  | "topicRules"
  | "zoneTraffic"
>;

export const COSTS_SERVICE: OwnService<Services, null, CostReportFields> = {
  call: COSTS_CALL,
  permission: PERMISSIONS[60].reports,
  answer: async (services, _request, context) => reportCosts(services, getVisibility(services, context), await readTableSizes(services)),
};

/**
 * Reports this broker's usage and costs. Topics that the client may not see are summed in one entry, so that the totals still cover the
 * whole broker.
 */
export async function reportCosts(
  services: Services,
  isVisible: (name: string) => boolean,
  tables: TableSizes = new Map(),
): Promise<CostReportFields> {
  const slices = startReport(services);
  const usages = new Map<string, TopicUsage>();
  await forEachInSlices(slices, await measureTopics(services, tables), ([name, usage]) =>
    addUsage(usages.getOrInsertComputed(isVisible(name) ? name : HIDDEN_TOPICS, newUsage), usage),
  );
  const topics = await collectInSlices(slices, usages, ([name, usage]) => ({ name, ...usage }));
  const zones = await reportZones(services, isVisible, slices);
  return { ...reportStoreUsage(services), topics, ...(zones === undefined ? {} : { zones }) };
}

/** Returns the bytes of record batches that a topic has in the bucket. Only the partitions that this broker leads are counted. */
export function sumStoredBytes({ partitions, ranges }: Pick<ApiServices, "partitions" | "ranges">, topic: TopicView): number {
  const { topicId, partitionCount } = topic;
  let storedBytes = 0;
  for (let partition = 0; partition < partitionCount; partition++) {
    if (partitions.find(topicId, partition) === "not-owner") continue;
    for (const { sizeBytes } of ranges.getRanges({ topicId, partition })) storedBytes += sizeBytes;
  }
  return storedBytes;
}

export function reportStoreUsage(services: Pick<ApiServices, "clock" | "config" | "storeUsage">): Omit<CostReportFields, "topics"> {
  const { requests, walWrites, sentBytes, objectShare, prices } = services.storeUsage;
  const ofWal = walWrites === 0 ? {} : { walWrites };
  const elapsedMs = Math.round(services.clock.monotonicMs());
  const ofBuckets = services.config.zoneBuckets.length === 0 ? {} : { zoneBuckets: reportZoneBuckets(services) };
  const { service } = services.config.objectStore.vendor;
  return { elapsedMs, service, requests, ...ofWal, sentBytes, objectShare, prices, ...ofBuckets };
}

function reportZoneBuckets({ storeUsage, config }: Pick<ApiServices, "config" | "storeUsage">): ZoneBucketFields {
  const sum = { writes: 0, walWrites: 0, reads: 0, sentBytes: 0, receivedBytes: 0, crossedBytes: 0 };
  for (const [zone, { requests, walWrites, sentBytes, receivedBytes }] of storeUsage.zoneBuckets) {
    sum.writes += requests.writes;
    sum.walWrites += walWrites;
    sum.reads += requests.reads;
    sum.sentBytes += sentBytes;
    sum.receivedBytes += receivedBytes;
    if (zone !== config.rack) sum.crossedBytes += sentBytes + receivedBytes;
  }
  const hasParcels = findOwnBucket(config) !== undefined;
  return { ...sum, hasParcels, prices: getZoneBucketPrices(config) };
}

async function reportZones(
  { zoneTraffic, metadata, topicRules, config, reportRelayCosts }: Services,
  isVisible: (name: string) => boolean,
  slices: TimeSlices,
): Promise<ZoneCostFields | undefined> {
  const zone = zoneTraffic.ownZone;
  if (zone === undefined) return undefined;
  const topics = new Map<string, Omit<TopicZoneFields, "parcels">>();
  for (const topic of metadata.image.topics()) {
    if (slices.isOver) await slices.next();
    const counts = zoneTraffic.topics.find(topic.topicId);
    if (counts === undefined) continue;
    const [name, rules] = isVisible(topic.name) ? [topic.name, topicRules.get(topic)] : [HIDDEN_TOPICS, undefined];
    const before = topics.get(name);
    const laneBytes = (direction: keyof LaneByteFields): number => counts.onLanes[direction] + (before?.onLanes?.[direction] ?? 0);
    const onLanes = { produced: laneBytes("produced"), fetched: laneBytes("fetched") };
    const shareFetched = counts.shareFetched === undefined ? before?.shareFetched : addPaths(counts.shareFetched, before?.shareFetched);
    topics.set(name, {
      name,
      relay: rules === undefined ? null : config.get("zone.relay") === "none" ? "none" : "all",
      ...(rules?.allowsParcels === false && { allowsParcels: false }),
      produced: addPaths(counts.produced, before?.produced),
      fetched: addPaths(counts.fetched, before?.fetched),
      ...(shareFetched && { shareFetched }),
      keyedBytes: counts.keyedBytes + (before?.keyedBytes ?? 0),
      ...(onLanes.produced + onLanes.fetched > 0 && { onLanes }),
    });
  }
  const { walStreams } = zoneTraffic;
  const expressWal = { ...zoneTraffic.topics.expressWal, prices: getZoneBucketPrices(config), sentShare: walStreams?.getSentShare() ?? 1 };
  const { vendor } = config.objectStore;
  const ofExpress = vendor.zoneBucketPrices === undefined && config.zoneBuckets.length === 0 ? {} : { expressWal };
  const price = getZonePrice(config);
  const { sharedParcels: parcels, parcelDelay } = zoneTraffic.topics;
  const ofStreams = {
    ...(walStreams && { walStream: { ...walStreams.counts } }),
    ...(reportRelayCosts && { relay: { ...reportRelayCosts(), ...zoneTraffic.topics.carried } }),
  };
  const rows = divideParcels([...topics.values()], parcels);
  return { zone, price, pairs: zoneTraffic.listPairs(), topics: rows, parcels, parcelDelay, ...ofExpress, ...ofStreams };
}

function divideParcels(topics: readonly Omit<TopicZoneFields, "parcels">[], parcels: ParcelCountFields): readonly TopicZoneFields[] {
  const dividerFor = (mode: keyof ParcelCountFields) => {
    const allBytes = topics.reduce((sum, topic) => sum + getRelayableBytes(topic, mode), 0);
    return (topic: (typeof topics)[number]): number => Math.round((parcels[mode] * getRelayableBytes(topic, mode)) / (allBytes || 1));
  };
  const [reads, all] = [dividerFor("reads"), dividerFor("all")];
  return topics.map((topic) => ({ ...topic, parcels: { reads: reads(topic), all: all(topic) } }));
}
