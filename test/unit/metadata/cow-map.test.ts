import { expect, test } from "bun:test";
import { CowMap } from "../../../src/metadata/cow-map.ts";
import { SeededRandom } from "../support/seeded-random.ts";

test("every version stays as it was while the map grows to several levels and shrinks to nothing", () => {
  const random = new SeededRandom(3);
  const versions = [{ map: CowMap.empty<number>(), expected: new Map<string, number>() }];
  for (let round = 0; round < 12; round++) {
    const { map, expected: before } = versions.at(-1)!;
    const [edit, expected] = [map.edit(), new Map(before)];
    for (let step = 0; step < 6_000; step++) {
      const key = `data/${random.nextInt(30_000)}`;
      if (random.nextInt(12) < round - 3) {
        if (edit.delete(key) !== expected.delete(key)) throw new Error(`the deletion of ${key} is answered wrongly`);
      } else {
        edit.set(key, step);
        expected.set(key, step);
      }
    }
    if (round === 11) for (const key of expected.keys()) edit.delete(key);
    versions.push({ map: edit.done(), expected: round === 11 ? new Map() : expected });
  }
  for (const { map, expected } of versions) {
    const keys = [...map.keys()];
    expect([map.size, keys.length]).toEqual([expected.size, expected.size]);
    expect([...map.values()]).toEqual(keys.map((key) => expected.get(key)!));
    expect([...expected].every(([key, value]) => map.get(key) === value)).toBe(true);
    expect(map.get("data/none")).toBeUndefined();
  }
});

test("two edits of one version do not see each other", () => {
  const first = CowMap.empty<string>().edit();
  first.set("a", "old");
  const base = first.done();
  const [left, right] = [base.edit(), base.edit()];
  left.set("a", "left");
  right.delete("a");
  expect([base.get("a"), left.get("a"), right.get("a")]).toEqual(["old", "left", undefined]);
});

test("keys with the same hash are kept apart", () => {
  const edit = CowMap.empty<number>().edit();
  // These two collide under FNV-1a.
  edit.set("costarring", 1);
  edit.set("liquid", 2);
  expect([edit.get("costarring"), edit.get("liquid"), edit.delete("costarring"), edit.get("liquid")]).toEqual([1, 2, true, 2]);
});

test("the groups together have each value once", () => {
  const edit = CowMap.empty<number>().edit();
  for (let number = 0; number < 20_000; number++) edit.set(`topic-${number}`, number);
  const map = edit.done();
  expect([0, 1, 2, 3].flatMap((group) => map.valuesOfGroup(group, 4))).toEqual([...map.values()]);
});
