/**
 * Lets a relay read uploaded records from the bucket, where they cost no fee between zones. The owner has read them too, because a response
 * begins with its exact size. It names their ranges and their checksum, so the client gets the owner's bytes.
 */
import type { Clock } from "../../base/clock.ts";
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import { keepTrouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { BATCH_HEADER_BYTES } from "../../protocol/record-batch.ts";
import type { CommittedRange, CommittedRangesPort } from "../../storage/ports.ts";
import type { RangeReader, Storage } from "../../storage/storage.ts";
import { findCachedRange } from "../../storage/stream/paged-ranges.ts";
import { type RecordsSlice, type StreamId, streamKey } from "../../storage/types.ts";
import { TINY_RANGE_BYTES } from "../../storage/upload/large-ranges.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import { PARCEL_DEADLINE_MS } from "../parcels/parcel-place.ts";
import type { StoredBatches } from "./lane-messages.ts";

const RANGES_MAX = 16;
/** An object with more ranges and checkpoints than this has an index that outweighs the records of a slow partition. */
const FEW_REFERENCES = 64;
const READERS_MAX = 1024;

/**
 * Returns the ranges that hold all records of the slice, or undefined if the lane should carry them. It should if one is a tiny range among
 * many in its object. The owner's caches hold the indexes of its own unmerged objects, but a relay would need those of all brokers.
 */
export function findRanges(committed: CommittedRangesPort, stream: StreamId, slice: RecordsSlice): readonly CommittedRange[] | undefined {
  const ranges: CommittedRange[] = [];
  for (let offset = slice.firstOffset; offset < slice.nextOffset; offset = ranges.at(-1)!.endOffset) {
    const range = findCachedRange(committed, stream, offset);
    if (range === undefined || range.page !== undefined || ranges.length === RANGES_MAX) return undefined;
    if (range.sizeBytes < TINY_RANGE_BYTES && (committed.countReferences?.(range.objectKey) ?? 0) > FEW_REFERENCES) return undefined;
    ranges.push(range);
  }
  return ranges;
}

export interface StoredReaderOptions {
  readonly storage: Pick<Storage, "openRanges">;
  readonly clock: Clock;
  readonly crc32c: Crc32c;
  readonly logger: Logger;
}

/** Reads for one consumer, and reads ahead in each of its partitions. */
export class StoredReader {
  readonly #options: StoredReaderOptions;
  readonly #readers = new BoundedMap<string, RangeReader>(READERS_MAX);

  constructor(options: StoredReaderOptions) {
    this.#options = options;
  }

  /** Resolves to false if `target` does not have the batches in time. */
  async read(batches: StoredBatches, target: Uint8Array): Promise<boolean> {
    const { clock, logger } = this.#options;
    const reading = this.#fill(batches, target).catch((error: unknown) => keepTrouble(error).message);
    const failure = await withDeadline(clock, PARCEL_DEADLINE_MS, reading, () => `no response within ${PARCEL_DEADLINE_MS} ms`);
    if (failure !== undefined)
      logger.warn(
        "relay.read-failed",
        `this relay cannot read fetched records from the object store, so the leader sends them: ${failure}`,
      );
    return failure === undefined;
  }

  /** Resolves to the reason of a failure, or to undefined. */
  async #fill({ stream, fromOffset, endOffset, crc, ranges }: StoredBatches, target: Uint8Array): Promise<string | undefined> {
    const { storage, crc32c } = this.#options;
    const reader = this.#readers.get(streamKey(stream)) ?? storage.openRanges(stream);
    this.#readers.set(streamKey(stream), reader);
    for (let [offset, at] = [fromOffset, 0]; at < target.length;) {
      const limits = { endOffset, maxBytes: target.length - at, atLeastOneBatch: false, emptyBatchBytes: BATCH_HEADER_BYTES };
      const slice = await reader.read(ranges, offset, limits);
      const isCopied = slice.nextOffset > offset && slice.tryCopy(0, slice.sizeBytes, target, at);
      [offset, at] = [slice.nextOffset, at + slice.sizeBytes];
      slice.release();
      if (!isCopied) return "the objects have other batches than the leader has read";
    }
    return crc32c(target, 0, target.length) === crc ? undefined : "the objects have other bytes than the leader has read";
  }
}
