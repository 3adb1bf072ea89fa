/**
 * Infers which partitioner a topic's producers use, from a sample of its oldest and newest keys. It cannot be assumed, because clients have
 * different defaults, producers can choose partitions, and partitions can be added.
 *
 * A search for a key trusts a partitioner only if chance cannot explain the sample, because it can read all partitions instead. A write
 * takes any partitioner that matches all sampled keys.
 */
import {
  choosePartition,
  type KeyFits,
  keepTelling,
  PARTITIONER_NAMES,
  type PartitionerName,
  type SampledKey,
} from "../../protocol/writes/key-fits.ts";
import type { KeyForm } from "./key-filter.ts";
import { guessDecoder } from "./plain-decoders.ts";

/**
 * A partitioner is trusted only if the odds that the sample fits it by chance are at most 1 in this number. With 10 partitions, that takes
 * 4 distinct keys.
 */
const MIN_ODDS = 10_000;
/** A partitioner that misses some sampled keys is likely if it explains at least this fraction of them. */
const MIN_SHARE = 0.9;
/** With fewer sampled keys, only the default partitioner can be likely. Some earlier partition count explains a few keys by chance. */
const MIN_KEYS = 20;
const NAMED_KEYS = 300;
/**
 * An import of records tries to find the partition count of the topic that they were exported from. It tries counts up to this many above
 * the highest partition number in the records.
 */
const MAX_UNSEEN_PARTITIONS = 256;

export type KeyPlace =
  { readonly partitioner: PartitionerName; readonly partitions: number[] } | { readonly whyAll: "few-keys" | "other-placement" };

const listFitting = (sample: readonly SampledKey[], count: number): PartitionerName[] =>
  PARTITIONER_NAMES.filter((name) => sample.every(({ key, partition }) => choosePartition(name, key, count) === partition));

export function placeKey(forms: readonly KeyForm[], sampled: readonly SampledKey[], partitionCount: number): KeyPlace {
  const sample = keepTelling(sampled);
  const fitting = listFitting(sample, partitionCount);
  const [partitioner] = fitting;
  if (partitioner === undefined || forms.some(({ bytes }) => bytes.length === 0)) return { whyAll: "other-placement" };
  const keys = [...new Map(sample.map(({ key }) => [key.toBase64(), key])).values()];
  if (fitting.length > 1 || partitionCount ** keys.length < MIN_ODDS) return { whyAll: "few-keys" };
  const partitions = keepLikely(forms, keys).map(({ bytes }) => choosePartition(partitioner, bytes, partitionCount));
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

export interface KeyJudgement {
  readonly partitioner: PartitionerName;
  /** Describes the keys that the partitioner misses, if there are any. */
  readonly doubt?: string;
  /** Whether the topic's producers probably use the partitioner in spite of the doubt, as after partitions were added. */
  readonly isLikely?: boolean;
}

/** Chooses the partitioner for writing to a topic. If several explain its keys equally well, the first one wins. */
export function judgeKeys(fits: KeyFits): KeyJudgement {
  const exact = PARTITIONER_NAMES.find((name) => fits[name].now === fits.keys);
  if (exact !== undefined) return { partitioner: exact };
  const best = PARTITIONER_NAMES.reduce((most, name) => (fits[name].ever > fits[most].ever ? name : most));
  const partitioner = fits.keys < MIN_KEYS ? "murmur2" : best;
  const { now, ever } = fits[partitioner];
  const doubt = `${fits.keys - now} of ${fits.keys} sampled keys in another partition than the partitioner ${partitioner} chooses`;
  return { partitioner, doubt, isLikely: ever >= MIN_SHARE * fits.keys };
}

/** The partition count of the topic that records were exported from. `partitioner` is set if chance cannot explain the fit. */
export interface KeySource {
  readonly count: number;
  readonly partitioner?: PartitionerName;
}

/**
 * Infers the topic that imported records come from, by their keys and the partitions that they name. `partitionCount` is that of the topic
 * that gets them. Returns undefined if there is no evidence. A program may choose its partitions freely, so a fit that chance can explain
 * counts only for an export.
 */
export function findSource(named: readonly SampledKey[], partitionCount: number, isExported: boolean): KeySource | undefined {
  const sample = keepTelling(named.slice(0, NAMED_KEYS));
  const least = named.reduce((most, { partition }) => Math.max(most, partition + 1), 1);
  const counts = [partitionCount, ...Array.from({ length: MAX_UNSEEN_PARTITIONS }, (_, more) => least + more)];
  let byChance: KeySource | undefined;
  for (const count of counts) {
    const [partitioner] = listFitting(sample, count);
    if (partitioner === undefined) continue;
    if (count ** sample.length >= MIN_ODDS && (count <= partitionCount || sample.length >= MIN_KEYS)) return { count, partitioner };
    if (count === partitionCount) return undefined;
    if (count < partitionCount) byChance ??= { count };
  }
  return isExported ? byChance : undefined;
}
