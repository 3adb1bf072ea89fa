/**
 * Writes metadata snapshots to the bucket, loads the newest one, and deletes the log entries and snapshots that they replace. Several
 * brokers may do any of this at the same time. A snapshot consists of several objects (chunks), and a manifest that lists them.
 *
 * The two newest complete snapshots are kept, whoever wrote them. With snapshots after the log entries 100, 200 and 300, pruning does this:
 * 1. It durably raises the log's start, called the floor (`floor.ts`), to 201. That declares the entries up to 200 obsolete.
 * 2. It deletes the log entries up to 200.
 * 3. It deletes the manifest of snapshot 100, and then the older chunks that neither snapshot 200 nor snapshot 300 lists.
 *
 * So a broker that is not behind the floor finds every entry that it needs. And if snapshot 300 is damaged, snapshot 200 and the entries
 * from 201 on replace it.
 *
 * A new snapshot reuses a chunk only if the newest manifest lists it and the bucket still has it. Pruning deletes such a chunk only after
 * two later snapshots are complete. That can still happen while a very slow snapshot is being written. The slow snapshot then lacks a chunk
 * and counts as incomplete, so it never causes another snapshot to be deleted.
 */
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import { Trouble, unlessTrouble } from "../../base/trouble.ts";
import { deleteAll, listPages, type ObjectStore } from "../../objectstore/object-store.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import { DamagedBytes } from "../byte-codec.ts";
import type { ClusterImage } from "../image.ts";
import type { Floor } from "./floor.ts";
import { chunkKey, LOG_PREFIX, manifestKey, SNAPSHOT_PREFIX, slotKey, snapshotSlotOf } from "./keys.ts";
import { troubleOf } from "./log-batch.ts";
import {
  chunkHash,
  decodeManifest,
  encodeChunks,
  encodeManifest,
  type SnapshotChunkRef,
  type SnapshotManifest,
} from "./snapshot-format.ts";
import { readSnapshot, requireObject } from "./snapshot-reader.ts";

export interface SnapshotsDependencies {
  readonly store: ObjectStore;
  readonly floor: Floor;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly crc32c: Crc32c;
}

/**
 * The result of listing `meta/snapshot/` in the bucket. Each metadata snapshot consists of several objects, called chunks, and a manifest
 * that lists them.
 */
interface Listing {
  /**
   * The snapshots that have a manifest, in ascending order. A snapshot is identified by the number of the last metadata log entry that it
   * includes.
   */
  readonly manifestSlots: readonly number[];
  readonly chunkKeys: ReadonlySet<string>;
}

const WHOLE_KEPT = 2;
const LOAD_ATTEMPTS = 3;
/**
 * Obsolete log entries are listed and deleted this many at a time. The AWS SDK parses a listing, or encodes a deletion, without yielding to
 * the event loop. That takes tens of milliseconds for 1,000 keys.
 */
const SLOTS_PER_PAGE = 100;

export class Snapshots {
  readonly #deps: SnapshotsDependencies;
  /** The manifest (the list of objects) of the newest metadata snapshot that this broker wrote or read. */
  #newest: SnapshotManifest | undefined;

  constructor(dependencies: SnapshotsDependencies) {
    this.#deps = dependencies;
  }

  /** The number of the last metadata log entry in the newest snapshot that this broker knows, or 0 if it knows no snapshot. */
  get newestSlot(): number {
    return this.#newest?.slot ?? 0;
  }

  /** The size of the newest snapshot that this broker knows, or 0 if it knows none. */
  get newestBytes(): number {
    return this.#newest?.chunks.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) ?? 0;
  }

  /** Loads the newest readable snapshot, or returns undefined if the bucket has none. Rejects with a Trouble if all are unreadable. */
  async load(clusterId: string): Promise<ClusterImage | undefined> {
    for (let attempt = 1; ; attempt++) {
      const { manifestSlots } = await this.#list();
      if (manifestSlots.length === 0) return undefined;
      const image = await this.#loadNewestOf(clusterId, manifestSlots, attempt === LOAD_ATTEMPTS);
      if (image !== undefined) return image;
    }
  }

  /** Looks in the bucket for a newer metadata snapshot that another broker has written, and remembers it as the newest one. */
  async findNewest(): Promise<void> {
    await this.#findNewestOf(await this.#list());
  }

  /**
   * Writes a snapshot of the metadata `image` to the bucket. The manifest, which lists the snapshot's other objects, is written last. So a
   * failure never leaves a manifest that lists a missing object. Rejects with a Trouble.
   */
  async write(image: ClusterImage): Promise<void> {
    const { store, floor, crc32c } = this.#deps;
    const listing = await this.#list();
    const newest = await this.#findNewestOf(listing);
    const reusable = new Map(newest?.chunks.filter(({ key }) => listing.chunkKeys.has(key)).map((chunk) => [chunk.hash, chunk]));
    const chunks: SnapshotChunkRef[] = [];
    const slices = new TimeSlices(this.#deps.clock, "a snapshot");
    for (const bytes of encodeChunks(image, crc32c)) {
      if (bytes === undefined) {
        if (slices.isOver) await slices.next();
        continue;
      }
      const hash = chunkHash(bytes);
      const same = reusable.get(hash);
      if (same !== undefined && same.sizeBytes === bytes.length) {
        chunks.push(same);
        continue;
      }
      const key = chunkKey(image.slot, chunks.length);
      await store.put(key, bytes);
      chunks.push({ key, sizeBytes: bytes.length, hash });
    }
    const manifest = {
      clusterId: image.clusterId,
      slot: image.slot,
      imageHash: image.hash,
      floorStep: floor.step,
      floor: floor.value,
      chunks,
    };
    const { outcome } = await store.createOnce(manifestKey(image.slot), encodeManifest(manifest, crc32c));
    // A metadata snapshot consists of several objects and a manifest that lists them. If another broker has already written the manifest
    // for this log position, its manifest wins. Read it back, because it may list different objects.
    this.#learn(outcome === "created" ? manifest : await this.#readManifest(image.slot));
  }

  /**
   * Keeps the two newest complete metadata snapshots, and deletes the older snapshots and metadata log entries that they make unnecessary.
   * Does nothing if there are fewer than two complete snapshots.
   */
  async prune(): Promise<void> {
    const listing = await this.#list();
    const staying: SnapshotManifest[] = [];
    let wholeCount = 0;
    for (const slot of listing.manifestSlots.toReversed()) {
      const manifest = slot === this.#newest?.slot ? this.#newest : await this.#tryReadManifest(slot);
      if (manifest === undefined) continue;
      staying.push(manifest);
      if (manifest.chunks.every(({ key }) => listing.chunkKeys.has(key)) && ++wholeCount === WHOLE_KEPT) break;
    }
    if (wholeCount < WHOLE_KEPT) return;
    const oldestSlot = staying.at(-1)!.slot;
    await this.#deps.floor.raise(oldestSlot + 1);
    await this.#deleteSlotsBelow(oldestSlot + 1);
    await this.#deleteSnapshotsBefore(oldestSlot, listing, staying);
  }

  async #loadNewestOf(clusterId: string, slots: readonly number[], isLastAttempt: boolean): Promise<ClusterImage | undefined> {
    const { logger } = this.#deps;
    let failure: unknown;
    for (const slot of slots.toReversed()) {
      try {
        const manifest = await this.#readManifest(slot);
        const image = await this.#loadImage(clusterId, manifest);
        this.#learn(manifest);
        return image;
      } catch (error) {
        // If a metadata snapshot is damaged, an older one is tried. Any other error is thrown, such as a snapshot format of a newer
        // release.
        if (!(error instanceof Trouble) || error.code !== "metadata-damaged") throw error;
        logger.error("metadata.snapshot-unreadable", error.message, { slot });
        failure ??= error;
      }
    }
    // None of the listed metadata snapshots could be read. Another broker may have written a newer one and deleted these meanwhile. So the
    // caller lists the snapshots again, unless this was its last attempt.
    if (isLastAttempt) throw failure;
    return undefined;
  }

  async #loadImage(clusterId: string, manifest: SnapshotManifest): Promise<ClusterImage> {
    const { store, floor, crc32c } = this.#deps;
    if (manifest.clusterId !== clusterId)
      throw troubleOf(new DamagedBytes(`it is of cluster ${manifest.clusterId}`), manifestKey(manifest.slot));
    const image = await readSnapshot(store, manifest, crc32c);
    floor.startFrom(manifest.floorStep, manifest.floor);
    return image;
  }

  async #readManifest(slot: number): Promise<SnapshotManifest> {
    const key = manifestKey(slot);
    return decodeManifest(await requireObject(this.#deps.store, key), key, this.#deps.crc32c);
  }

  /** Reads a snapshot's manifest. Returns undefined if it is damaged, or was deleted after it was listed. */
  #tryReadManifest(slot: number): Promise<SnapshotManifest | undefined> {
    return unlessTrouble(this.#readManifest(slot), "metadata-damaged");
  }

  async #findNewestOf({ manifestSlots }: Listing): Promise<SnapshotManifest | undefined> {
    const slot = manifestSlots.at(-1) ?? 0;
    if (slot > this.newestSlot) {
      const manifest = await this.#tryReadManifest(slot);
      if (manifest !== undefined) this.#learn(manifest);
    }
    return this.#newest;
  }

  #learn(manifest: SnapshotManifest): void {
    if (manifest.slot >= this.newestSlot) this.#newest = manifest;
  }

  async #list(): Promise<Listing> {
    const { store } = this.#deps;
    const manifestSlots: number[] = [];
    const chunkKeys = new Set<string>();
    for await (const objects of listPages(store, SNAPSHOT_PREFIX)) {
      for (const { key } of objects) {
        const slot = snapshotSlotOf(key);
        if (slot === undefined) continue;
        if (key.endsWith("/manifest")) manifestSlots.push(slot);
        else chunkKeys.add(key);
      }
    }
    return { manifestSlots, chunkKeys };
  }

  async #deleteSlotsBelow(floor: number): Promise<void> {
    const { store } = this.#deps;
    const firstLive = slotKey(floor);
    for await (const objects of listPages(store, LOG_PREFIX, undefined, { pageLength: SLOTS_PER_PAGE })) {
      const dead = objects.map((object) => object.key).filter((key) => key < firstLive);
      if (dead.length > 0) await deleteAll(store, dead);
      if (dead.length < objects.length) return;
    }
  }

  /**
   * Deletes the metadata snapshots that are older than log entry `slot`, except for objects that a snapshot in `staying` still uses. The
   * manifests are deleted first, so that no manifest lists a missing object.
   */
  async #deleteSnapshotsBefore(slot: number, { manifestSlots, chunkKeys }: Listing, staying: readonly SnapshotManifest[]): Promise<void> {
    const { store } = this.#deps;
    const named = new Set(staying.flatMap((manifest) => manifest.chunks.map((chunk) => chunk.key)));
    const manifests = manifestSlots.filter((of) => of < slot).map(manifestKey);
    const chunks = [...chunkKeys].filter((key) => snapshotSlotOf(key)! < slot && !named.has(key));
    if (manifests.length > 0) await deleteAll(store, manifests);
    if (chunks.length > 0) await deleteAll(store, chunks);
  }
}
