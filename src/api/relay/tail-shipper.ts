/**
 * Writes records that are still only in the WAL into temporary objects in the bucket (parcels). Brokers in other zones read them from
 * there, to serve their own consumers. A batch is written into only one parcel, however many consumers and zones fetch it.
 *
 * Invariant: a parcel is reused for other consumers only while its batches are not uploaded to segment objects. Such batches never change
 * within one leader epoch, whereas log compaction may change uploaded ones.
 */
import { assert } from "../../base/assert.ts";
import { allocateUnfilled } from "../../base/buffer-pool.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import { batchBaseOffset, batchSizeBytes } from "../../protocol/record-batch.ts";
import { type RecordsSlice, streamKey } from "../../storage/types.ts";
import type { ParcelPlace } from "../../zones/parcels/parcel-place.ts";
import { type ParcelWriter, READERS_SECTION } from "../../zones/parcels/parcel-writer.ts";
import type { RelayBuffers } from "../../zones/relay-buffers.ts";
import type { ApiServices } from "../services.ts";
import type { SentRecords } from "./poll-messages.ts";

type Services = Pick<ApiServices, "clock" | "ranges">;

/** Consecutive batches of one partition that were written into the same temporary object (parcel). */
interface Piece {
  readonly key: string;
  /** The base offset of each batch, followed by the end offset of the last batch. */
  readonly offsets: readonly number[];
  /** The byte position at which each batch starts, followed by the position at which the last batch ends. */
  readonly positions: readonly number[];
  readonly place: Promise<ParcelPlace | undefined>;
  readonly expiresMs: number;
  /**
   * An upper bound for the offsets of these batches, and of all batches of the partition that were put into temporary objects before them.
   * It lets a search skip the older entries, of which a partition may have thousands.
   */
  readonly reachOffset: number;
}

/** The leading part of a fetch's records that is already stored in temporary objects (parcels), and need not be written again. */
interface Shipped {
  readonly places: Promise<ParcelPlace | undefined>[];
  readonly sizeBytes: number;
}

interface ShipperParts {
  readonly writer: Pick<ParcelWriter, "add">;
  readonly buffers: RelayBuffers;
}

/** How long batches in a temporary object (parcel) are reused for further consumers. It is well below the lifetime of a parcel. */
const SHARED_MS = 10_000;

export class TailShipper {
  readonly #services: Services;
  readonly #relay: ShipperParts;
  /** The runs of batches that are already in temporary objects and can be reused, by partition and leader epoch, oldest first. */
  readonly #pieces = new Map<string, Piece[]>();
  readonly #byAge = new Set<Piece>();

  constructor(services: Services, relay: ShipperParts) {
    this.#services = services;
    this.#relay = relay;
  }

  isShipped(log: PartitionLog, slice: RecordsSlice): boolean {
    return this.#findShipped(log, slice).sizeBytes === slice.sizeBytes;
  }

  /**
   * Makes the records available to a broker in another zone. Returns their locations in temporary objects (parcels). It returns the bytes
   * themselves if `isDirect` is set, or if a parcel could not be written. Rejects with a Trouble if the records cannot be read.
   */
  async ship(log: PartitionLog, slice: RecordsSlice, isDirect: boolean): Promise<SentRecords> {
    const { firstOffset, nextOffset } = slice;
    const places = isDirect ? undefined : await Promise.all(await this.#place(log, slice));
    if (places?.every((place) => place !== undefined)) return { firstOffset, nextOffset, content: places };
    const content = allocateUnfilled(slice.sizeBytes);
    if (!tryCopyEnd(slice, content)) await loadAndCopyEnd(slice, content);
    return { firstOffset, nextOffset, content };
  }

  async #place(log: PartitionLog, slice: RecordsSlice): Promise<readonly Promise<ParcelPlace | undefined>[]> {
    const { places, sizeBytes } = this.#findShipped(log, slice);
    if (sizeBytes === slice.sizeBytes) return places;
    const { bytes: rest, giveBack } = this.#relay.buffers.take(slice.sizeBytes - sizeBytes);
    // Records that are in memory are copied without an await. Other consumers that were woken in this event-loop iteration may want the
    // same records. They then find them already assigned to a temporary object, and do not write them to the bucket again.
    if (!tryCopyEnd(slice, rest)) await loadAndCopyEnd(slice, rest);
    const place = this.#relay.writer.add(READERS_SECTION, rest);
    void place.then(giveBack);
    if (this.#isInTail(log, slice)) this.#remember(keyOf(log), rest, slice.nextOffset, place);
    return [...places, place];
  }

  #isInTail(log: PartitionLog, slice: RecordsSlice): boolean {
    return slice.firstOffset >= this.#services.ranges.getCommittedEnd(log);
  }

  #findShipped(log: PartitionLog, slice: RecordsSlice): Shipped {
    this.#forgetOld();
    const places: Shipped["places"] = [];
    let offset = slice.firstOffset;
    let sizeBytes = 0;
    const pieces = (this.#isInTail(log, slice) && this.#pieces.get(keyOf(log))) || [];
    const firstUseful = pieces.findLastIndex(({ reachOffset }) => reachOffset <= offset) + 1;
    for (const { offsets, positions, place } of pieces.slice(firstUseful)) {
      const first = offset < offsets.at(-1)! && offset < slice.nextOffset ? offsets.indexOf(offset) : -1;
      if (first < 0) continue;
      const end = offsets.findLastIndex((border) => border <= slice.nextOffset);
      const [at, length] = [positions[first]!, positions[end]! - positions[first]!];
      places.push(place.then((whole) => whole && { ...whole, at: whole.at + at, sizeBytes: length }));
      offset = offsets[end]!;
      sizeBytes += length;
    }
    return { places, sizeBytes };
  }

  #remember(key: string, batches: Uint8Array, nextOffset: number, place: Piece["place"]): void {
    const offsets: number[] = [];
    const positions: number[] = [];
    for (let at = 0; at < batches.length; at += batchSizeBytes(batches, at)) {
      offsets.push(Number(batchBaseOffset(batches, at)));
      positions.push(at);
    }
    const expiresMs = this.#services.clock.monotonicMs() + SHARED_MS;
    const pieces = this.#pieces.get(key) ?? [];
    const reachOffset = Math.max(nextOffset, pieces.at(-1)?.reachOffset ?? 0);
    const piece = { key, offsets: [...offsets, nextOffset], positions: [...positions, batches.length], place, expiresMs, reachOffset };
    pieces.push(piece);
    this.#pieces.set(key, pieces);
    this.#byAge.add(piece);
    void place.then((stored) => stored ?? this.#forget(piece));
  }

  #forgetOld(): void {
    const nowMs = this.#services.clock.monotonicMs();
    for (const piece of this.#byAge) {
      if (piece.expiresMs > nowMs) return;
      this.#forget(piece);
    }
  }

  #forget(piece: Piece): void {
    if (!this.#byAge.delete(piece)) return;
    const pieces = this.#pieces.get(piece.key) ?? [];
    pieces.splice(pieces.indexOf(piece), 1);
    if (pieces.length === 0) this.#pieces.delete(piece.key);
  }
}

function keyOf(log: PartitionLog): string {
  return `${streamKey(log)}/${log.leaderEpoch}`;
}

/** Fills `target` with the last bytes of the slice. */
function tryCopyEnd(slice: RecordsSlice, target: Uint8Array): boolean {
  return slice.tryCopy(slice.sizeBytes - target.length, target.length, target, 0);
}

async function loadAndCopyEnd(slice: RecordsSlice, target: Uint8Array): Promise<void> {
  await slice.load();
  assert(tryCopyEnd(slice, target), "a loaded slice is in memory");
}
