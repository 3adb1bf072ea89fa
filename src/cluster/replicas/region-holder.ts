/**
 * Assigns the regions of this broker's device to the replicas of other brokers' WALs, and frees them again.
 *
 * Invariants:
 * - A region is freed only if the metadata log can never list its replica again (`replica-status.ts`), or if the broker that owns the WAL
 *   says so.
 * - When a WAL is no longer in use, its replica may have records that the failover has missed. Those are saved (the *rescue*) before the
 *   region is freed.
 * - Each replica of a WAL has a number. A new replica must have a higher number than the one in the metadata log, and is never created
 *   twice. So nobody can write to a listed replica except over the connection that created it.
 */
import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import type { ConnectionEvents, TransportConnection } from "../../base/transport.ts";
import type { SealedReplica } from "../../machine/evacuation-order.ts";
import { listHeldBy } from "../../metadata/takeovers/remote-wals.ts";
import { isReplicaHeader, type Region, type ReplicaHeader, readReplicaHeader } from "../../storage/wal/regions/regions.ts";
import { REPLICA_MEMORY_BYTES } from "../../storage/wal/regions/replica-writer.ts";
import { SIDE_SEALED } from "../../storage/wal/sides/wal-side.ts";
import { decodeHeader, deviceBytesOf } from "../../storage/wal/wal-format.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import { HeldReplica, type ReplicaOwner } from "./held-replica.ts";
import { OwnerStream } from "./owner-stream.ts";
import { judgeReplica, type ReplicaImage } from "./replica-status.ts";
import { REPLICA_FAILURES } from "./replicas.ts";

export interface RegionHolderOptions {
  readonly nodeId: number;
  readonly metadata: { readonly image: ReplicaImage; onChange(listener: () => void): void };
  /** The device's regions for replicas. There may be none. */
  readonly regions: readonly Region[];
  /** The location of this broker's device, from which the process that runs a failover reads a replica. See `SealedReplica`. */
  readonly devicePlace: string;
  /**
   * Whether this broker accepts new replicas of other brokers' WALs. If false, it only keeps the replicas that are already on its device.
   */
  readonly takesReplicas: boolean;
  /** Set this if the device is a file whose blocks were never written. Zeros are then written ahead of each replica's write position. */
  readonly prewrites: boolean;
  /**
   * Saves any records that are in the WAL replica but that the failover has missed, and retries until that succeeds. Returns false if this
   * broker stops first. The replica must then be kept.
   */
  readonly rescue: (replica: HeldReplica) => Promise<boolean>;
  /** Called when a replica has been closed. */
  readonly onClosed: () => void;
  readonly onBug: (error: unknown) => void;
  readonly allocateRing: (capacityBytes: number) => Uint8Array;
  readonly clock: Clock;
  readonly crc32c: Crc32c;
  readonly logger: Logger;
}

interface Place {
  readonly region: Region;
  replica: HeldReplica | undefined;
  /** Resolves when the replica that last used this region of the device no longer uses the region or its write buffer (`memory`). */
  whenFree: Promise<void>;
  /**
   * The write buffer for the WAL replica in this region of the device. It is allocated for the first replica, and reused for later ones.
   */
  memory: Uint8Array | undefined;
}

interface Refusal {
  readonly code: string;
  readonly reason: string;
}

export class RegionHolder {
  readonly #options: RegionHolderOptions;
  readonly #places: readonly Place[];
  readonly #releaseWaiters = new Set<() => void>();
  readonly #inRescue = new Set<HeldReplica>();
  #isDraining = false;
  #isClosed = false;

  constructor(options: RegionHolderOptions) {
    this.#options = options;
    this.#places = options.regions.map((region) => ({ region, replica: undefined, whenFree: Promise.resolve(), memory: undefined }));
  }

  get replicas(): readonly HeldReplica[] {
    return this.#places.flatMap(({ replica }) => replica ?? []);
  }

  /**
   * The replicas of WALs that are no longer in use, and that are being searched for records that the failover has missed. Such records
   * exist nowhere else.
   */
  get replicasInRescue(): readonly HeldReplica[] {
    return [...this.#inRescue];
  }

  /**
   * Finds the replicas of other brokers' WALs that were on the device before this broker started. Call it once, before `accept`. Rejects
   * with a Trouble if the device fails.
   */
  async start(): Promise<void> {
    const { metadata, nodeId, crc32c, logger } = this.#options;
    for (const place of this.#places) {
      const header = await readReplicaHeader(place.region, crc32c);
      if (typeof header === "string") continue;
      place.replica = this.#makeReplica(place, header);
      if (judgeReplica(metadata.image, header).kind === "obsolete") continue;
      logger.info(
        "wal.copy-found",
        "the device has a replica of another broker's WAL, which accepts no more writes",
        place.replica.logFields,
      );
    }
    for (const { walId, side } of listHeldBy(metadata.image.remoteWals(), nodeId)) {
      if (this.#findPlace(walId, side.number) !== undefined) continue;
      const message =
        "this broker's device lacks a WAL replica that the metadata log lists; that WAL is now only on its own broker's device";
      logger.error("wal.copy-missing", message, { walId, side: side.number });
    }
    if (this.#places.length > 0) metadata.onChange(() => this.#review());
    this.#review();
  }

  /** Accepts a replication stream from the broker `ownerId`. */
  accept(ownerId: number, connection: TransportConnection): ConnectionEvents {
    return new OwnerStream({
      connection,
      clock: this.#options.clock,
      begin: (headerBlock, owner) => this.#begin(ownerId, headerBlock, owner),
      discard: (walId, numbers) => this.#discard(ownerId, walId, numbers),
    });
  }

  /**
   * Fences the replica of the WAL `walId` that this broker stores, so that it rejects all further writes during a failover. Once the writes
   * in flight have ended, it resolves with the replica's location. The result is undefined if this broker does not have the replica that
   * the metadata log lists. Calling it twice is safe, and it never rejects.
   */
  async sealReplica(walId: string): Promise<SealedReplica | undefined> {
    const { metadata, devicePlace } = this.#options;
    const sideNumber = metadata.image.getRemoteWal(walId)?.side.number ?? 0;
    const place = this.#findPlace(walId, sideNumber);
    const replica = place?.replica;
    await replica?.close(REPLICA_FAILURES.closed, "it was sealed for a failover");
    assert(replica?.isOpen !== true, "a replica is offered to a takeover while its owner can write", walId);
    return replica === undefined || place?.replica !== replica
      ? undefined
      : { devicePlace, offsetBytes: replica.region.offsetBytes, sideNumber };
  }

  /**
   * Asks the brokers whose WAL replicas are stored here to move them elsewhere, and refuses new replicas. It is called when this broker
   * drains. Resolves when no replica here is still needed or being written, or when `signal` is aborted. It never rejects.
   */
  releaseHolder(signal: AbortSignal): Promise<void> {
    if (!this.#isDraining) for (const replica of this.replicas) replica.askToMove();
    this.#isDraining = true;
    if (signal.aborted) return Promise.resolve();
    return new Promise((resolve) => {
      const done = (): void => {
        this.#releaseWaiters.delete(done);
        signal.removeEventListener("abort", done);
        resolve();
      };
      this.#releaseWaiters.add(done);
      signal.addEventListener("abort", done);
      this.#wakeIfReleased();
    });
  }

  /** Resolves when nothing is being written to a region, so that the device may be closed. The replicas stay on it. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(this.#places.map(({ replica, whenFree }) => replica?.close(REPLICA_FAILURES.closed, "the holder stops") ?? whenFree));
  }

  #begin(ownerId: number, headerBlock: Uint8Array, owner: ReplicaOwner): HeldReplica | undefined {
    const { crc32c, allocateRing, prewrites, logger } = this.#options;
    const decoded = decodeHeader(headerBlock, crc32c);
    const header = decoded.kind === "valid" && isReplicaHeader(decoded.header) ? decoded.header : undefined;
    if (header === undefined || header.side.endLsn !== undefined) {
      owner.refuse(REPLICA_FAILURES.closed, "the header of the replica is not valid");
      return undefined;
    }
    const place = this.#findRefusal(ownerId, header) ?? this.#choosePlace(header);
    if ("code" in place) {
      owner.refuse(place.code, place.reason);
      return undefined;
    }
    assert(place.replica === undefined, "a replica overwrites another", place.region.index);
    place.memory ??= allocateRing(REPLICA_MEMORY_BYTES);
    place.replica = this.#makeReplica(place, header);
    place.replica.begin(owner, place.memory, prewrites);
    logger.info("wal.copy-begun", `this broker holds a replica of the WAL of broker ${ownerId}`, place.replica.logFields);
    return place.replica;
  }

  #findRefusal(ownerId: number, header: ReplicaHeader): Refusal | undefined {
    const { metadata, takesReplicas } = this.#options;
    const { walId, side } = header;
    if (!takesReplicas)
      return { code: REPLICA_FAILURES.noHolder, reason: "its `wal` has no `peer:` or `auto:`, so its device has no regions for replicas" };
    if (this.#isDraining || this.#isClosed) return { code: REPLICA_FAILURES.draining, reason: "it is stopping" };
    if (header.claimedBy?.nodeId !== ownerId || metadata.image.getBroker(ownerId)?.walId !== walId) {
      return { code: REPLICA_FAILURES.closed, reason: `${walId} is not the WAL of broker ${ownerId}` };
    }
    if (judgeReplica(metadata.image, header).kind !== "unlisted" || this.#findPlace(walId, side.number) !== undefined) {
      return { code: REPLICA_FAILURES.closed, reason: `WAL replica ${side.number} is obsolete` };
    }
    return undefined;
  }

  #choosePlace(header: ReplicaHeader): Place | Refusal {
    const [neededBytes, regionBytes] = [deviceBytesOf(header), this.#places[0]?.region.capacityBytes ?? 0];
    if (neededBytes > regionBytes) {
      const remedy = `give all brokers devices of one size, or set wal.region.bytes=${regionBytes} on those with larger devices`;
      return {
        code: REPLICA_FAILURES.tooLarge,
        reason: `the WAL has ${neededBytes} bytes, and its regions have ${regionBytes}; ${remedy}`,
      };
    }
    const reason = `its ${this.#places.length} regions for replicas are in use; give each zone about the same number of brokers`;
    return this.#places.find(({ replica }) => replica === undefined) ?? { code: REPLICA_FAILURES.noFreeRegion, reason };
  }

  #makeReplica({ region, whenFree }: Place, header: ReplicaHeader): HeldReplica {
    const { crc32c, logger } = this.#options;
    const onClosed = (): void => {
      this.#options.onClosed();
      this.#wakeIfReleased();
    };
    return new HeldReplica({ region, header, crc32c, logger, whenFree, onClosed });
  }

  #findPlace(walId: string, sideNumber: number): Place | undefined {
    return this.#places.find(({ replica }) => replica?.header.walId === walId && replica.header.side.number === sideNumber);
  }

  #discard(ownerId: number, walId: string, numbers: readonly number[]): void {
    for (const place of this.#places) {
      const header = place.replica?.header;
      if (header?.walId !== walId || header.claimedBy?.nodeId !== ownerId || !numbers.includes(header.side.number)) continue;
      if (judgeReplica(this.#options.metadata.image, header).kind === "unlisted") this.#free(place, "the WAL's broker has discarded it");
    }
  }

  /**
   * Erases the stored WAL replicas that are obsolete, and closes those whose broker is fenced. It runs after each change of the cluster
   * metadata.
   */
  #review(): void {
    for (const place of this.#places) {
      const status = place.replica && judgeReplica(this.#options.metadata.image, place.replica.header);
      if (status?.kind === "obsolete" && status.hasWalEnded) this.#rescueAndFree(place, status.reason).catch(this.#options.onBug);
      else if (status?.kind === "obsolete") this.#free(place, status.reason);
      else if (status?.kind === "listed" && status.isOwnerFenced)
        void place.replica?.close(SIDE_SEALED, "the epoch of the WAL's broker has ended");
    }
    this.#wakeIfReleased();
  }

  async #rescueAndFree(place: Place, reason: string): Promise<void> {
    const replica = place.replica!;
    if (this.#inRescue.has(replica)) return;
    this.#inRescue.add(replica);
    await replica.close(REPLICA_FAILURES.closed, reason);
    if (!(await this.#options.rescue(replica))) return;
    this.#inRescue.delete(replica);
    if (place.replica === replica) this.#free(place, reason);
    this.#wakeIfReleased();
  }

  #free(place: Place, reason: string): void {
    const { replica } = place;
    if (replica === undefined || this.#isClosed) return;
    assert(judgeReplica(this.#options.metadata.image, replica.header).kind !== "listed", "a listed replica is freed", replica.header.walId);
    assert(!this.#inRescue.has(replica), "a replica is freed before its rescue", replica.header.walId);
    place.replica = undefined;
    place.whenFree = replica.free(reason);
  }

  #wakeIfReleased(): void {
    const { metadata, nodeId } = this.#options;
    if (this.#releaseWaiters.size === 0) return;
    if (this.#inRescue.size > 0 || this.replicas.some(({ isOpen }) => isOpen) || listHeldBy(metadata.image.remoteWals(), nodeId).length > 0)
      return;
    for (const done of [...this.#releaseWaiters]) done();
  }
}
