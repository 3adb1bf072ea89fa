import { expect, test } from "bun:test";
import { avroFormat } from "../../../../src/schema/avro/avro-format.ts";
import { array, field, fixed, holding, map, parse, record } from "./drafts.ts";

const encode = (schema: unknown, json: string): string =>
  Buffer.from(avroFormat.encode(parse(schema), json, undefined, "rest-proxy")).toString("hex");
const DECIMAL = { logicalType: "decimal", precision: 9, scale: 2 };
const PRICE = { type: "bytes", ...DECIMAL };

test("a string for a decimal is its bytes at every depth", () => {
  expect(encode(PRICE, '"12"')).toBe("3132");
  expect(encode(holding(PRICE), '{"v":"12"}')).toBe("043132");
  expect(encode(array(PRICE), '["\\u0004\\u00ce"]')).toBe("020404ce00");
  expect(encode(map(PRICE), '{"a":"12"}')).toBe("02026104313200");
  expect(encode(fixed("F", 4, DECIMAL), '"1234"')).toBe("31323334");
  expect(encode(["null", PRICE], '{"bytes":"12"}')).toBe("02043132");
  expect(encode(["null", holding(PRICE)], '{"R":{"v":"12"}}')).toBe("02043132");
});

test("an amount is a number, and in quotes it is rejected if it cannot be bytes", () => {
  expect(encode(PRICE, "12.30")).toBe("04ce");
  expect(encode(["null", PRICE], '"12.30"')).toBe("020404ce");
  for (const type of [PRICE, fixed("F", 4, DECIMAL)]) expect(() => encode(type, '"12.30"')).toThrow("without quotes");
});

test("an unknown field is ignored only beside all fields of its record", () => {
  const type = holding("int", { default: 0 });
  expect(encode(type, '{"v":1,"note":"x"}')).toBe("02");
  expect(encode(["null", type], '{"R":{"note":"x","v":1}}')).toBe("0202");
  expect(() => encode(type, '{"w":1}')).toThrow("has no field");
  expect(() => avroFormat.encode(parse(type), '{"v":1,"note":"x"}')).toThrow("has no field");
});

test("without a wrapper, the fields still choose the branch of a union", () => {
  const union = [record("A", [field("a", "int")]), record("B", [field("a", "int"), field("b", "int")])];
  expect(encode(union, '{"a":1,"b":2}')).toBe("020204");
});
