import { expect, test } from "bun:test";
import { findNameDoubt, spellName } from "../../../../src/base/text/name-doubt.ts";

test.each([
  ["billing ", "ends with a space"],
  [" billing", "begins with a space"],
  ["User: bob", "begins with a space"],
  ["billing\r", "a carriage return"],
  ["bill\u200bing", "U+200B"],
  ["billing\u00a0", "U+00A0"],
  ["orders,payments", "not as a list"],
  ["User:alice;User:bob", "not as a list"],
])("%j is doubtful", (name, words) => {
  expect(findNameDoubt(name)?.text).toContain(words);
});

test.each(["billing", "my group", "User:CN=shop,OU=apps", "Müller", "*", ""])("%j is not", (name) => {
  expect(findNameDoubt(name)).toBeUndefined();
});

test("a name is spelled without anything that a terminal hides or obeys", () => {
  expect(spellName("a\u200b\u009b\x1b ")).toBe('"a\\u200b\\u009b\\u001b "');
});
