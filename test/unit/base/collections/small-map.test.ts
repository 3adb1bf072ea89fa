import { expect, test } from "bun:test";
import { SmallMap } from "../../../../src/base/collections/small-map.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

test("a small map answers like a native one while it grows and shrinks", () => {
  const random = new SeededRandom(1);
  const keys = [0, "", "a"];
  const maps: Map<string | number, number | undefined>[] = [new SmallMap(), new Map()];
  for (let step = 0; step < 2_000; step++) {
    const [key, action] = [random.pick(keys), random.nextFloat()];
    const [small, native] = maps.map((map) => {
      const value = step % 5 === 0 ? undefined : step;
      const result = action < 0.2 ? map.set(key, value).size : action < 0.4 ? map.getOrInsert(key, value) : map.delete(key);
      return [result, map.size, [...map], [...map.keys()], [...map.values()], keys.map((each) => [map.has(each), map.get(each)])];
    });
    expect(small).toEqual(native!);
  }
});

test("an iterator skips the entries that are deleted before it reaches them", () => {
  const map = new SmallMap<string, number>().set("a", 1).set("b", 2);
  const seen: string[] = [];
  for (const key of map.keys()) {
    seen.push(key);
    map.delete("a");
    map.delete("b");
  }
  expect(seen).toEqual(["a"]);
});
