/**
 * Opens the per-zone buckets that store the temporary objects (parcels) for relaying records. Each broker records in the metadata log which
 * bucket it writes to, under its broker epoch, and readers look the bucket up only there. So brokers may have different values of
 * `zone.buckets`, and a message from a peer cannot make this broker open an arbitrary URL.
 */
import { ignoreTrouble, keepTrouble, Trouble } from "../../base/trouble.ts";
import { abortableWait } from "../../base/waits/abortable-wait.ts";
import type { Config } from "../../config/config.ts";
import { findOwnBucket } from "../../config/zones/zone-buckets.ts";
import type { ClusterMetadata } from "../../metadata/cluster-metadata.ts";
import { PARCEL_BUCKETS } from "../../metadata/maps/parcel-buckets.ts";
import type { ObjectStore } from "../../objectstore/object-store.ts";
import { ScopedStore } from "../../objectstore/scoped-store.ts";
import type { Logger } from "../../telemetry/telemetry.ts";

export interface ZoneStoresOptions {
  readonly config: Pick<Config, "rack" | "zoneBuckets">;
  readonly metadata: Pick<ClusterMetadata, "image" | "alterConfigs" | "readOn">;
  readonly brokerEpoch: number;
  /** Opens an object store client for the bucket with the given URL. The broker passes `World.openSideStore`. */
  readonly openSideStore: (store: string) => Promise<ObjectStore>;
  readonly logger: Logger;
  readonly onBug: (error: unknown) => void;
}

const NOTE_DEADLINE_MS = 5_000;

export class ZoneStores {
  readonly #options: ZoneStoresOptions;
  /** The bucket of this broker's zone. */
  readonly #own: string | undefined;
  /** The opened buckets, each scoped to the cluster's prefix. */
  readonly #opened = new Map<string, Promise<ObjectStore>>();
  readonly #stores: ObjectStore[] = [];
  #toldReason: string | undefined;
  #isClosed = false;

  constructor(options: ZoneStoresOptions) {
    this.#options = options;
    this.#own = findOwnBucket(options.config)?.store;
  }

  get hasOwn(): boolean {
    return this.#own !== undefined;
  }

  /**
   * Opens the bucket that `zone.buckets` names for this broker's zone. It first records that bucket in the metadata log, so that readers
   * can find it. Resolves to undefined if the bucket cannot be used now. The reason is logged, but not repeatedly.
   */
  async tryOpenOwn(): Promise<ObjectStore | undefined> {
    const { config, metadata, brokerEpoch } = this.#options;
    const own = this.#own;
    if (config.zoneBuckets.length === 0) return undefined;
    if (own === undefined) return this.#tell(`zone.buckets names no bucket for the zone ${config.rack}.`);
    if (PARCEL_BUCKETS.get(metadata.image, brokerEpoch) !== own) {
      const note = PARCEL_BUCKETS.change(metadata.image, String(brokerEpoch), [[brokerEpoch, own]]);
      const outcomes = await metadata.alterConfigs([note], NOTE_DEADLINE_MS).catch(ignoreTrouble);
      if (outcomes?.[0] !== "done") return undefined;
    }
    return this.#open(own).catch((error: unknown) => this.#tell(keepTrouble(error).message));
  }

  /**
   * Opens the single-zone bucket to which the broker with this epoch writes its temporary relay objects. Rejects with a Trouble, or with
   * the reason of `signal`.
   */
  async openOfEpoch(brokerEpoch: number, signal: AbortSignal): Promise<ObjectStore> {
    const { metadata } = this.#options;
    if (PARCEL_BUCKETS.get(metadata.image, brokerEpoch) === undefined) {
      await abortableWait<unknown>(signal, (resolve, reject) => {
        Promise.resolve(metadata.readOn()).then(resolve, reject);
        return () => {};
      });
    }
    const store = PARCEL_BUCKETS.get(metadata.image, brokerEpoch);
    if (store !== undefined) return this.#open(store);
    throw new Trouble({
      code: "parcel-bucket-unknown",
      message: "the metadata log names no zone bucket for the broker that wrote it",
      retryable: true,
    });
  }

  close(): void {
    this.#isClosed = true;
    for (const store of this.#stores.splice(0)) store.close().catch(this.#options.onBug);
  }

  #open(place: string): Promise<ObjectStore> {
    const { openSideStore, metadata } = this.#options;
    return this.#opened.getOrInsertComputed(place, () => {
      const opening = openSideStore(place).then((store) => {
        this.#stores.push(store);
        if (this.#isClosed) this.close();
        return new ScopedStore(store, metadata.image.clusterId);
      });
      opening.catch(() => this.#opened.delete(place));
      return opening;
    });
  }

  #tell(reason: string): undefined {
    if (reason === this.#toldReason) return;
    this.#toldReason = reason;
    this.#options.logger.warn(
      "parcels.zone-bucket-unused",
      `records are relayed between zones through the cluster's bucket, which is slower than a zone bucket: ${reason}`,
    );
  }
}
