import { expect, test } from "bun:test";
import { type KeyForm, listKeyForms } from "../../../../src/client/records/key-filter.ts";
import { findSource, judgeKeys, placeKey } from "../../../../src/client/records/key-partitions.ts";
import { partitionOfKey } from "../../../../src/protocol/partitioner.ts";
import { choosePartition, countFits, type PartitionerName, type SampledKey } from "../../../../src/protocol/writes/key-fits.ts";

const formsOf = (text: string) => listKeyForms(text, "auto") as KeyForm[];
const WORDS = Array.from({ length: 40 }, (_, index) => Buffer.from(`order-${index}`));
const byJava = (keys: readonly Uint8Array[], count: number) => keys.map((key) => ({ key, partition: partitionOfKey(key, count) }));
const int32 = (value: number) => Buffer.from(value.toString(16).padStart(8, "0"), "hex");

test("Sarama takes the remainder of the signed FNV-1a hash, and then drops the sign", () => {
  // The published hashes of these texts.
  const hashes = { a: 0xe40c292c, foobar: 0xbf9cf968 };
  const sample = Object.entries(hashes).map(([key, hash]) => ({ key: Buffer.from(key), partition: (2 ** 32 - hash) % 997 }));
  expect(placeKey(formsOf("foobar"), sample, 997)).toEqual({ partitioner: "fnv1a", partitions: [sample[1]!.partition] });
});

test("one key at another place, or too few keys, make it read all partitions", () => {
  const sample = byJava(WORDS, 6);
  expect(placeKey(formsOf("order-7"), sample, 6)).toEqual({ partitioner: "murmur2", partitions: [sample[7]!.partition] });
  const stray = { key: WORDS[0]!, partition: (sample[0]!.partition + 1) % 6 };
  expect(placeKey(formsOf("order-7"), [...sample, stray], 6)).toEqual({ whyAll: "other-placement" });
  expect(placeKey(formsOf("order-7"), sample, 12)).toEqual({ whyAll: "other-placement" });
  expect(placeKey(formsOf("order-7"), Array(50).fill(sample[0]), 6)).toEqual({ whyAll: "few-keys" });
  expect(placeKey(formsOf("order-7"), [], 6)).toEqual({ whyAll: "few-keys" });
});

test("a number is placed in the forms that the other keys have", () => {
  const numbers = WORDS.map((_, index) => int32(index));
  const [asText, asNumber] = [Buffer.from("1234"), int32(1234)].map((key) => partitionOfKey(key, 997)) as [number, number];
  const place = (keys: readonly Uint8Array[]) => placeKey(formsOf("1234"), byJava(keys, 997), 997);
  expect(place(WORDS)).toMatchObject({ partitions: [asText] });
  expect(place(numbers)).toMatchObject({ partitions: [asNumber] });
  expect(place([...WORDS, ...numbers])).toMatchObject({ partitions: [asText, asNumber].sort((left, right) => left - right) });
});

const placed = (name: PartitionerName, keys: number, count: number, prefix = "user") =>
  Array.from({ length: keys }, (_, index) => Buffer.from(`${prefix}-${index}`)).map((key) => ({
    key,
    partition: choosePartition(name, key, count),
  }));

const judge = (sample: readonly SampledKey[], count: number) => judgeKeys(countFits(sample, count));

test("a write follows the partitioner that explains all keys, however few they are", () => {
  for (const partitioner of ["murmur2", "crc32", "fnv1a"] as const)
    for (const keys of [3, 60]) expect(judge(placed(partitioner, keys, 6), 6)).toEqual({ partitioner });
  expect(judge([], 6)).toEqual({ partitioner: "murmur2" });
});

test("a partitioner is likely after a few strays or added partitions, and not beside a second one", () => {
  const doubted = (partitioner: string, isLikely: boolean) => ({ partitioner, isLikely, doubt: expect.stringContaining("sampled keys") });
  expect<unknown>(judge([...placed("crc32", 60, 6), ...placed("murmur2", 4, 6)], 6)).toEqual(doubted("crc32", true));
  expect<unknown>(judge([...placed("crc32", 60, 3), ...placed("crc32", 60, 8, "later")], 8)).toEqual(doubted("crc32", true));
  expect<unknown>(judge(placed("murmur2", 5, 1), 6)).toEqual(doubted("murmur2", true));
  expect(judge([...placed("crc32", 60, 6), ...placed("murmur2", 60, 6, "other")], 6).isLikely).toBe(false);
});

test("a partitioner stays likely after partitions were added several times", () => {
  for (const partitioner of ["murmur2", "crc32"] as const) {
    const sample = [2, 3, 5].flatMap((count) => placed(partitioner, 60, count, `of-${count}`));
    expect(judge(sample, 8)).toMatchObject({ partitioner, isLikely: true });
  }
  for (const count of [2, 3, 6, 48]) {
    const byHand = placed("crc32", 300, count).map(({ key }, index) => ({ key, partition: (index >> 2) % count }));
    expect(judge(byHand, count).isLikely).toBe(false);
  }
});

test("the partitions of imported keys show their topic, unless a program may have chosen them", () => {
  for (const count of [3, 4, 12]) expect(findSource(placed("crc32", 50, count), 4, false)).toEqual({ count, partitioner: "crc32" });
  const ofOnePartition = placed("murmur2", 200, 3).filter(({ partition }) => partition === 0);
  expect(findSource(ofOnePartition, 4, false)).toEqual({ count: 3, partitioner: "murmur2" });
  expect([true, false].map((isExported) => findSource(placed("crc32", 50, 1), 4, isExported))).toEqual([{ count: 1 }, undefined]);
  const byHand = placed("crc32", 50, 3).map(({ key }, index) => ({ key, partition: index % 3 }));
  expect(findSource(byHand, 3, true)).toBeUndefined();
});
