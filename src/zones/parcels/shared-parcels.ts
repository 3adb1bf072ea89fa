/** Counts the parcels that the bytes of all topics would take together, if only reads were relayed, and if writes were too. */
import type { Config } from "../../config/config.ts";
import { findOwnBucket } from "../../config/zones/zone-buckets.ts";
import type { ParcelCountFields, ParcelDelayFields } from "../../protocol/cost-report.ts";
import type { ParcelEstimate } from "../topic-traffic.ts";
import { ParcelCount } from "./parcel-count.ts";
import { chooseTimings, type ParcelTiming } from "./parcel-timing.ts";

/** What a PUT and a GET usually take together, on S3 Standard and on S3 Express One Zone. */
const REQUESTS_MS = { cluster: 100, zone: 10 };

export class SharedParcels implements ParcelEstimate {
  readonly delay: ParcelDelayFields;
  readonly #timing: ParcelTiming;
  readonly #reads = new ParcelCount();
  readonly #all = new ParcelCount();

  constructor(config: Pick<Config, "getNumber" | "isSet" | "rack" | "zoneBuckets">) {
    const hasZoneBucket = findOwnBucket(config) !== undefined;
    const bucket = hasZoneBucket ? "zone" : "cluster";
    this.#timing = chooseTimings(config, hasZoneBucket)[bucket];
    this.delay = { intervalMs: this.#timing.intervalMs, requestsMs: REQUESTS_MS[bucket] };
  }

  get counts(): ParcelCountFields {
    return { reads: this.#reads.count, all: this.#all.count };
  }

  add(bytes: number, nowMs: number, isFetch: boolean): void {
    if (isFetch) this.#reads.add(bytes, nowMs, this.#timing);
    this.#all.add(bytes, nowMs, this.#timing);
  }
}
