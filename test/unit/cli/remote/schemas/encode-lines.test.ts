import { expect, test } from "bun:test";
import { splitLines } from "../../../../../src/cli/remote/records/text-lines.ts";
import { LineEncoder } from "../../../../../src/cli/remote/schemas/encode-lines.ts";
import type { RecordEncoder } from "../../../../../src/client/registry/record-codec.ts";

const encoder: RecordEncoder = {
  id: 4,
  type: "JSON",
  encode: async (texts) => texts.map((text) => (text === "bad" ? { problem: "a.b: wrong." } : { value: Buffer.from(`<${text}>`) })),
};

async function encode([encoder, keySeparator]: readonly [LineEncoder, string], firstLine: number, ...texts: readonly string[]) {
  const lines = texts.map((text) => Buffer.from(text, "latin1"));
  const { records, bad } = await encoder.encode(splitLines(lines, firstLine, { keySeparator }, encoder.parts.includes("key")));
  return [
    ...records.map(({ key, value }) => [key && String(key), value && String(value)]),
    bad && `line ${bad.line}: ${bad.trouble.message}`,
  ];
}

test("a separator within a JSON key is part of the key, and an empty value is a tombstone", async () => {
  const lines = [new LineEncoder({ key: encoder, value: encoder }), ":"] as const;
  expect(await encode(lines, 1, '{"a":"\\":"}:{"b":1}', "", "1:", ":2")).toEqual([
    ['<{"a":"\\":"}>', '<{"b":1}>'],
    ["<1>", null],
    [null, "<2>"],
    undefined,
  ]);
});

test("the first bad line is named by its number in the whole input, and only the lines before it are kept", async () => {
  const lines = [new LineEncoder({ key: undefined, value: encoder }), "="] as const;
  expect(await encode(lines, 3, "k=2", "k=bad", "k=3", "none")).toEqual([
    ["k", "<2>"],
    "line 4: the value does not fit schema 4: a.b: wrong",
  ]);
  expect(await encode(lines, 7, "none")).toEqual(["line 7: it has no key separator"]);
  expect(await encode(lines, 8, "k=\xff")).toEqual(["line 8: it is not UTF-8"]);
});
