import { expect, test } from "bun:test";
import { findFirstIndex, forEachAtOnce, groupBySize, isSameList, mapAtOnce } from "../../../../src/base/collections/lists.ts";

test("groups keep the order and the limit, and an item above the limit is alone", () => {
  const group = (...sizes: number[]) => [...groupBySize(sizes, 10, (size) => size)];
  expect(group(11, 4, 6, 1, 12, 3)).toEqual([[11], [4, 6], [1], [12], [3]]);
  expect(group()).toEqual([]);
});

test("lists are the same only with the same items in the same order", () => {
  expect([[1, 2], [2, 1], [1], [1, 2, 3]].map((other) => isSameList([1, 2], other))).toEqual([true, false, false, false]);
});

test("the binary search finds each place in a range, and asks only about the range", () => {
  for (let first = 0; first < 12; first++) {
    const found = findFirstIndex(3, 9, (index) => {
      expect(index).toBeWithin(3, 9);
      return index >= first;
    });
    expect(found).toBe(Math.min(Math.max(first, 3), 9));
  }
});

test("items begin in order, only so many at once, and a failure does not stop the others", async () => {
  const ends = Array.from({ length: 4 }, () => Promise.withResolvers<void>());
  const begun: number[] = [];
  const all = forEachAtOnce([0, 1, 2, 3], 2, (item) => {
    begun.push(item);
    return ends[item]!.promise;
  });
  expect(begun).toEqual([0, 1]);
  ends[1]!.reject(new Error("failed"));
  await expect(all).rejects.toThrow("failed");
  ends[0]!.resolve();
  await ends[0]!.promise;
  expect(begun).toEqual([0, 1, 2]);
});

test("mapAtOnce keeps the order, and after a failure it begins nothing and waits for the rest", async () => {
  const calls = Array.from({ length: 5 }, () => Promise.withResolvers<string>());
  const begun: number[] = [];
  const mapped = mapAtOnce(calls, 3, ({ promise }, index) => {
    begun.push(index);
    return promise;
  }).catch((error) => error);
  calls[2]!.reject("later item");
  await calls[2]!.promise.catch(() => {});
  calls[1]!.resolve("done");
  calls[0]!.reject("earliest item");
  expect([await mapped, begun]).toEqual(["earliest item", [0, 1, 2]]);
  const slowFirst = async (turns: number) => {
    for (let turn = 0; turn < turns; turn++) await undefined;
    return turns;
  };
  expect(await mapAtOnce([30, 1, 10], 2, slowFirst)).toEqual([30, 1, 10]);
});
