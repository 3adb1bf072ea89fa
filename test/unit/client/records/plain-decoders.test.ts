import { expect, test } from "bun:test";
import { decodePlain, encodePlain, type PlainDecoder, tryGuessCommonDecoder } from "../../../../src/client/records/plain-decoders.ts";

const hex = (digits: string) => Uint8Array.from(Buffer.from(digits, "hex"));

test.each<[string, PlainDecoder, string]>([
  ["", "text", ""],
  ["61626364", "text", "abcd"],
  ["efbbbf61", "text", "\uFEFFa"],
  ["610062", "text", "a\0b"],
  ["0007", "int16", "7"],
  ["00000041", "int32", "65"],
  ["ffffffff", "int32", "-1"],
  ["0000000000000000", "int64", "0"],
  ["0000018bcfe56800", "int64", "1700000000000"],
  ["7fffffffffffffff", "int64", "9223372036854775807"],
  ["8000000000000000", "int64", "-9223372036854775808"],
  ["4033fd70a3d70a3d", "double", "19.99"],
  ["123e4567e89b12d3a456426614174000", "uuid", "123e4567-e89b-12d3-a456-426614174000"],
  ["ff00fe", "hex", "ff00fe"],
])("%s is guessed as %s, and encoded again", (digits, decoder, text) => {
  const inLargerMemory = hex(`aa${digits}bb`).subarray(1, -1);
  expect(decodePlain(inLargerMemory)).toEqual({ decoder, text });
  expect(encodePlain(text, decoder)).toEqual(hex(digits));
});

test("a chosen decoder counts, unless the bytes do not fit it", () => {
  expect(decodePlain(hex("61626364"), "int32").text).toBe("1633837924");
  expect(decodePlain(hex("8000000000000000"), "double").text).toBe("-0");
  expect(decodePlain(hex("616263"), "int32")).toEqual({ decoder: "hex", text: "616263" });
  expect(decodePlain(hex("ff"), "text")).toEqual({ decoder: "hex", text: "ff" });
  const large = Uint8Array.from({ length: 200_000 }, (_, at) => at);
  expect(decodePlain(large, "base64").text).toBe(Buffer.from(large).toString("base64"));
  expect(encodePlain(Buffer.from(large).toString("base64"), "base64")).toEqual(large);
});

test("an integer that is readable by chance is an integer among others", () => {
  expect(tryGuessCommonDecoder(["61626364", "616263ff", "61626400"].map(hex))).toBe("int32");
  expect(tryGuessCommonDecoder(["61626364", "61626365", "61626400"].map(hex))).toBeUndefined();
  expect(tryGuessCommonDecoder(["00000001", "0001"].map(hex))).toBeUndefined();
  expect(tryGuessCommonDecoder(["4033fd70a3d70a3d", "9033fd70a3d70a3d"].map(hex))).toBe("int64");
  expect(tryGuessCommonDecoder([])).toBeUndefined();
});

test.each<[PlainDecoder, string]>([
  ["int16", "32768"],
  ["int32", ""],
  ["int32", "1.5"],
  ["int64", "9223372036854775808"],
  ["double", "1,5"],
  ["hex", "abc"],
  ["base64", "a*"],
  ["uuid", "123e4567"],
  ["text", "\ud800"],
])("%s refuses %j", (decoder, text) => {
  expect(encodePlain(text, decoder)).toEqual({ problem: expect.stringMatching(/^must be /) });
});
