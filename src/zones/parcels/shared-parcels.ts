/** Counts the parcels that the bytes of all topics would take together, if only reads were relayed, and if writes were too. */
import type { Config } from "../../config/config.ts";
import { findOwnBucket } from "../../config/zones/zone-buckets.ts";
import type { ParcelCountFields } from "../../protocol/cost-report.ts";
import type { ParcelEstimate } from "../topic-traffic.ts";
import { ParcelCount } from "./parcel-count.ts";
import { chooseTimings, type ParcelTiming } from "./parcel-timing.ts";

export class SharedParcels implements ParcelEstimate {
  readonly #timing: ParcelTiming;
  readonly #reads = new ParcelCount();
  readonly #all = new ParcelCount();

  constructor(config: Pick<Config, "getNumber" | "isSet" | "rack" | "zoneBuckets">) {
    const hasZoneBucket = findOwnBucket(config) !== undefined;
    this.#timing = chooseTimings(config, hasZoneBucket)[hasZoneBucket ? "zone" : "cluster"];
  }

  get counts(): ParcelCountFields {
    return { reads: this.#reads.count, all: this.#all.count };
  }

  add(bytes: number, nowMs: number, isFetch: boolean): void {
    if (isFetch) this.#reads.add(bytes, nowMs, this.#timing);
    this.#all.add(bytes, nowMs, this.#timing);
  }
}
