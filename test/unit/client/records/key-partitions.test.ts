import { expect, test } from "bun:test";
import { partitionOfKey } from "../../../../src/client/partitioner.ts";
import { type KeyForm, listKeyForms } from "../../../../src/client/records/key-filter.ts";
import { placeKey } from "../../../../src/client/records/key-partitions.ts";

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
