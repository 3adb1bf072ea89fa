/**
 * Writes records that are still only in the WAL into temporary objects in the bucket (parcels). Brokers in other zones read them from
 * there, to serve their own consumers. A batch is written into only one parcel, however many consumers and zones fetch it.
 *
 * Invariant: a parcel is reused for other consumers only while its batches are not uploaded to segment objects. Such batches never change
 * within one leader epoch, whereas log compaction may change uploaded ones.
 */
import type { Clock } from "../../base/clock.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import { batchBaseOffset, batchLastOffsetDelta, batchSizeBytes } from "../../protocol/record-batch.ts";
import type { CommittedRangesPort } from "../../storage/ports.ts";
import { streamKey } from "../../storage/types.ts";
import type { ParcelPlace } from "./parcel-place.ts";
import { type ParcelWriter, READERS_SECTION } from "./parcel-writer.ts";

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

/** Consecutive bytes, and their place once that is stored. */
export interface Shipment {
  readonly bytes: Uint8Array;
  readonly place: Promise<ParcelPlace | undefined>;
}

export interface TailShipperOptions {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly ranges: Pick<CommittedRangesPort, "getCommittedEnd">;
  readonly writer: Pick<ParcelWriter, "add">;
}

/** How long batches in a temporary object (parcel) are reused for further consumers. It is well below the lifetime of a parcel. */
const SHARED_MS = 10_000;

export class TailShipper {
  readonly #options: TailShipperOptions;
  /** The runs of batches that are already in temporary objects and can be reused, by partition and leader epoch, oldest first. */
  readonly #pieces = new Map<string, Piece[]>();
  readonly #byAge = new Set<Piece>();

  constructor(options: TailShipperOptions) {
    this.#options = options;
  }

  /** Puts whole batches into parcels, unless they are in one already. The caller must not change them. */
  ship(log: PartitionLog, batches: Uint8Array): Shipment[] {
    this.#forgetOld();
    const { offsets, positions } = listBorders(batches);
    const isInTail = offsets[0]! >= this.#options.ranges.getCommittedEnd(log);
    const pieces = (isInTail && this.#pieces.get(keyOf(log))) || [];
    const shipments: Shipment[] = [];
    /** The number of leading batches that are in parcels. */
    let count = 0;
    for (const piece of pieces.slice(pieces.findLastIndex(({ reachOffset }) => reachOffset <= offsets[0]!) + 1)) {
      const first = piece.offsets.indexOf(offsets[count]!);
      const shared = first < 0 ? 0 : Math.min(piece.offsets.length - 1 - first, offsets.length - 1 - count);
      const bytes = batches.subarray(positions[count], positions[count + shared]);
      const at = piece.positions[first]!;
      if (shared === 0 || bytes.length !== piece.positions[first + shared]! - at) continue;
      shipments.push({ bytes, place: piece.place.then((whole) => whole && { ...whole, at: whole.at + at, sizeBytes: bytes.length }) });
      count += shared;
    }
    const bytes = batches.subarray(positions[count]);
    if (bytes.length === 0) return shipments;
    const place = this.#options.writer.add(READERS_SECTION, bytes);
    if (isInTail) this.#remember(keyOf(log), count === 0 ? { offsets, positions } : listBorders(bytes), place);
    return [...shipments, { bytes, place }];
  }

  #remember(key: string, borders: Pick<Piece, "offsets" | "positions">, place: Piece["place"]): void {
    const expiresMs = this.#options.clock.monotonicMs() + SHARED_MS;
    const pieces = this.#pieces.getOrInsertComputed(key, () => []);
    const reachOffset = Math.max(borders.offsets.at(-1)!, pieces.at(-1)?.reachOffset ?? 0);
    const piece = { key, ...borders, place, expiresMs, reachOffset };
    pieces.push(piece);
    this.#byAge.add(piece);
    void place.then((stored) => stored ?? this.#forget(piece));
  }

  #forgetOld(): void {
    const nowMs = this.#options.clock.monotonicMs();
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

function listBorders(batches: Uint8Array): Pick<Piece, "offsets" | "positions"> {
  const [offsets, positions] = [[] as number[], [] as number[]];
  for (let at = 0; at < batches.length; at += batchSizeBytes(batches, at)) {
    offsets.push(Number(batchBaseOffset(batches, at)));
    positions.push(at);
  }
  const endOffset = offsets.at(-1)! + batchLastOffsetDelta(batches, positions.at(-1)!) + 1;
  return { offsets: [...offsets, endOffset], positions: [...positions, batches.length] };
}
