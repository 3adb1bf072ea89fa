/** Counts the parcels that the bytes of all topics would take together. */
import type { Config } from "../../config/config.ts";
import { findOwnBucket } from "../../config/zones/zone-buckets.ts";
import type { ParcelDelayFields } from "../../protocol/cost-report.ts";
import type { ParcelEstimate } from "../topic-traffic.ts";
import { ParcelCount } from "./parcel-count.ts";
import { chooseTimings, type ParcelTiming } from "./parcel-timing.ts";

/** What a PUT and a GET usually take together, on S3 Standard and on S3 Express One Zone. */
const REQUESTS_MS = { cluster: 100, zone: 10 };

export class SharedParcels implements ParcelEstimate {
  readonly delay: ParcelDelayFields;
  readonly #timing: ParcelTiming;
  readonly #parcels = new ParcelCount();

  constructor(config: Pick<Config, "getNumber" | "isSet" | "rack" | "zoneBuckets">) {
    const hasZoneBucket = findOwnBucket(config) !== undefined;
    const bucket = hasZoneBucket ? "zone" : "cluster";
    this.#timing = chooseTimings(config, hasZoneBucket)[bucket];
    this.delay = { intervalMs: this.#timing.intervalMs, requestsMs: REQUESTS_MS[bucket] };
  }

  get count(): number {
    return this.#parcels.count;
  }

  add(bytes: number, nowMs: number): void {
    this.#parcels.add(bytes, nowMs, this.#timing);
  }
}
