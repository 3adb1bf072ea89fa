import { expect, test } from "bun:test";
import {
  compileFilter,
  type DecodedJson,
  judgeRecord,
  type RecordFilter,
  type RecordSearch,
  type SearchedRecord,
} from "../../../../src/client/records/record-filter.ts";

const hex = (digits: string) => Buffer.from(digits, "hex");

function finds(search: RecordSearch, parts: Partial<SearchedRecord>, decoded?: DecodedJson): boolean {
  return judgeRecord(compileFilter(search) as RecordFilter, { key: null, value: null, headers: [], ...parts }, decoded) === "match";
}

test.each([
  ["Müller", String.raw`{"name":"M\u00fcller"}`, true],
  ["müller", String.raw`{"name":"M\u00DCLLER"}`, true],
  [String.raw`M\u00fcller`, '{"name":"Müller"}', true],
  ["Müller", String.raw`{"name":"M\\u00fcller"}`, false],
  ["a/😀", String.raw`"a\/\ud83d\ude00"`, true],
  [String.raw`C:\new`, String.raw`c:\new`, true],
  ['"status": "paid"', '{"id":1,"status":"paid"}', true],
  ['"id":1,"status":"paid"', '{\n  "id" : 1,\n  "status" : "paid"\n}', true],
  ['"status": "paid"', String.raw`{"body":"{\"status\":\"paid\"}"}`, true],
  ['"status": "paid"', '{"status":"unpaid","was":"paid"}', false],
  ['"city": "New York"', '{"city":"NewYork"}', false],
  ["Doe, Jane", "Doe,Jane", false],
])("the text %s in %s: %p", (text, value, isFound) => {
  expect(finds({ type: "text", text }, { value: Buffer.from(value) })).toBe(isFound);
});

test("a text is found wherever the pieces of a long value end", () => {
  for (let before = 32 * 1024 - 30; before < 32 * 1024 + 2; before++) {
    const value = Buffer.from(`${"x".repeat(before)}"name":  "M\\u00fcller"${"x".repeat(50_000)}`);
    expect(finds({ type: "text", text: '"name":"Müller"' }, { value })).toBe(true);
  }
});

const ORDER = String.raw`{"note": "a \"city\": {[", "id": 9007199254740993, "total": 19.90, "count": 1.2e3, "paid": true, "gift": null, "zip": "10115",
  "other": {"customer": {"address": {"city": "Rome"}}}, "customer": {"tags": [], "n\u0061me": "M\u00fcller", "address": {"city": "Berlin"}},
  "items": [{"sku": "tea", "sizes": [[1, 2], [3]]}, {}, {"sku": "cup"}], "service.name": "shop", "empty": ""}`;

test.each([
  ["customer.address.city", "Berlin", true],
  ["$.customer.address.city", '"Berlin"', true],
  ["customer.address.city", "Berl", false],
  ["customer.address.city", "Rome", false],
  ["city", "Berlin", false],
  ["customer", "Berlin", false],
  ["customer.name", "Müller", true],
  ["id", "9007199254740993", true],
  ["id", "9007199254740992", false],
  ["id", '"9007199254740993"', false],
  ["total", "19.9", true],
  ["total", "1.99e1", true],
  ["total", "199", false],
  ["count", "1200", true],
  ["zip", "10115", true],
  ["paid", "true", true],
  ["gift", "null", true],
  ["items.sku", "cup", true],
  ["items[].sku", "tea", true],
  ["items[2].sku", "cup", true],
  ["items.0.sku", "cup", false],
  ["items.sizes", "3", true],
  ["service.name", "shop", true],
  ["empty", '""', true],
  ["zip", '""', false],
  ["customer.tags", "", true],
  ["customer.phone", "", false],
])("the field %s with %s: %p", (name, text, isFound) => {
  expect(finds({ type: "field", name, text }, { value: Buffer.from(ORDER) })).toBe(isFound);
});

test("a field is found wherever the pieces of a long value end", () => {
  for (let before = 64 * 1024 - 50; before < 64 * 1024; before++) {
    const value = Buffer.from(String.raw`{"b":"${"x".repeat(before)}\"","n":1234,"name":"M\u00fcller"}`);
    expect(finds({ type: "field", name: "name", text: "Müller" }, { value })).toBe(true);
    expect(["1234", "234", "12"].map((text) => finds({ type: "field", name: "n", text }, { value }))).toEqual([true, false, false]);
  }
});

test("a field search pauses within a long record, and survives what is not JSON", () => {
  const filter = compileFilter({ type: "field", name: "a", text: "1" }) as RecordFilter;
  const long = { key: null, value: Buffer.from(`{"b":"${"x".repeat(1_000_000)}","a":1}`), headers: [] };
  expect([...filter.check(long)].length).toBeGreaterThan(10);
  expect(judgeRecord(filter, long)).toBe("match");
  for (const value of ["", "a", '"a":1', '{"a', '{"a":"\\', "]]", "[".repeat(100_000)])
    expect(judgeRecord(filter, { ...long, value: Buffer.from(value) })).toBe("none");
});

test.each([
  ["order-1234", Buffer.from("order-1234"), true],
  ["order-1234", Buffer.from("order-12345"), false],
  ["order-1234", Buffer.from("ORDER-1234"), false],
  ["1234", hex("000004d2"), true],
  ["1234", hex("1234"), false],
  ["0x1234", hex("1234"), true],
  ["00 ff 10", hex("00ff10"), true],
  ["-2", hex("fffe"), true],
  ["9007199254740993", hex("0020000000000001"), true],
  ["9007199254740993", hex("0020000000000000"), false],
  ["123e4567-e89b-12d3-a456-426614174000", hex("123e4567e89b12d3a456426614174000"), true],
  [" ", hex(""), false],
])("the key %s is %p: %p", (text, key, isFound) => {
  expect(finds({ type: "key", text }, { key, value: Buffer.from(text) })).toBe(isFound);
});

test("a key with a schema is found by its JSON", () => {
  const isKey = (text: string, json: string) => finds({ type: "key", text }, { key: hex("0000000001") }, { key: json });
  expect([isKey("a-1", '"a-1"'), isKey("7", "7"), isKey('{"b": 2, "a": 1}', '{"a":1,"b":2}')]).toEqual([true, true, true]);
  expect([isKey("a-1", '"a-12"'), isKey('{"a":9007199254740992}', '{"a":9007199254740993}')]).toEqual([false, false]);
});

test("a header is found by its name, and by any of its values", () => {
  const headers = [null, Buffer.from("shop"), hex("00000003")].map((value) => ({ key: "via", value }));
  const has = (name: string, text: string) => finds({ type: "header", name, text }, { headers });
  expect([has("via", ""), has("via", "shop"), has("via", "3"), has("via", "sho"), has("vi", "")]).toEqual([true, true, true, false, false]);
});

test("a search that makes no sense is refused", () => {
  expect(compileFilter({ type: "regex", text: "(" })).toEqual({ problem: expect.stringContaining("RE2") });
  expect(compileFilter({ type: "field", text: "1" })).toEqual({ problem: expect.stringContaining("name of the field") });
  expect(compileFilter({ type: "key", text: "x", decoder: "int32" })).toEqual({ problem: expect.stringContaining("whole number") });
});

test("a text finds a binary number or UUID as it is shown, and no text that has the bytes of a number", () => {
  const isFound = (text: string, key: Buffer) => finds({ type: "text", text }, { key });
  const uuid = "123e4567-e89b-12d3-a456-426614174000";
  expect([isFound("1234", hex("00000000000004d2")), isFound(uuid, hex(uuid.replaceAll("-", "")))]).toEqual([true, true]);
  expect([isFound("1235", hex("000004d2")), isFound("25185", Buffer.from("ba"))]).toEqual([false, false]);
});
