import { expect, test } from "bun:test";
import { type LineLayout, splitLines } from "../../../../../src/cli/remote/records/text-lines.ts";

function split(layout: LineLayout, ...texts: readonly string[]) {
  const { records, bad } = splitLines(
    texts.map((text) => Buffer.from(text)),
    1,
    layout,
  );
  const show = (bytes: Uint8Array | null) => bytes && `${bytes}`;
  const rows = records.map(({ key, value, headers = [] }) => [
    show(key),
    show(value),
    ...headers.map((each) => [each.key, show(each.value)]),
  ]);
  return bad === undefined ? rows : [...rows, `line ${bad.line}: ${bad.trouble.message}`];
}

test("a line has headers, key and value as for Kafka's console producer", () => {
  const layout = { keySeparator: "\t", nullMarker: "NULL", headers: { delimiter: "\t", separator: ",", keySeparator: ":" } };
  expect(split(layout, "a:1,a:x:y,n:NULL,e:\tk\tv\tw", "", "NULL\tNULL\t", "\tk\tNULL", "a\tk\tv")).toEqual([
    ["k", "v\tw", ["a", "1"], ["a", "x:y"], ["n", null], ["e", ""]],
    [null, ""],
    ["k", null],
    "line 5: its header 1 has no value",
  ]);
  expect(split(layout, "a:1")).toEqual(["line 1: it has no end of its headers"]);
});

test("only a marker or --tombstone makes a value null", () => {
  expect(split({ keySeparator: ":" }, "k:", "k:null")).toEqual([
    ["k", ""],
    ["k", "null"],
  ]);
  expect(split({ keySeparator: ":", nullMarker: "" }, "k:")).toEqual([["k", null]]);
  expect(split({ isTombstone: true }, "a:b", "")).toEqual([["a:b", null]]);
});
