/** The counters of broker 1, in a cluster whose brokers 1, 2 and 3 are in the zones a, b and c. */

import type { TransportConnection } from "../../../src/base/transport.ts";
import { parseZoneBuckets } from "../../../src/config/zones/zone-buckets.ts";
import type { ImageView } from "../../../src/metadata/cluster-metadata.ts";
import type { Metrics } from "../../../src/telemetry/telemetry.ts";
import { SharedParcels } from "../../../src/zones/parcels/shared-parcels.ts";
import { ZoneTraffic } from "../../../src/zones/zone-traffic.ts";
import { fakeConfig } from "../support/fake-config.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { NO_METRICS } from "../support/recording-telemetry.ts";

export function makeTraffic(settings: Readonly<Record<string, string>> = {}, metrics: Metrics = NO_METRICS) {
  const clock = new ManualClock();
  const zoneBuckets = parseZoneBuckets(settings["zone.buckets"] ?? "", "the test", "memory:");
  const config = { ...fakeConfig({ "broker.rack": "a", ...settings }), zoneBuckets };
  const traffic = new ZoneTraffic(config, { clock, metrics }, new SharedParcels(config));
  const topicIds = new Set<string>();
  let slot = 0;
  const setRacks = (racks: readonly string[]): void => {
    const brokers = racks.map((rack, at) => ({ nodeId: at + 1, rack }));
    const image = { slot: slot++, brokers: () => brokers, getTopicById: (topicId: string) => (topicIds.has(topicId) ? {} : undefined) };
    traffic.follow({ image: image as unknown as ImageView });
  };
  setRacks(["a", "b", "c"]);
  return { traffic, clock, topicIds, setRacks };
}

/** A connection whose kernel has counted these bytes, and no headers. */
export function makeWire(sentBytes: number, receivedBytes: number) {
  const counts = { sentBytes, receivedBytes, sentSegments: 0, receivedSegments: 0, segmentBytes: 1448 };
  return { remoteAddress: "10.0.0.9:50000", counts, readTcpCounts: () => counts } as TransportConnection & { counts: typeof counts };
}
