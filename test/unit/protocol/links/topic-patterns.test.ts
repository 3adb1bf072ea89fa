import { expect, test } from "bun:test";
import { isChosen, matchesPattern } from "../../../../src/protocol/links/topic-patterns.ts";

function listWords(letters: string, length: number): string[] {
  return length === 0 ? [""] : ["", ...listWords(letters, length - 1).flatMap((word) => [...letters].map((letter) => letter + word))];
}

test("all short patterns match what their regular expressions match", () => {
  const names = listWords("ab", 5);
  for (const pattern of listWords("ab*?", 4)) {
    const expression = new RegExp(`^${pattern.replaceAll("?", ".").replaceAll("*", ".*")}$`);
    expect(names.filter((name) => matchesPattern(pattern, name))).toEqual(names.filter((name) => expression.test(name)));
  }
});

test("a name with two underscores needs a pattern of its own, and the coordinators' topics are never chosen", () => {
  const names = ["orders", "orders.old", "_schemas", "__own", "__consumer_offsets"];
  const choose = (topics: string[], excludes: string[] = []) => names.filter((name) => isChosen({ topics, excludes }, name));
  expect(choose([])).toEqual(["orders", "orders.old", "_schemas"]);
  expect(choose(["*"], ["*.old"])).toEqual(["orders", "_schemas"]);
  expect(choose(["__*"])).toEqual(["__own"]);
});
