import { expect, test } from "bun:test";
import { listSome } from "../../../../src/base/text/list-some.ts";

test("only the items beyond the limit are counted", () => {
  expect([[], ["a", "b"], ["a", "b", "c"]].map((items) => listSome(items, 2))).toEqual(["", "a, b", "a, b and 1 more"]);
});

test("a style words the items and the count", () => {
  expect(listSome([1, 2, 3, 4, 5], 2, { show: (id) => `broker ${id}`, and: ", and" })).toBe("broker 1, broker 2, and 3 more");
});
