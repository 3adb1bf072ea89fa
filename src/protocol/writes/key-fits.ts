/** The default partitioners of Kafka's clients, and how well each of them explains the partitions of some keys. */
import { crc32 } from "node:zlib";
import { murmur2 } from "../partitioner.ts";

/** The default partitioners of the Java client, librdkafka and Sarama, in that order. */
export const PARTITIONER_NAMES = ["murmur2", "crc32", "fnv1a"] as const;
export type PartitionerName = (typeof PARTITIONER_NAMES)[number];

/** The maximum size of a sampled key. Longer keys would take too long to hash. */
const MAX_KEY_BYTES = 1024;
/** The highest partition count that a topic is assumed to have had before partitions were added. */
const MAX_EARLIER_COUNT = 256;

function fnv1a(bytes: Uint8Array): number {
  let hash = 0x811c9dc5 | 0;
  for (const byte of bytes) hash = Math.imul(hash ^ byte, 0x01000193);
  return hash;
}

/** Each hash is at least 0. A key's partition is its remainder. */
const HASHES: Readonly<Record<PartitionerName, (key: Uint8Array) => number>> = {
  murmur2: (key) => murmur2(key) & 0x7fffffff,
  crc32: (key) => crc32(key),
  fnv1a: (key) => Math.abs(fnv1a(key)),
};

export const choosePartition = (name: PartitionerName, key: Uint8Array, count: number): number => HASHES[name](key) % count;

export interface SampledKey {
  readonly key: Uint8Array;
  readonly partition: number;
}

/**
 * Returns the distinct keys of a sample that can reveal their partitioner. An empty key cannot, because librdkafka sends it to any
 * partition.
 */
export function keepTelling(sampled: readonly SampledKey[]): SampledKey[] {
  const telling = sampled.filter(({ key }) => key.length > 0 && key.length <= MAX_KEY_BYTES);
  return [...new Map(telling.map((each) => [`${each.partition} ${each.key.toBase64()}`, each])).values()];
}

export interface Fit {
  /** The number of keys that are in the partition which the partitioner chooses. */
  readonly now: number;
  /** The same number, plus the keys that it would have placed so with fewer partitions. The topic may have grown several times. */
  readonly ever: number;
}

export type KeyFits = { readonly keys: number } & Readonly<Record<PartitionerName, Fit>>;

export function countFits(sampled: readonly SampledKey[], count: number): KeyFits {
  const sample = keepTelling(sampled);
  const earlierCounts = Array.from({ length: Math.min(count - 1, MAX_EARLIER_COUNT) }, (_, index) => index + 1);
  const countFit = (name: PartitionerName): Fit => {
    const strays = sample
      .map(({ key, partition }) => ({ hash: HASHES[name](key), partition }))
      .filter(({ hash, partition }) => hash % count !== partition);
    const explained = strays.filter(({ hash, partition }) => earlierCounts.some((earlier) => hash % earlier === partition));
    const now = sample.length - strays.length;
    return { now, ever: now + explained.length };
  };
  return { keys: sample.length, murmur2: countFit("murmur2"), crc32: countFit("crc32"), fnv1a: countFit("fnv1a") };
}

export function addFits(all: readonly KeyFits[]): KeyFits {
  const sum = (pick: (fits: KeyFits) => number): number => all.reduce((total, fits) => total + pick(fits), 0);
  const add = (name: PartitionerName): Fit => ({ now: sum((fits) => fits[name].now), ever: sum((fits) => fits[name].ever) });
  return { keys: sum(({ keys }) => keys), murmur2: add("murmur2"), crc32: add("crc32"), fnv1a: add("fnv1a") };
}
