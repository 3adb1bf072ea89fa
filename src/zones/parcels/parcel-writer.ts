/**
 * Batches records for other zones into temporary objects (parcels, `parcel-place.ts`) and stores them. A parcel is closed a fixed time
 * after the one before it, or when it is full. So a busy broker pays for a fixed number of PUTs, and on an idle broker records do not wait.
 *
 * Parcels go to the bucket of this broker's zone if it has one that works, and otherwise to the cluster's bucket. Each bucket has its own
 * interval. If neither works, `add` reports at once that the bytes were not stored. Callers must limit the bytes that they add.
 */

import type { TimerHandle } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import type { Bandwidth } from "../../flow/network/bandwidth.ts";
import { parcelKey } from "../../metadata/log/keys.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import type { Condition } from "../../protocol/causes/conditions.ts";
import type { Counter, Metrics } from "../../telemetry/telemetry.ts";
import type { LentBytes, RelayBuffers } from "../relay-buffers.ts";
import type { ParcelBill } from "./parcel-bill.ts";
import type { ParcelBinOptions } from "./parcel-bin.ts";
import { ParcelBucket } from "./parcel-bucket.ts";
import { PARCEL_MAGIC, type ParcelPlace } from "./parcel-place.ts";
import type { ParcelTiming } from "./parcel-timing.ts";

export interface ParcelWriterOptions extends ParcelBinOptions {
  readonly buffers: RelayBuffers;
  readonly bill: Pick<ParcelBill, "addPut">;
  readonly brokerEpoch: number;
  readonly timings: Readonly<Record<"cluster" | "zone", ParcelTiming>>;
  readonly bandwidth: Bandwidth;
  readonly crc32c: Crc32c;
  readonly metrics: Metrics;
}

/**
 * The id of the section of a temporary object (parcel) that holds fetched records, which the relays of all zones read. Every other
 * section is for one broker, and has that broker's node id as its id.
 */
export const READERS_SECTION = -1;

interface Item {
  readonly section: number;
  readonly bytes: Uint8Array;
  readonly resolve: (place: ParcelPlace | undefined) => void;
}

export class ParcelWriter {
  readonly #options: ParcelWriterOptions;
  readonly #counters: Readonly<Record<"parcels" | "inZone" | "bytes" | "failures", Counter>>;
  readonly #cluster: ParcelBucket;
  #zone: ParcelBucket | undefined;
  #items: Item[] = [];
  #itemBytes = 0;
  #timer: TimerHandle | undefined;
  #closedMs = Number.NEGATIVE_INFINITY;
  #number = 0;
  #isStopped = false;

  constructor(options: ParcelWriterOptions) {
    const { metrics, logger } = options;
    this.#options = options;
    this.#cluster = new ParcelBucket({
      ...options,
      timing: options.timings.cluster,
      onFailing: (reason) =>
        this.#warn(
          "parcels.failing",
          `relayed records cross zones over the network instead of through the object store, because ${reason}`,
        ),
      onWorking: () =>
        logger.info("parcels.working", "records are relayed between zones through the object store again, which avoids cross-zone traffic"),
    });
    this.#counters = {
      parcels: metrics.counter("weir_parcels_total", "Relay objects (parcels) that this broker has stored for brokers in other zones."),
      inZone: metrics.counter(
        "weir_zone_bucket_parcels_total",
        "The part of `weir_parcels_total` that went to the bucket of this broker's zone.",
      ),
      bytes: metrics.counter("weir_parcel_bytes_total", "Bytes of the relay objects (parcels) that this broker has stored."),
      failures: metrics.counter("weir_parcel_failures_total", "Relay objects (parcels) that could not be stored or read in time.", {
        step: "write",
      }),
    };
    const help = "1 while relay objects (parcels) avoid this bucket, because it fails or is slow.";
    metrics.observedGauge("weir_parcel_bucket_avoided", help, () => Number(this.#cluster.isAvoided), { bucket: "cluster" });
    metrics.observedGauge("weir_parcel_bucket_avoided", help, () => Number(this.#zone?.isAvoided === true), { bucket: "zone" });
  }

  /** Returns the warnings for /readyz and `weir cluster`. */
  getWarnings(): readonly Condition[] {
    if (this.#getBucket().isAvoided)
      return [{ text: "relayed records cross zones over the network, because the object store fails or is slow", cause: "store" }];
    return this.#zone?.isAvoided === true
      ? [{ text: "records are relayed through the cluster's bucket, because the zone bucket fails or is slow" }]
      : [];
  }

  /** The bucket that parcels would go to. Only parcels test a bucket again, so an old failure of the zone's bucket does not count. */
  get bucketInUse(): { readonly timing: ParcelTiming; readonly isInZone: boolean } {
    const bucket = this.#zone?.isAvoided === false ? this.#zone : this.#cluster;
    return { timing: bucket.timing, isInZone: bucket === this.#zone };
  }

  get hasZoneBucket(): boolean {
    return this.#zone !== undefined;
  }

  /**
   * Starts to write temporary relay objects to this zone's own bucket instead of the cluster's. Call it once, after the metadata log
   * records that bucket, so that readers can find it. `store` is that bucket, scoped to the cluster's prefix.
   */
  useZoneBucket(store: ObjectStore): void {
    if (this.#isStopped) return;
    const { timings, logger } = this.#options;
    this.#zone = new ParcelBucket({
      ...this.#options,
      store,
      timing: timings.zone,
      onFailing: (reason) =>
        this.#warn(
          "parcels.zone-bucket-failing",
          `records are relayed between zones through the cluster's bucket, which is slower than a zone bucket, because ${reason}`,
        ),
      onWorking: () =>
        logger.info("parcels.zone-bucket-working", "records are relayed between zones through this broker's zone bucket again"),
    });
  }

  /**
   * Adds bytes to the next temporary object (parcel) that this broker writes. `section` says who will read them. Resolves to their location
   * once the object is stored, or to undefined if it was not. The caller must not change the bytes until then.
   */
  add(section: number, bytes: Uint8Array): Promise<ParcelPlace | undefined> {
    if (this.#isStopped) return Promise.resolve(undefined);
    if (this.#zone?.isProbeDue === true) this.#store(this.#zone, []);
    const bucket = this.#getBucket();
    if (bucket.isFailing) {
      if (bucket.isProbeDue) this.#store(bucket, []);
      return Promise.resolve(undefined);
    }
    const { promise, resolve } = Promise.withResolvers<ParcelPlace | undefined>();
    this.#items.push({ section, bytes, resolve });
    this.#itemBytes += bytes.length;
    if (this.#itemBytes >= bucket.timing.fullBytes) this.#close();
    else if (this.#items.length === 1) this.#planClosing();
    return promise;
  }

  /** Stops storing temporary objects (parcels), and stops their periodic deletion. */
  stop(): void {
    this.#isStopped = true;
    this.#cluster.bin.stop();
    this.#zone?.bin.stop();
    for (const { resolve } of this.#takeItems()) resolve(undefined);
  }

  /** Deletes the temporary objects (parcels) that this broker has written. Call it after `stop`, in a graceful shutdown. */
  async deleteAll(): Promise<void> {
    await Promise.all([this.#cluster.bin.deleteAll(), this.#zone?.bin.deleteAll()]);
  }

  #getBucket(): ParcelBucket {
    return this.#zone?.isFailing === false ? this.#zone : this.#cluster;
  }

  #getWaitMs(): number {
    return Math.max(0, this.#closedMs + this.#getBucket().timing.intervalMs - this.#options.clock.monotonicMs());
  }

  #planClosing(): void {
    const [{ clock }, items] = [this.#options, this.#items];
    const close = (): void => {
      if (this.#items === items) this.#close();
    };
    const waitMs = this.#getWaitMs();
    // If the temporary object is due now, no timer is used, because even a timer of 0 ms would add a millisecond of latency.
    if (waitMs === 0) clock.defer(close);
    else this.#timer = clock.schedule(waitMs, close);
  }

  #close(): void {
    const items = this.#takeItems();
    if (items.length === 0) return;
    this.#closedMs = this.#options.clock.monotonicMs();
    this.#store(this.#getBucket(), items);
  }

  #takeItems(): Item[] {
    const items = this.#items;
    this.#items = [];
    this.#itemBytes = 0;
    this.#timer?.cancel();
    return items;
  }

  #store(bucket: ParcelBucket, items: readonly Item[]): void {
    const { brokerEpoch, onBug } = this.#options;
    const isInZoneBucket = bucket === this.#zone;
    this.#number += 1;
    const { parcel, places } = this.#pack(items, this.#number, isInZoneBucket);
    const sizeBytes = parcel.bytes.length;
    const tell = (isStored: boolean): void => {
      this.#count(isStored, sizeBytes, isInZoneBucket);
      for (const [{ resolve }, place] of places) resolve(isStored ? place : undefined);
    };
    bucket.put(parcelKey(brokerEpoch, this.#number), parcel).then(tell).catch(onBug);
  }

  #pack(items: readonly Item[], number: number, isInZoneBucket: boolean): { parcel: LentBytes; places: Map<Item, ParcelPlace> } {
    const { brokerEpoch, crc32c, buffers } = this.#options;
    const lent = buffers.take(items.reduce((sum, { bytes }) => sum + bytes.length, PARCEL_MAGIC.length));
    const parcel = lent.bytes;
    parcel.set(Buffer.from(PARCEL_MAGIC, "latin1"));
    const places = new Map<Item, ParcelPlace>();
    let sectionAt = PARCEL_MAGIC.length;
    for (const ofSection of Map.groupBy(items, ({ section }) => section).values()) {
      let sectionBytes = 0;
      const starts = ofSection.map(({ bytes }) => {
        parcel.set(bytes, sectionAt + sectionBytes);
        sectionBytes += bytes.length;
        return sectionBytes - bytes.length;
      });
      const sectionCrc = crc32c(parcel, sectionAt, sectionAt + sectionBytes);
      const section = { isInZoneBucket, brokerEpoch, number, sectionAt, sectionBytes, sectionCrc };
      for (const [index, item] of ofSection.entries()) places.set(item, { ...section, at: starts[index]!, sizeBytes: item.bytes.length });
      sectionAt += sectionBytes;
    }
    return { parcel: lent, places };
  }

  #count(isStored: boolean, sizeBytes: number, isInZoneBucket: boolean): void {
    const { parcels, inZone, bytes, failures } = this.#counters;
    (isStored ? parcels : failures).add(1);
    if (!isStored) return;
    bytes.add(sizeBytes);
    if (isInZoneBucket) inZone.add(1);
    this.#options.bill.addPut(isInZoneBucket, sizeBytes);
  }

  #warn(event: "parcels.failing" | "parcels.zone-bucket-failing", message: string): void {
    if (!this.#isStopped) this.#options.logger.warn(event, message);
  }
}
