/**
 * Infers which partitioner a topic's producers use, from a sample of its oldest and newest keys. It cannot be assumed, because clients have
 * different defaults, producers can choose partitions, and partitions can be added.
 *
 * A search for a key trusts a partitioner only if it matches every sampled key. Producing uses one that matches nearly all of them, so that
 * a single misplaced key does not send all new records to the wrong partitions.
 */
import { crc32 } from "node:zlib";
import { partitionOfKey } from "../partitioner.ts";
import type { KeyForm } from "./key-filter.ts";
import { guessDecoder, tryGuessCommonDecoder } from "./plain-decoders.ts";
import type { WriteWarning } from "./write-warnings.ts";

/**
 * A partitioner is trusted only if the odds that the sample fits it by chance are at most 1 in this number. With 10 partitions, that takes
 * 4 distinct keys.
 */
const MIN_ODDS = 10_000;
/**
 * A partitioner is used for new records only if it matches at least this fraction of the topic's sampled keys. Otherwise Java's default,
 * murmur2, is used.
 */
const MIN_SHARE = 0.9;
/** The maximum size of a sampled key. Longer keys would take too long to hash. */
const MAX_KEY_BYTES = 1024;
const NAMED_KEYS = 300;
/**
 * An import of records tries to find the partition count of the topic that they were exported from. It tries counts up to this many above
 * the highest partition number in the records.
 */
const MAX_UNSEEN_PARTITIONS = 256;

function fnv1a(bytes: Uint8Array): number {
  let hash = 0x811c9dc5 | 0;
  for (const byte of bytes) hash = Math.imul(hash ^ byte, 0x01000193);
  return hash;
}

/** The default partitioners of the Java client, librdkafka and Sarama, in that order. */
export const PARTITIONER_NAMES = ["murmur2", "crc32", "fnv1a"] as const;
export type PartitionerName = (typeof PARTITIONER_NAMES)[number];

export const PARTITIONERS: Readonly<Record<PartitionerName, (key: Uint8Array, count: number) => number>> = {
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

const CLIENTS: Readonly<Record<PartitionerName, string>> = { murmur2: "Java", crc32: "librdkafka", fnv1a: "Sarama" };

/**
 * Returns whether a sampled key can reveal which partitioner was used. An empty key cannot, because librdkafka sends it to any partition.
 */
const isTelling = ({ key }: SampledKey): boolean => key.length > 0 && key.length <= MAX_KEY_BYTES;

const listFitting = (sample: readonly SampledKey[], count: number): PartitionerName[] =>
  PARTITIONER_NAMES.filter((name) => sample.every(({ key, partition }) => PARTITIONERS[name](key, count) === partition));

export function placeKey(forms: readonly KeyForm[], sampled: readonly SampledKey[], partitionCount: number): KeyPlace {
  const sample = sampled.filter(isTelling);
  const fitting = listFitting(sample, partitionCount);
  const [partitioner] = fitting;
  if (partitioner === undefined || forms.some(({ bytes }) => bytes.length === 0)) return { whyAll: "other-placement" };
  const keys = [...new Map(sample.map(({ key }) => [key.toBase64(), key])).values()];
  if (fitting.length > 1 || partitionCount ** keys.length < MIN_ODDS) return { whyAll: "few-keys" };
  const partitions = keepLikely(forms, keys).map(({ bytes }) => PARTITIONERS[partitioner](bytes, partitionCount));
  return { partitioner, partitions: [...new Set(partitions)].sort((left, right) => left - right) };
}

/**
 * Narrows down how a user's search key is encoded. For example, 42 can be text or an integer of several sizes. Returns the encodings in
 * `forms` that resemble the topic's sampled `keys`, or all if none does. So if the sampled keys are 8-byte integers, only that encoding is
 * kept.
 */
function keepLikely(forms: readonly KeyForm[], keys: readonly Uint8Array[]): readonly KeyForm[] {
  if (forms.length === 1) return forms;
  const kindOf = (decoder: string, { length }: Uint8Array) => (decoder === "text" ? "text" : `${decoder === "double"} ${length}`);
  const kinds = new Set(keys.map((key) => kindOf(guessDecoder(key), key)));
  const likely = forms.filter(({ decoder, bytes }) => kinds.has(kindOf(decoder === "hex" ? guessDecoder(bytes) : decoder, bytes)));
  return likely.length === 0 ? forms : likely;
}

/** What a producer has learned from a sample of a topic's existing keys. It does not refer to the sampled bytes, so they can be freed. */
export interface TopicKeys {
  readonly partitioner: PartitionerName;
  /** A warning that a key may go to another partition than its earlier records, although `partitioner` is the best guess. */
  readonly doubt?: WriteWarning | undefined;
  /** The type of the topic's keys, such as "int64" or "uuid", if all sampled keys are binary values of that type. */
  readonly binary?: string | undefined;
}

/**
 * Chooses the partitioner for producing to a topic, from a sample of its keys and their partitions. `sampled` is undefined if the sample
 * could not be read in time.
 */
export function judgeKeys(topic: string, sampled: readonly SampledKey[] | undefined, partitionCount: number): TopicKeys {
  const doubt = (reason: string): WriteWarning => ({
    code: "key-placement",
    message: `${reason}, so an update or a tombstone may miss its key`,
  });
  if (sampled === undefined)
    return { partitioner: "murmur2", doubt: partitionCount === 1 ? undefined : doubt(`the keys of topic ${topic} could not be sampled`) };
  const sample = [...new Map(sampled.filter(isTelling).map((each) => [`${each.partition} ${each.key.toBase64()}`, each])).values()];
  const keys = sample.map(({ key }) => key);
  const binary = keys.some((key) => guessDecoder(key) === "text") ? undefined : tryGuessCommonDecoder(keys);
  const scores = PARTITIONER_NAMES.map((name) => {
    const fits = sample.filter(({ key, partition }) => PARTITIONERS[name](key, partitionCount) === partition).length;
    return { name, fits, strays: sample.length - fits };
  });
  const best = scores.reduce((most, each) => (each.fits > most.fits ? each : most));
  const isLikely = best.fits >= MIN_SHARE * sample.length;
  const { name: partitioner, strays } = isLikely && partitionCount ** (best.fits - best.strays) >= MIN_ODDS ? best : scores[0]!;
  if (strays === 0) return { partitioner, binary };
  const hint = isLikely && best.name !== partitioner ? ` (they fit ${best.name}, the default of ${CLIENTS[best.name]})` : "";
  const reason = `topic ${topic} has ${strays} of ${sample.length} sampled keys in another partition than the partitioner ${partitioner} chooses`;
  return { partitioner, binary, doubt: doubt(reason + hint) };
}

/**
 * Returns the warnings for producing records with these `keys` and no explicit partition. They say that the topic's partitioner is
 * uncertain, or that a text key is written to a topic with binary keys.
 */
export function listKeyWarnings(topic: string, { doubt, binary }: TopicKeys, keys: readonly Uint8Array[]): WriteWarning[] {
  const warnings = doubt === undefined ? [] : [doubt];
  if (binary === undefined || !keys.some((key) => key.length > 0 && key.length <= MAX_KEY_BYTES && guessDecoder(key) === "text"))
    return warnings;
  return [
    ...warnings,
    { code: "key-type", message: `the keys of topic ${topic} look like ${binary}, and a key in text matches none of them` },
  ];
}

/**
 * Checks imported records that name their partitions. Their keys may have been partitioned for a topic with fewer partitions than this one.
 * Later records with the same keys would then go to other partitions, so a warning is returned. Returns undefined if the partitioning fits
 * this topic, or fits no known partitioner at all.
 */
export function findSplitKeys(topic: string, named: readonly SampledKey[], partitionCount: number): WriteWarning | undefined {
  const sample = named.slice(0, NAMED_KEYS).filter(isTelling);
  if (listFitting(sample, partitionCount).length > 0) return undefined;
  const least = named.reduce((most, { partition }) => Math.max(most, partition + 1), 1);
  for (let count = least; count < Math.min(partitionCount, least + MAX_UNSEEN_PARTITIONS); count++) {
    const [name] = listFitting(sample, count);
    if (name === undefined) continue;
    const source = count === 1 ? "a topic with 1 partition" : `${count} partitions and the partitioner ${name}`;
    const message = `the partitions of these keys fit ${source}. Topic ${topic} has ${partitionCount}, so later records of a key can go to another partition`;
    return { code: "keys-split", message };
  }
  return undefined;
}
