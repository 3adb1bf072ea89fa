/**
 * Maps a group id or a transactional id to a partition of its internal topic. The mapping is Kafka's, so that Kafka's tools find the
 * records.
 */

/** Computes Java's `String.hashCode`, a 32-bit polynomial hash with base 31 over the UTF-16 code units. */
export function javaHashCode(text: string): number {
  let hash = 0;
  for (let index = 0; index < text.length; index++) hash = (Math.imul(hash, 31) + text.charCodeAt(index)) | 0;
  return hash;
}

export function shardOfKey(key: string, partitionCount: number): number {
  const hash = javaHashCode(key);
  // As in Kafka's `Utils.abs`, the lowest int32 counts as 0, because it has no positive counterpart.
  return (hash === -0x8000_0000 ? 0 : Math.abs(hash)) % partitionCount;
}
