/** Counts the parcels that a sequence of records would take. Each parcel collects records for one interval, or until it is full. */
import type { ParcelTiming } from "./parcel-timing.ts";

export class ParcelCount {
  count = 0;
  #closesMs = Number.NEGATIVE_INFINITY;
  #bytes = 0;

  /** Returns whether these bytes begin a new parcel. */
  add(bytes: number, nowMs: number, { intervalMs, fullBytes }: ParcelTiming): boolean {
    const isNew = nowMs >= this.#closesMs || this.#bytes >= fullBytes;
    if (isNew) {
      this.count++;
      this.#closesMs = nowMs + intervalMs;
      this.#bytes = 0;
    }
    this.#bytes += bytes;
    return isNew;
  }
}
