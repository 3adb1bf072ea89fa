/**
 * Metadata snapshots in the bucket: writing one, loading the newest, and deleting the log entries and snapshots that they replace. Several
 * brokers may do each of it at the same time.
 *
 * The two newest whole ones are kept, whoever wrote them. Order of removal: the floor is raised to just above the older one's slot, durably; then slots below the floor
 * go, then chunks that no manifest from the older one on names. So whoever is not below the floor finds every slot it needs, and a damaged newest
 * snapshot can be replaced by the older one and the log.
 *
 * A chunk of an earlier snapshot is named again only if the newest manifest in the bucket names it and it is listed. Somebody who prunes deletes it only after two
 * later snapshots are whole. If that happens during a very slow write, the snapshot lacks a chunk: it is then not whole, so it replaces no other.
 */
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { Trouble, unlessTrouble } from "../../base/trouble.ts";
import { Turns } from "../../base/turns.ts";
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

/** What lies below the snapshot prefix. */
interface Listing {
  /** Ascending. */
  readonly manifestSlots: readonly number[];
  readonly chunkKeys: ReadonlySet<string>;
}

const WHOLE_KEPT = 2;
const LOAD_ATTEMPTS = 3;
/** The AWS SDK reads a listing, and writes a deletion, in one turn of the event loop. 1,000 keys take tens of milliseconds. */
const SLOTS_PER_PAGE = 100;

export class Snapshots {
  readonly #deps: SnapshotsDependencies;
  /** The newest manifest that this broker wrote or read. */
  #newest: SnapshotManifest | undefined;

  constructor(dependencies: SnapshotsDependencies) {
    this.#deps = dependencies;
  }

  /** Slot of the newest snapshot known here; 0 when none. */
  get newestSlot(): number {
    return this.#newest?.slot ?? 0;
  }

  /** Size of the newest snapshot known here; 0 when none. */
  get newestBytes(): number {
    return this.#newest?.chunks.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) ?? 0;
  }

  /** The newest readable snapshot, or undefined when the bucket has none. Rejects with a Trouble when there are some and none can be read. */
  async load(clusterId: string): Promise<ClusterImage | undefined> {
    for (let attempt = 1; ; attempt++) {
      const { manifestSlots } = await this.#list();
      if (manifestSlots.length === 0) return undefined;
      const image = await this.#loadNewestOf(clusterId, manifestSlots, attempt === LOAD_ATTEMPTS);
      if (image !== undefined) return image;
    }
  }

  /** Looks for one that another broker wrote: `newestSlot` then counts it. Rejects with a Trouble. */
  async findNewest(): Promise<void> {
    await this.#findNewestOf(await this.#list());
  }

  /** Writes a snapshot of `image`. Rejects with a Trouble; then nothing refers to what was written. */
  async write(image: ClusterImage): Promise<void> {
    const { store, floor, crc32c } = this.#deps;
    const listing = await this.#list();
    const newest = await this.#findNewestOf(listing);
    const reusable = new Map(newest?.chunks.filter(({ key }) => listing.chunkKeys.has(key)).map((chunk) => [chunk.hash, chunk]));
    const chunks: SnapshotChunkRef[] = [];
    const turns = new Turns(this.#deps.clock, "a snapshot");
    for (const bytes of encodeChunks(image, crc32c)) {
      if (bytes === undefined) {
        if (turns.isOver) await turns.next();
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
    // Somebody else's manifest of the same slot may name other chunks.
    this.#learn(outcome === "created" ? manifest : await this.#readManifest(image.slot));
  }

  /** Raises the floor and removes what lies below it. Does nothing before there are two whole snapshots. */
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
        // A snapshot of a newer release is no damage that an older snapshot could replace.
        if (!(error instanceof Trouble) || error.code !== "metadata-damaged") throw error;
        logger.error("metadata.snapshot-unreadable", error.message, { slot });
        failure ??= error;
      }
    }
    // Removed while it was being read, perhaps: a newer one is listed then.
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

  /** Undefined: damaged, or removed since it was listed. */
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

  /** Manifests before `slot` first, so that no manifest names a missing chunk. */
  async #deleteSnapshotsBefore(slot: number, { manifestSlots, chunkKeys }: Listing, staying: readonly SnapshotManifest[]): Promise<void> {
    const { store } = this.#deps;
    const named = new Set(staying.flatMap((manifest) => manifest.chunks.map((chunk) => chunk.key)));
    const manifests = manifestSlots.filter((of) => of < slot).map(manifestKey);
    const chunks = [...chunkKeys].filter((key) => snapshotSlotOf(key)! < slot && !named.has(key));
    if (manifests.length > 0) await deleteAll(store, manifests);
    if (chunks.length > 0) await deleteAll(store, chunks);
  }
}
