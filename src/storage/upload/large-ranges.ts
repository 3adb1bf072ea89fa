/**
 * The size from which a partition's records in an upload get their own object, which is never merged (decision 0028). The size is measured
 * before Weir's compression.
 */

const LARGE_RANGE_BYTES = 8 * 1024 * 1024;

/**
 * Returns the size from which a partition's records in an upload get their own object. It is 8 MiB, or an eighth of the upload size if that
 * is less.
 */
export function findLargeBytes(uploadSizeBytes: number): number {
  return Math.min(LARGE_RANGE_BYTES, Math.ceil(uploadSizeBytes / 8));
}

/** A range below this size is *tiny*: it is small beside the index of an object that many partitions share. */
export const TINY_RANGE_BYTES = 32 * 1024;
