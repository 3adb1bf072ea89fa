/** A long string in a request body is searched by the runtime. A loop over its bytes would block the event loop for a second. */
import { expect, spyOn, test } from "bun:test";
import { measureStructure, splitInside } from "../../../src/base/text/json-pieces.ts";
import { Fields } from "../../../src/console/rest-proxy/json-fields.ts";
import { ObjectCutter } from "../../../src/console/rest-proxy/object-cutter.ts";
import { parseExactJson } from "../../../src/schema/exact-json.ts";

const LONG = JSON.stringify({ value: "x".repeat(100_000) });

function countByteReads(read: (json: Buffer) => unknown): number {
  let reads = 0;
  const get = (target: Buffer, name: string | symbol): unknown => {
    if (typeof name === "string" && /^\d+$/.test(name)) reads++;
    const value: unknown = Reflect.get(target, name);
    return typeof value === "function" ? value.bind(target) : value;
  };
  read(new Proxy(Buffer.from(LONG), { get }));
  return reads;
}

test("cutting a body reads only the ends of a long string", () => {
  expect(countByteReads((json) => [...splitInside(json, true)])).toBeLessThan(1000);
  expect(countByteReads(measureStructure)).toBeLessThan(1000);
  expect(countByteReads((json) => [...new ObjectCutter().cut(json)])).toBeLessThan(1000);
});

test("the parser reads only the beginning of a long string", () => {
  const spy = spyOn(String.prototype, "charCodeAt");
  parseExactJson(LONG);
  const reads = spy.mock.calls.length;
  spy.mockRestore();
  expect(reads).toBeLessThan(1000);
});

test("the parser runs no regular expression for each line break of a string", () => {
  const text = JSON.stringify("a\n".repeat(10_000));
  const spy = spyOn(RegExp.prototype, "test");
  parseExactJson(text);
  const runs = spy.mock.calls.length;
  spy.mockRestore();
  expect(runs).toBeLessThan(1000);
});

test("escapes count at every place of a long string, also at the end of a chunk", () => {
  for (const special of ['"', "\\", '\\"', '\\\\"}', "\\".repeat(70), "\n", "é😀"]) {
    for (const length of [0, 62, 63, 64, 65, 130]) {
      const value = `${"x".repeat(length)}${special}`.repeat(2);
      const text = JSON.stringify({ value });
      const json = Buffer.from(text);
      expect(parseExactJson(text)).toEqual(new Map([["value", value]]));
      expect([...splitInside(Buffer.from(`[${text},${text}]`), false)].map(String)).toEqual([text, text]);
      for (let at = 1; at < json.length; at++) {
        const cutter = new ObjectCutter();
        expect([...cutter.cut(json.subarray(0, at)), ...cutter.cut(json.subarray(at))].map(String)).toEqual([text]);
      }
    }
  }
});

test("a long string with a control character or without its end is rejected", () => {
  for (const end of ["", '\n"', '\u001f"', "\\"]) expect(() => parseExactJson(`"${"x".repeat(100)}${end}`)).toThrow("is not valid JSON");
});

test("base64 has at most two padding characters, at its end", () => {
  const read = (value: string) => new Fields(new Map([["value", value]]), "the record", ["value"]).getBase64("value");
  for (const value of ["YQ", "YQ==", "YWI=", ""]) expect(read(value)).toEqual(Buffer.from(value, "base64"));
  for (const value of ["Y===", "Y=Q=", "YQ-_", "YWJ\n", "YWJjZ"]) expect(() => read(value)).toThrow("base64");
});

test("a record with an unclosed array does not swallow the next record", () => {
  const records = ['{"value":[1}', '{"value":2]}', '{"value":3}'];
  expect([...new ObjectCutter().cut(Buffer.from(records.join("\n")))].map(String)).toEqual(records);
});
