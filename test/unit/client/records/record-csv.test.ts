import { expect, test } from "bun:test";
import { writeCsvRow } from "../../../../src/client/records/record-csv.ts";

const RECORD = { partition: 0, offset: 1n, timestamp: 0n, key: Buffer.from("k"), value: null, headers: [] };
const START = "0,1,1970-01-01T00:00:00.000Z,";
const toCell = (text: string) => writeCsvRow({ ...RECORD, value: Buffer.from(text) }).slice(`${START}k,`.length, -",,\r\n".length);

test("formulas, and numbers that a spreadsheet would change, stay text", () => {
  for (const text of ["=1+1", "+1", "-1", "@SUM(A1)", "＝1", "'a", "123456789012", "007", "1e5", "1.10", "1-2", "3/4", "12:30", "5%"])
    expect(toCell(text)).toBe(`'${text}`);
  for (const text of ["\t=1", "\r=1", " =1"]) expect(toCell(text)).toStartWith(text === " =1" ? "' =1" : `"'${text[0]}`);
  expect(toCell("a;=1+1\n@SUM(A1)\n- item")).toBe(`"a;'=1+1\n'@SUM(A1)\n- item"`);
  for (const text of ["42", "19.95", "0", "order-1", "Müller", "a=b"]) expect(toCell(text)).toBe(text);
  expect(toCell('{"a":1,"b":2}')).toBe('"{""a"":1,""b"":2}"');
});

test("the notes name nulls, bytes and cuts", () => {
  expect(writeCsvRow({ ...RECORD, key: Buffer.from([0xf8, 0, 0]) })).toBe(`${START}'+AAA,,,"key is base64, value is null"\r\n`);
  expect(writeCsvRow({ ...RECORD, value: Buffer.from("\x1b[2J!") })).toBe(`${START}k,G1sySiE=,,value is base64\r\n`);
  expect(writeCsvRow({ ...RECORD, value: Buffer.alloc(40_000, "x") })).toBe(`${START}k,${"x".repeat(32_000)},,value is cut\r\n`);
});

test("a formula after a semicolon stays text, also with spaces or a long start", () => {
  for (const formula of ["+1 +SUM(A1)", `-${"1+".repeat(100)}SUM(A1)`]) expect(toCell(`a;${formula}`)).toBe(`"a;'${formula}"`);
});

test("a binary number is a number, and the notes say so", () => {
  expect(writeCsvRow({ ...RECORD, key: Buffer.of(0, 0, 4, 0xd2) })).toBe(`${START}1234,,,"key is int32, value is null"\r\n`);
});
