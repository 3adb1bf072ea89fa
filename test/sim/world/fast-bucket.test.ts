/** The fast bucket is as hard to use as a directory bucket, and as fast as its model says. */
import { expect, test } from "bun:test";
import { ManualClock } from "../../unit/support/manual-clock.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import { FastBucket } from "./fast-bucket.ts";

test("a folder is listed without order, and each key comes once although keys are deleted between pages", async () => {
  const bucket = new FastBucket("a", new ManualClock());
  const keys = Array.from({ length: 1_500 }, (_, index) => `wal/${10_000 + index}`);
  for (const key of [...keys, "other/key"]) await bucket.put(key, new Uint8Array(1));
  const first = await bucket.listUnordered("wal/");
  await bucket.delete(first.objects.map(({ key }) => key));
  const second = await bucket.listUnordered("wal/", first.token);
  const listed = [...first.objects, ...second.objects].map(({ key }) => key);
  expect([first.objects.length, second.token]).toEqual([1_000, undefined]);
  expect(listed).not.toEqual(keys);
  expect(listed.toSorted()).toEqual(keys);
});

test.each([
  ["PUT", 4, 9],
  ["GET", 3, 8],
])("a %s takes %d ms in the median, and %d ms at the 99th percentile", (verb, p50, p99) => {
  const [bucket, random] = [new FastBucket("a", new ManualClock()), new SeededRandom(1)];
  const times = Float64Array.from({ length: 20_000 }, () => bucket.pickLatencyMs(verb === "PUT", random)).sort();
  expect([times[10_000]!, times[19_800]!].map(Math.round)).toEqual([p50, p99]);
});
