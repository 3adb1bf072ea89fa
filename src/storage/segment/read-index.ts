/** Reads the index of a segment object from the bucket, bypassing the consumers' caches. */
import type { Crc32c } from "../../base/crc32c.ts";
import { Trouble } from "../../base/trouble.ts";
import type { ObjectStore, ObjectTail, TailOptions } from "../../objectstore/object-store.ts";
import type { CommittedRangesPort } from "../ports.ts";
import { FOOTER_BYTES, SEGMENT_TAIL_BYTES } from "./segment-format.ts";
import { SegmentIndex } from "./segment-index.ts";

/** Holds the index of an object with 64 MiB of full blocks and a hundred streams. */
export const SHORT_TAIL_BYTES = 32 * 1024;

export interface IndexSource {
  readonly store: ObjectStore;
  readonly crc32c: Crc32c;
  /** As `TailOptions.objectBytes` needs it. */
  readonly ranges?: Pick<CommittedRangesPort, "getObjectBytes" | "isShared">;
}

/**
 * Asks for `tailBytes` first. A larger index costs a second request. Undefined: the object is not in the store. Rejects with a Trouble of
 * the store, or with one for which `isUnreadable` is true.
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

/** As `readIndex`, for an object of known size. Undefined also if the index is unreadable. */
export function readIndexIfWhole(store: ObjectStore, crc32c: Crc32c, key: string, sizeBytes: number): Promise<SegmentIndex | undefined> {
  const source = { store, crc32c, ranges: { getObjectBytes: () => sizeBytes } };
  return readIndex(source, key, SHORT_TAIL_BYTES).catch((error: unknown) => (isUnreadable(error) ? undefined : Promise.reject(error)));
}

/** As `readIndex`. Returns the end of the object, with the whole index. */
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
  return indexLength + FOOTER_BYTES > length ? await store.getTail(objectKey, SEGMENT_TAIL_BYTES, options) : tail;
}

/** The error is about the object's content. Asking again does not help. */
export function isUnreadable(error: unknown): error is Trouble {
  return error instanceof Trouble && (error.code === "segment-damaged" || error.code === "segment-version-unknown");
}
