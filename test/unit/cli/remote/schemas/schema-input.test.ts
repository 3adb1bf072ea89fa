import { expect, test } from "bun:test";
import { decodeSchemaText, inferType, parseVersionName } from "../../../../../src/cli/remote/schemas/schema-input.ts";
import { renderHunks } from "../../../../../src/cli/remote/schemas/show-commands.ts";
import { diffLines } from "../../../../../src/client/registry/schema-diff.ts";

test("a version follows the last colon, except for those of a context", () => {
  const parse = (text: string) => Object.values(parseVersionName("x", text));
  expect(["a", "a:2", "a:b", "a:1:latest", ":.eu:7", ":.eu:7:3"].map(parse)).toEqual([
    ["a", undefined],
    ["a", 2],
    ["a:b", undefined],
    ["a:1", "latest"],
    [":.eu:7", undefined],
    [":.eu:7", 3],
  ]);
  expect(() => parse("a:0")).toThrow("invalid value for x");
});

test("a file is read as editors save it", () => {
  const text = '{"doc":\n"ü €"}\n';
  const windows = text.replaceAll("\n", "\r\n");
  const decode = (bytes: Uint8Array): string => decodeSchemaText("f", bytes);
  for (const encoding of ["utf8", "utf16le"] as const) expect(decode(Buffer.from(`\uFEFF${windows}`, encoding))).toBe(text);
  expect(() => decode(Buffer.from(text.replace("€", "\x80"), "latin1"))).toThrow("f is not valid UTF-8 in line 2");
  expect(() => decode(Buffer.from("\uFEFF \n"))).toThrow("f is empty");
});

test("the type comes from the name or the content, and is not guessed where both fit", () => {
  const cases = [
    ["a.AVSC", '{"type":"string"}', "AVRO"],
    ["-", '// a\n/* b */ syntax = "proto3";', "PROTOBUF"],
    ["a.json", '{"type":"record","name":"A","fields":[{"name":"properties","type":"int"}]}', "AVRO"],
    ["a.json", '{"type":"record","fields":[,]}', "AVRO"],
    ["-", '["null","int"]', "AVRO"],
    ["a.json", '{"type":"object","properties":{"fields":{}}}', "JSON"],
    ["-", '{"oneOf":[]}', "JSON"],
    ["a.json", '{"type":"string"}', undefined],
    ["a.json", '{"type":{"toString":1}}', undefined],
    ["-", '{"schema":"\\"int\\""}', undefined],
  ] as const;
  expect(cases.map(([path, text]) => inferType(path, text))).toEqual(cases.map(([, , type]) => type));
});

test("a difference is printed in hunks with three lines around each change", () => {
  expect(renderHunks(diffLines([..."abcdefghijkl"], [..."aXcdefghijklm"]))).toBe(
    "@@ -1,5 +1,5 @@\n a\n-b\n+X\n c\n d\n e\n@@ -10,3 +10,4 @@\n j\n k\n l\n+m\n",
  );
});
