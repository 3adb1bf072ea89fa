/**
 * Reads the temporary objects (parcels) through which brokers in other zones relay records. The part of a parcel that is meant for this
 * broker (a section) is read with one GET, and is cached for later requests.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { LruCache } from "../../base/collections/lru-cache.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { Trouble } from "../../base/trouble.ts";
import type { Bandwidth } from "../../flow/network/bandwidth.ts";
import { parcelKey } from "../../metadata/log/keys.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import type { Counter, Logger, Metrics } from "../../telemetry/telemetry.ts";
import type { LentBytes, RelayBuffers } from "../relay-buffers.ts";
import { type CallOptions, HedgedCalls } from "./hedged-calls.ts";
import type { ParcelBill } from "./parcel-bill.ts";
import type { ParcelPlace } from "./parcel-place.ts";
import { CLUSTER_TIMING, ZONE_TIMING } from "./parcel-timing.ts";
import type { ZoneStores } from "./zone-stores.ts";

export interface ParcelReaderOptions {
  /** The object store, scoped to the cluster's prefix. */
  readonly store: Pick<ObjectStore, "get">;
  readonly zoneStores: Pick<ZoneStores, "openOfEpoch">;
  readonly buffers: RelayBuffers;
  readonly bill: Pick<ParcelBill, "addGet">;
  readonly bandwidth: Bandwidth;
  readonly clock: Clock;
  readonly crc32c: Crc32c;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

interface Section {
  readonly memory: LentBytes;
  /** Resolves to false if this part of the temporary object could not be read from the bucket. */
  readonly isRead: Promise<boolean>;
  /**
   * The reference count of these bytes. One reference belongs to the read in progress, and later to the cache. Each caller that has yet to
   * copy from them holds another.
   */
  holds: number;
}

const CACHE_BYTES = 32 * 1024 * 1024;
/**
 * The cache counts each entry as at least this size, so that tiny entries cannot become too many. An entry is this broker's part (section)
 * of a temporary object that relays records between zones.
 */
const SECTION_BYTES_MIN = 16 * 1024;
const CACHE_IDLE_MS = 10_000;

export class ParcelReader {
  readonly #options: ParcelReaderOptions;
  readonly #failures: Counter;
  readonly #calls: Readonly<Record<"cluster" | "zone", HedgedCalls>>;
  readonly #cached = new LruCache<Section>(CACHE_BYTES, { onDropped: release });
  readonly #reading = new Map<string, Section>();
  #idleTimer: TimerHandle | undefined;

  constructor(options: ParcelReaderOptions) {
    this.#options = options;
    this.#calls = { cluster: new HedgedCalls(options, CLUSTER_TIMING.gets), zone: new HedgedCalls(options, ZONE_TIMING.gets) };
    const help = "Relay objects (parcels) that could not be stored or read in time.";
    this.#failures = options.metrics.counter("weir_parcel_failures_total", help, { step: "read" });
  }

  /**
   * Reads one item, such as a relayed request body, from a temporary object (parcel) into the start of `target`. Returns false if the
   * object is missing or damaged, or the bucket does not respond in time.
   */
  async read(place: ParcelPlace, target: Uint8Array): Promise<boolean> {
    const name = `${place.brokerEpoch}/${place.number}/${place.sectionAt}`;
    const section = this.#cached.get(name) ?? this.#reading.get(name) ?? this.#beginRead(name, place);
    section.holds += 1;
    const isRead = await section.isRead;
    if (isRead) target.set(section.memory.bytes.subarray(place.at, place.at + place.sizeBytes));
    release(section);
    return isRead;
  }

  #beginRead(name: string, place: ParcelPlace): Section {
    const memory = this.#options.buffers.take(place.sectionBytes);
    const isRead = this.#readSection(place, memory.bytes).then((isWhole) => {
      this.#reading.delete(name);
      if (isWhole) this.#keep(name, section);
      else release(section);
      return isWhole;
    });
    const section = { memory, isRead, holds: 1 };
    this.#reading.set(name, section);
    return section;
  }

  #keep(name: string, section: Section): void {
    this.#cached.set(name, section, Math.max(SECTION_BYTES_MIN, section.memory.bytes.length));
    this.#idleTimer?.cancel();
    this.#idleTimer = this.#options.clock.schedule(CACHE_IDLE_MS, () => this.#cached.clear());
  }

  async #readSection(place: ParcelPlace, into: Uint8Array): Promise<boolean> {
    const { store, zoneStores, crc32c } = this.#options;
    const { isInZoneBucket, brokerEpoch, sectionAt, sectionBytes, sectionCrc } = place;
    const key = parcelKey(brokerEpoch, place.number);
    const range = { start: sectionAt, end: sectionAt + sectionBytes };
    const get = async (call: CallOptions, isSecond: boolean): Promise<Uint8Array | undefined> => {
      const bucket = isInZoneBucket ? await zoneStores.openOfEpoch(brokerEpoch, call.signal) : store;
      return bucket.get(key, range, { ...call, ...(isSecond ? {} : { into }) });
    };
    const { answer, settled } = await this.#calls[isInZoneBucket ? "zone" : "cluster"].call(sectionBytes, get);
    // A slow GET is raced by a second one. The first may still write to the buffer `into` after the second has won, so wait until both have
    // ended.
    await settled;
    if (answer instanceof Trouble) return this.#fail(key, answer.message);
    if (answer === undefined) return this.#fail(key, "it does not exist");
    this.#options.bill.addGet(isInZoneBucket, sectionBytes);
    if (answer.buffer !== into.buffer) into.set(answer);
    return crc32c(into, 0, into.length) === sectionCrc || this.#fail(key, "its checksum is wrong");
  }

  #fail(key: string, reason: string): false {
    this.#failures.add(1);
    this.#options.logger.warn(
      "parcels.unreadable",
      `relayed records cross zones over the network instead of through the object store, because a relay object cannot be read: ${reason}`,
      {
        key,
      },
    );
    return false;
  }
}

function release(section: Section): void {
  section.holds -= 1;
  if (section.holds === 0) section.memory.giveBack();
}
