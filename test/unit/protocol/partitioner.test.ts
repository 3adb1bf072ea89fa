import { expect, test } from "bun:test";
import { murmur2, partitionOfKey } from "../../../src/protocol/partitioner.ts";

test("murmur2 is Kafka's (values of its own UtilsTest)", () => {
  const cases = { "21": -973932308, foobar: -790332482, "a-little-bit-long-string": -985981536, "a-little-bit-longer-string": -1486304829 };
  for (const [text, hash] of Object.entries(cases)) expect(murmur2(Buffer.from(text))).toBe(hash);
  expect(partitionOfKey(Buffer.from("21"), 7)).toBe((-973932308 & 0x7fffffff) % 7);
});
