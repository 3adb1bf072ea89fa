/** Loads fetched records at a relay: from temporary relay objects, from segment objects, or from the leader's response. */
import { messageOf, Trouble } from "../../base/trouble.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import { BATCH_HEADER_BYTES, batchBaseOffset, batchLastOffsetDelta, batchSizeBytes } from "../../protocol/record-batch.ts";
import type { RangeReader } from "../../storage/storage.ts";
import type { RecordsSlice } from "../../storage/types.ts";
import { PARCEL_DEADLINE_MS, type ParcelPlace } from "../../zones/parcels/parcel-place.ts";
import type { Relay } from "../../zones/relay.ts";
import type { NamedRanges } from "../fetch/fetch-ranges.ts";
import type { ApiServices } from "../services.ts";
import type { SentRecords } from "./poll-messages.ts";

/**
 * The reason why a relay could not load records, named after what it does next.
 * - "later": there was no memory for them, so it asks again.
 * - "owner-reads": the object ranges have no records, or an object is gone or damaged. The leader must read them.
 * - "direct": the bucket is failing or slow. The leader must send them over the connection.
 */
export type NotLoaded = "later" | "owner-reads" | "direct";

type Offsets = Omit<SentRecords, "content">;
type Services = Pick<ApiServices, "clock" | "logger">;

export async function loadSent(relay: Relay, records: SentRecords): Promise<RecordsSlice | NotLoaded> {
  const { firstOffset, nextOffset, content } = records;
  const isDirect = content instanceof Uint8Array;
  const sizeBytes = isDirect ? content.length : content.reduce((sum, place) => sum + place.sizeBytes, 0);
  const offsets = { firstOffset, nextOffset };
  const read = isDirect ? makeSingleRead(content, offsets) : (target: Uint8Array) => readPlaces(relay, content, offsets, target);
  const slice = await relay.fetched.load({ ...offsets, sizeBytes, read, canReadAgain: !isDirect });
  if (typeof slice === "string") return slice === "no-room" ? "later" : "direct";
  relay.count("Fetch", records.isChosen ? "lane" : isDirect ? "peer" : "parcel", sizeBytes);
  return slice;
}

/**
 * Returns a function that copies `content` into its target, and can be called only once. It then drops its reference, so that the leader's
 * response can be garbage-collected.
 */
function makeSingleRead(content: Uint8Array, offsets: Offsets): (target: Uint8Array) => Promise<boolean> {
  const pieces = [content];
  return async (target) => {
    target.set(pieces.pop() ?? []);
    return hasOffsets(target, offsets);
  };
}

async function readPlaces({ reader }: Relay, places: readonly ParcelPlace[], offsets: Offsets, target: Uint8Array): Promise<boolean> {
  let at = 0;
  const reads = places.map((place) => {
    at += place.sizeBytes;
    return reader.read(place, target.subarray(at - place.sizeBytes));
  });
  return !(await Promise.all(reads)).includes(false) && hasOffsets(target, offsets);
}

export async function loadNamed(
  services: Services,
  relay: Relay,
  reader: RangeReader,
  named: NamedRanges,
): Promise<RecordsSlice | NotLoaded> {
  const { clock, logger } = services;
  const reading = reader.read(named.ranges, named.fromOffset, { ...named, emptyBatchBytes: BATCH_HEADER_BYTES });
  try {
    const slice = await withDeadline(clock, PARCEL_DEADLINE_MS, reading);
    if (slice === undefined) {
      reading.then((unused) => unused.release()).catch(() => undefined);
      return "direct";
    }
    if (slice.sizeBytes > 0) {
      relay.count("Fetch", "segment", slice.sizeBytes);
      return slice;
    }
    slice.release();
    return slice.nextOffset > named.fromOffset || named.atLeastOneBatch ? "owner-reads" : "later";
  } catch (error) {
    if (!(error instanceof Trouble)) throw error;
    logger.warn(
      "relay.read-failed",
      `this zone proxy cannot read the records of a relayed fetch from the object store, so it fetches them from the leader: ${messageOf(error)}`,
    );
    return error.code.startsWith("store-") ? "direct" : "owner-reads";
  }
}

/**
 * Checks that `bytes` holds complete batches in ascending order, which fit the range from `firstOffset` to `nextOffset`. Their content is
 * not checked here, because TLS or the checksum of the temporary object that carried them protects it.
 */
function hasOffsets(bytes: Uint8Array, { firstOffset, nextOffset }: Offsets): boolean {
  let offset = firstOffset;
  let at = 0;
  while (at + BATCH_HEADER_BYTES <= bytes.length) {
    const baseOffset = Number(batchBaseOffset(bytes, at));
    const lastOffset = baseOffset + batchLastOffsetDelta(bytes, at);
    // The first batch may begin before `firstOffset`, because a batch whose records below the log start were removed keeps its base offset.
    // A later batch may begin after a gap in the offsets, if a cluster link has copied it.
    const isInPlace = at === 0 ? offset <= lastOffset : baseOffset >= offset;
    if (!isInPlace || batchSizeBytes(bytes, at) < BATCH_HEADER_BYTES) return false;
    offset = lastOffset + 1;
    at += batchSizeBytes(bytes, at);
  }
  // The batches may end before `nextOffset`, because empty batches at the end may have been left out.
  return at === bytes.length && at > 0 && offset <= nextOffset;
}
