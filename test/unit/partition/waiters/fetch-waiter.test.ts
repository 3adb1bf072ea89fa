import { expect, test } from "bun:test";
import { type FetchWaiter, WaiterList } from "../../../../src/partition/waiters/fetch-waiter.ts";

function makeList(names: string) {
  const list = new WaiterList();
  const nameOf = new Map<FetchWaiter, string>();
  const add = (name: string) => {
    const waiter = { isReadCommitted: false, addBytes() {}, wake() {} };
    nameOf.set(waiter, name);
    return [name, list.add(waiter)] as const;
  };
  const places = new Map([...names].map(add));
  const remove = (removed: string): void => {
    for (const name of removed) list.remove(places.get(name)!);
  };
  const walk = (onVisit: (name: string) => void = () => {}): string => {
    let visited = "";
    list.forEach((waiter) => {
      visited += nameOf.get(waiter);
      onVisit(nameOf.get(waiter)!);
    });
    return visited;
  };
  return { list, add, remove, walk };
}

test.each([
  ["a", "bcde"],
  ["c", "abde"],
  ["d", "abce"],
  ["bdac", "e"],
])("waiters stay in the order of their arrival when %s leave", (removed, left) => {
  const { list, add, remove, walk } = makeList("abcd");
  remove(removed);
  add("e");
  expect({ visited: walk(), size: list.size }).toEqual({ visited: left, size: left.length });
});

test("a walk goes on when the visited waiter and its neighbours leave", () => {
  const { remove, walk } = makeList("abcde");
  expect(walk((name) => name === "b" && remove("bcad"))).toBe("abe");
  expect(walk(remove)).toBe("e");
  expect(walk()).toBe("");
});

test("a waiter cannot leave twice", () => {
  const { remove } = makeList("a");
  expect(() => remove("aa")).toThrow("leaves a list once");
});
