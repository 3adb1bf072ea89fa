import { expect, test } from "bun:test";
import { BoundedMap } from "../../../../src/base/collections/bounded-map.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

test("a new key removes the entry that was set longest ago, and a read does not count", () => {
  const map = new BoundedMap<string, number>(2).set("a", 1).set("b", 2);
  expect(map.get("a")).toBe(1);
  expect([...map.set("c", 3).keys()]).toEqual(["b", "c"]);
});

test("a key that is set again becomes the newest, and removes nothing", () => {
  const map = new BoundedMap<string, number>(2).set("a", 1).set("b", 2);
  expect([...map.set("b", 3).values()]).toEqual([1, 3]);
  expect([...map.set("a", 4).values()]).toEqual([3, 4]);
});

test("getOrInsert keeps the limit too", () => {
  const map = new BoundedMap<string, number>(1);
  expect([map.getOrInsert("a", 1), map.getOrInsert("a", 2), map.getOrInsertComputed("b", () => 3)]).toEqual([1, 1, 3]);
  expect([...map.keys()]).toEqual(["b"]);
});

test("the oldest entry is evicted through any mix of sets, deletions and clearing", () => {
  const random = new SeededRandom(3);
  const map = new BoundedMap<number, number>(20);
  let keys: number[] = [];
  for (let step = 0; step < 5_000; step++) {
    const [key, roll] = [random.nextInt(200), random.nextInt(200)];
    keys = roll === 0 ? [] : keys.filter((each) => each !== key);
    if (roll === 0) map.clear();
    else if (roll < 40) map.delete(key);
    else {
      map.set(key, step);
      keys = [...keys, key].slice(-20);
    }
    expect([...map.keys()]).toEqual(keys);
  }
});
