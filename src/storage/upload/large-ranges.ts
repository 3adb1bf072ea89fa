/**
 * The size from which a partition's records in an upload get their own object, which is never merged (decision 0028). It counts before
 * Weir's compression.
 */

const LARGE_RANGE_BYTES = 8 * 1024 * 1024;

/** From this size on a range is large. It shrinks with the objects. */
export function findLargeBytes(uploadSizeBytes: number): number {
  return Math.min(LARGE_RANGE_BYTES, Math.ceil(uploadSizeBytes / 8));
}
