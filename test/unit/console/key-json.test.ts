import { expect, test } from "bun:test";
import { printKey } from "../../../src/console/rest-proxy/key-json.ts";
import { parseExactJson } from "../../../src/schema/exact-json.ts";

const print = (json: string): string => printKey(parseExactJson(json));

test("the numbers of a key are written as Java writes them", () => {
  expect(print('{"p": [19.90, 1e2, 12345678.0, 0.0001, 0.0, -0.0, -0]}')).toBe('{"p":[19.9,100.0,1.2345678E7,1.0E-4,0.0,-0.0,0]}');
  expect(print("[9007199254740993, 0.10000000000000000001]")).toBe("[9007199254740993,0.1]");
});

test("surrogates and control characters of a key are escaped in upper case", () => {
  expect(print('{"😀": "é\\u001f\\n\\\\u001f"}')).toBe('{"\\uD83D\\uDE00":"é\\u001F\\n\\\\u001f"}');
});
