import { expect, test } from "bun:test";
import { SIZE_UNITS, TIME_UNITS, toBaseUnit } from "../../../../../src/console/pages/topics/units.ts";

test("an amount is converted exactly, also beyond what a double holds", () => {
  expect(toBaseUnit(" 1.5 ", TIME_UNITS.days)).toBe("129600000");
  expect(toBaseUnit("9223372.036854775807", SIZE_UNITS.TB)).toBe("9223372036854775807");
});

test("what is no plain number is refused", () => {
  for (const text of ["", "-1", "1e3", "1,5", "0x10", "7 days"]) expect(toBaseUnit(text, 1n)).toBeUndefined();
});
