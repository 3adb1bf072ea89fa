/** Reports this broker's costs for the object store and for cross-zone traffic, for `weir cluster cost`. */

import { collectInSlices, forEachInSlices } from "../../base/collections/in-slices.ts";
import type { TimeSlices } from "../../base/time-slices.ts";
import { getZoneBucketPrices, getZonePrice } from "../../config/zones/zone-bucket-prices.ts";
import { findOwnBucket } from "../../config/zones/zone-buckets.ts";
import { allows, FORMAT_LEVELS } from "../../metadata/cluster-format.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import {
  addPaths,
  COSTS_CALL,
  type CostReportFields,
  HIDDEN_TOPICS,
  type LaneByteFields,
  type RelayingFields,
  type TopicZoneFields,
  type WalStreamFields,
  type ZoneBucketFields,
  type ZoneCostFields,
} from "../../protocol/cost-report.ts";
import { LEAST_STREAM_RATIO } from "../../zones/compression/compressed-connection.ts";
import { PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { getVisibility, type OwnService, startReport } from "./own-service.ts";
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
  | "tenants"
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
  services: Services,
  isVisible: (name: string) => boolean,
  slices: TimeSlices,
): Promise<ZoneCostFields | undefined> {
  const { zoneTraffic, metadata, topicRules, config } = services;
  const zone = zoneTraffic.ownZone;
  if (zone === undefined) return undefined;
  const topics = new Map<string, TopicZoneFields>();
  for (const topic of metadata.image.topics()) {
    if (slices.isOver) await slices.next();
    const counts = zoneTraffic.topics.find(topic.topicId);
    if (counts === undefined) continue;
    const [name, rules] = isVisible(topic.name) ? [topic.name, topicRules.get(topic)] : [HIDDEN_TOPICS, undefined];
    const before = topics.get(name);
    const shareFetched = counts.shareFetched === undefined ? before?.shareFetched : addPaths(counts.shareFetched, before?.shareFetched);
    const laneBytes = (kind: keyof LaneByteFields): number => counts.onLanes[kind] + (before?.onLanes?.[kind] ?? 0);
    const onLanes = {
      produced: laneBytes("produced"),
      fetched: laneBytes("fetched"),
      ...(shareFetched && { shareFetched: laneBytes("shareFetched") }),
    };
    topics.set(name, {
      name,
      ...(rules?.allowsParcels === true && { allowsParcels: true }),
      produced: addPaths(counts.produced, before?.produced),
      fetched: addPaths(counts.fetched, before?.fetched),
      ...(shareFetched && { shareFetched }),
      keyedBytes: counts.keyedBytes + (before?.keyedBytes ?? 0),
      ...(Object.values(onLanes).some((bytes) => bytes > 0) && { onLanes }),
    });
  }
  const sentShare = zoneTraffic.walStreams?.getSentShare() ?? 1;
  const hasExpress = config.objectStore.vendor.zoneBucketPrices !== undefined || config.zoneBuckets.length > 0;
  const [walStream, relaying] = [reportWalStream(services), reportRelaying(services)];
  return {
    zone,
    price: getZonePrice(config),
    pairs: zoneTraffic.listPairs(),
    topics: [...topics.values()],
    parcels: zoneTraffic.topics.sharedParcels,
    parcelDelay: zoneTraffic.topics.parcelDelay,
    ...(hasExpress && { expressWal: { ...zoneTraffic.topics.expressWal, prices: getZoneBucketPrices(config), sentShare } }),
    ...(walStream && { walStream }),
    ...(relaying && { relaying }),
  };
}

function reportWalStream({ zoneTraffic, config, tenants, storeUsage }: Services): WalStreamFields | undefined {
  const counts = zoneTraffic.walStreams?.counts;
  if (counts === undefined) return undefined;
  const compression = config.get("zone.compression");
  if (compression === "on" || compression === "off") return { ...counts, compression };
  if (!tenants.hasTenants()) return { ...counts };
  // The counts show the ratio only if most of them are from before the first tenant. The uploads are compressed all the time.
  const ofUploads = storeUsage.objectShare * LEAST_STREAM_RATIO > 1 ? 1 : storeUsage.objectShare;
  const compressedShare = Math.min(ofUploads, counts.bytes === 0 ? 1 : counts.sentBytes / counts.bytes);
  return { ...counts, compression: "ended-by-tenants", compressedShare };
}

function reportRelaying({ reportRelayCosts, zoneTraffic, config, metadata }: Services): RelayingFields | undefined {
  if (reportRelayCosts === undefined) return undefined;
  return {
    ...reportRelayCosts(),
    ...zoneTraffic.topics.totals,
    hasPorts: config.get("zone.relay.ports") !== "",
    isTurnedOff: config.isSet("zone.relay") && config.get("zone.relay") === "none",
    ...(!allows(metadata.image, "relays") && { neededFormat: FORMAT_LEVELS.relays }),
  };
}
