/**
 * In which partitions a key must be. Clients have different default partitioners, producers can choose partitions, and partitions can be
 * added. So a partitioner counts only if it explains every key of a sample that has the topic's oldest and newest records.
 */
import { crc32 } from "node:zlib";
import { partitionOfKey } from "../partitioner.ts";
import type { KeyForm } from "./key-filter.ts";
import { guessDecoder } from "./plain-decoders.ts";

/** Another rule must be at least so unlikely to have placed the sample in the same way. */
const MIN_ODDS = 10_000;
/** Longer keys would take too long to hash. */
const MAX_KEY_BYTES = 1024;

function fnv1a(bytes: Uint8Array): number {
  let hash = 0x811c9dc5 | 0;
  for (const byte of bytes) hash = Math.imul(hash ^ byte, 0x01000193);
  return hash;
}

/** The defaults of Java, of librdkafka and of Sarama. */
export const PARTITIONER_NAMES = ["murmur2", "crc32", "fnv1a"] as const;
type PartitionerName = (typeof PARTITIONER_NAMES)[number];

const PARTITIONERS: Readonly<Record<PartitionerName, (key: Uint8Array, count: number) => number>> = {
  murmur2: partitionOfKey,
  crc32: (key, count) => crc32(key) % count,
  fnv1a: (key, count) => Math.abs(fnv1a(key) % count),
};

export interface SampledKey {
  readonly key: Uint8Array;
  readonly partition: number;
}

export type KeyPlace =
  | { readonly partitioner: PartitionerName; readonly partitions: number[] }
  | { readonly whyAll: "few-keys" | "other-placement" };

export function placeKey(forms: readonly KeyForm[], sampled: readonly SampledKey[], partitionCount: number): KeyPlace {
  // librdkafka sends an empty key to any partition.
  const sample = sampled.filter(({ key }) => key.length > 0 && key.length <= MAX_KEY_BYTES);
  const fitting = PARTITIONER_NAMES.filter((name) =>
    sample.every(({ key, partition }) => PARTITIONERS[name](key, partitionCount) === partition),
  );
  const [partitioner] = fitting;
  if (partitioner === undefined || forms.some(({ bytes }) => bytes.length === 0)) return { whyAll: "other-placement" };
  const keys = [...new Map(sample.map(({ key }) => [key.toBase64(), key])).values()];
  if (fitting.length > 1 || partitionCount ** keys.length < MIN_ODDS) return { whyAll: "few-keys" };
  const partitions = keepLikely(forms, keys).map(({ bytes }) => PARTITIONERS[partitioner](bytes, partitionCount));
  return { partitioner, partitions: [...new Set(partitions)].sort((left, right) => left - right) };
}

/** 42 can be text or a number of several sizes. The other keys tell which. */
function keepLikely(forms: readonly KeyForm[], keys: readonly Uint8Array[]): readonly KeyForm[] {
  if (forms.length === 1) return forms;
  const kindOf = (decoder: string, { length }: Uint8Array) => (decoder === "text" ? "text" : `${decoder === "double"} ${length}`);
  const kinds = new Set(keys.map((key) => kindOf(guessDecoder(key), key)));
  const likely = forms.filter(({ decoder, bytes }) => kinds.has(kindOf(decoder === "hex" ? guessDecoder(bytes) : decoder, bytes)));
  return likely.length === 0 ? forms : likely;
}
