/** Reads the index of a segment object from the bucket, bypassing the consumers' caches. */
import type { Crc32c } from "../../base/crc32c.ts";
import { Trouble } from "../../base/trouble.ts";
import type { ObjectStore, ObjectTail, TailOptions } from "../../objectstore/object-store.ts";
import type { CommittedRangesPort } from "../ports.ts";
import { FOOTER_BYTES, SEGMENT_TAIL_BYTES } from "./segment-format.ts";
import { SegmentIndex } from "./segment-index.ts";

/**
 * How many bytes are fetched from the end of a segment object whose index is expected to be small. That is enough for the index of an
 * object with 64 MiB of full blocks and a hundred partitions.
 */
export const SHORT_TAIL_BYTES = 32 * 1024;

export interface IndexSource {
  readonly store: ObjectStore;
  readonly crc32c: Crc32c;
  /**
   * Supplies the sizes of segment objects from the metadata. The index is at the end of an object, and some stores cannot return the last
   * bytes of an object without being told its size. A known size then saves a request (`TailOptions.objectBytes`).
   */
  readonly ranges?: Pick<CommittedRangesPort, "getObjectBytes" | "isShared">;
}

/**
 * Reads the index of a segment object, or returns undefined if the object does not exist. It first fetches the last `tailBytes` of the
 * object. A larger index costs a second request. Rejects if the object store fails, or with an error for which `isUnreadable` is true.
 */
export async function readIndex(
  { store, crc32c, ranges }: IndexSource,
  objectKey: string,
  tailBytes: number,
  signal?: AbortSignal,
): Promise<SegmentIndex | undefined> {
  const tail = await readTail(store, objectKey, tailBytes, { objectBytes: ranges?.getObjectBytes?.(objectKey), ...(signal && { signal }) });
  return tail && SegmentIndex.open(objectKey, tail.bytes, tail.sizeBytes, crc32c);
}

/**
 * Reads the index of a segment object whose size is known. Returns undefined if the object does not exist, or if its index is unreadable.
 */
export function readIndexIfWhole(store: ObjectStore, crc32c: Crc32c, key: string, sizeBytes: number): Promise<SegmentIndex | undefined> {
  const source = { store, crc32c, ranges: { getObjectBytes: () => sizeBytes } };
  return readIndex(source, key, SHORT_TAIL_BYTES).catch((error: unknown) => (isUnreadable(error) ? undefined : Promise.reject(error)));
}

/**
 * Fetches the end of a segment object, with its whole index. It first fetches `tailBytes`, and makes a second request if the index is
 * larger. Returns undefined if the object does not exist.
 */
export async function readTail(
  store: ObjectStore,
  objectKey: string,
  tailBytes: number,
  options: TailOptions,
): Promise<ObjectTail | undefined> {
  const tail = await store.getTail(objectKey, tailBytes, options);
  if (tail === undefined || tailBytes >= Math.min(tail.sizeBytes, SEGMENT_TAIL_BYTES)) return tail;
  const { buffer, byteOffset, length } = tail.bytes;
  const indexLength = new DataView(buffer, byteOffset, length).getUint32(length - FOOTER_BYTES + 8);
  const neededBytes = Math.min(indexLength + FOOTER_BYTES, SEGMENT_TAIL_BYTES);
  return neededBytes > length ? await store.getTail(objectKey, neededBytes, options) : tail;
}

/**
 * Returns whether an error says that a segment object is damaged or has an unknown format version, as opposed to a failure of the object
 * store.
 */
export function isUnreadable(error: unknown): error is Trouble {
  return error instanceof Trouble && (error.code === "segment-damaged" || error.code === "segment-version-unknown");
}
