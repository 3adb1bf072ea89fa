/** Finds the remote replica of a failed broker's WAL. It is in a bucket, on this machine's device, or was uploaded by another broker. */
import { Trouble } from "../base/trouble.ts";
import type { OpenedCluster } from "../controller/open-cluster-metadata.ts";
import type { EvacuationOrder } from "../machine/evacuation-order.ts";
import type { RemoteWal } from "../metadata/takeovers/takeover-state.ts";
import { listUploadedReplicas } from "../storage/wal/sides/uploaded-replica.ts";
import { describeSide } from "../storage/wal/sides/wal-side.ts";
import { isSideGone, reachBucket, reachReplica, reachUploadedReplica, type SourceStep, type WalSource } from "./wal-sources.ts";

export interface RemoteStep extends SourceStep {
  readonly cluster: OpenedCluster;
  readonly order: EvacuationOrder;
}

export class RemoteSources {
  /** The latest error from an attempt to open the remote replica. */
  trouble: Trouble | undefined;
  readonly #step: RemoteStep;
  readonly #remoteWal: RemoteWal;
  readonly #reached = new Set<string>();

  constructor(step: RemoteStep, remoteWal: RemoteWal) {
    this.#step = step;
    this.#remoteWal = remoteWal;
  }

  /** True if the WAL's remote replica is supposed to be stored in a bucket, but the object store reports that it does not exist. */
  get isGone(): boolean {
    return this.#remoteWal.side.place.kind === "bucket" && this.trouble !== undefined && isSideGone(this.trouble);
  }

  /**
   * Tries to open the copies of a failed broker's WAL that are stored on another broker or in a bucket. Returns only the copies that no
   * earlier call has returned.
   */
  async reachMore(): Promise<readonly WalSource[]> {
    const step = this.#step;
    const { walId, side, attempt } = this.#remoteWal;
    const { place, number } = side;
    if (place.kind === "bucket") return this.#once("bucket", () => reachBucket(step, number, place.store));
    const copy = step.order.verdict?.copy;
    const sources = copy === undefined ? [] : await this.#once("region", () => reachReplica(step, copy));
    if (sources[0]?.notesEnd === true && attempt === undefined) return sources;
    const store = step.cluster.clusterStore;
    for (const uploaded of (await this.#try(() => listUploadedReplicas(store, walId, number))) ?? []) {
      sources.push(...(await this.#once(uploaded.name, () => reachUploadedReplica(step.world, store, uploaded, number))));
    }
    return sources;
  }

  async #once(name: string, reach: () => Promise<WalSource>): Promise<WalSource[]> {
    const source = this.#reached.has(name) ? undefined : await this.#try(reach);
    if (source === undefined) return [];
    this.#reached.add(name);
    return [source];
  }

  async #try<Value>(call: () => Promise<Value>): Promise<Value | undefined> {
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      const message = `${describeSide(this.#remoteWal.side)} cannot be read: ${error.message}`;
      if (this.trouble === undefined) this.#step.world.logger.warn("takeover.side-unreachable", message, { code: error.code });
      this.trouble = error;
      return undefined;
    }
  }
}
