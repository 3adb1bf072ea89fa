/**
 * The intervals and sizes of the temporary objects that relay records between zones (parcels). They depend on the bucket, because a request
 * to the cluster's bucket costs far more than one to a zone bucket.
 */
import type { Config } from "../../config/config.ts";
import { ZONE_BUCKET_TIMING } from "../../config/zones/zone-buckets.ts";
import type { CallTimes } from "./hedged-calls.ts";
import { PARCEL_DEADLINE_MS } from "./parcel-place.ts";

export interface ParcelTiming {
  /**
   * The interval at which a broker writes a temporary object (parcel) with the records to relay. It writes one earlier once it has
   * `fullBytes`.
   */
  readonly intervalMs: number;
  readonly fullBytes: number;
  readonly puts: CallTimes;
  readonly gets: CallTimes;
  /** The latency above which a PUT counts as slow. A bucket whose PUTs stay slow is avoided. */
  readonly slowMs: number;
}

export const CLUSTER_TIMING: ParcelTiming = {
  intervalMs: 100,
  fullBytes: 8 * 1024 * 1024,
  puts: { deadlineMs: PARCEL_DEADLINE_MS, hedgeAfterMs: 300, hedgedShare: 1 },
  gets: { deadlineMs: PARCEL_DEADLINE_MS, hedgeAfterMs: undefined, hedgedShare: 0 },
  slowMs: Number.POSITIVE_INFINITY,
};

/**
 * The timing of requests to a single-zone bucket, such as S3 Express One Zone. A duplicate (hedged) request is sent after 12 ms, a little
 * more than such a bucket's p99 latency. The deadline leaves time to open the first connection and to create a session.
 */
const ZONE_CALLS: CallTimes = { deadlineMs: PARCEL_DEADLINE_MS / 2, hedgeAfterMs: 12, hedgedShare: 0.1 };

export const ZONE_TIMING: ParcelTiming = {
  intervalMs: 25,
  fullBytes: ZONE_BUCKET_TIMING.sendBytes,
  puts: ZONE_CALLS,
  gets: ZONE_CALLS,
  slowMs: CLUSTER_TIMING.intervalMs,
};

/**
 * Chooses how often the temporary objects that relay records between zones (parcels) are written, for each kind of bucket. Without a zone
 * bucket, `zone.parcel.ms` applies to the cluster's bucket. Otherwise it applies to the zone bucket, and the cluster's bucket is only a
 * fallback. The setting can then lengthen the fallback's interval, but not shorten it.
 */
export function chooseTimings(
  config: Pick<Config, "getNumber" | "isSet">,
  hasZoneBucket: boolean,
): Record<"cluster" | "zone", ParcelTiming> {
  const intervalMs = config.getNumber("zone.parcel.ms");
  return {
    cluster: { ...CLUSTER_TIMING, intervalMs: hasZoneBucket ? Math.max(intervalMs, CLUSTER_TIMING.intervalMs) : intervalMs },
    zone: config.isSet("zone.parcel.ms") ? { ...ZONE_TIMING, intervalMs } : ZONE_TIMING,
  };
}
