import { expect, test } from "bun:test";
import { parseDelivery } from "../../../../../src/cli/remote/records/produce-command.ts";

test("the time of delivery becomes a header of decimal milliseconds", () => {
  const headers = (args: Parameters<typeof parseDelivery>[0]) =>
    parseDelivery(args, 1000, () => {})(1000n).map(({ key, value }) => `${key}=${value}`);
  expect(headers({})).toEqual([]);
  expect(headers({ delayMs: 500 })).toEqual(["weir.deliver-at=1500"]);
  expect(headers({ deliverAt: "2026-01-01T00:00:00Z" })).toEqual(["weir.deliver-at=1767225600000"]);
  expect(headers({ deliverAt: "@17" })).toEqual(["weir.deliver-at=17"]);
  for (const deliverAt of ["17", "soon", "1969-01-01"]) expect(() => headers({ deliverAt })).toThrow("--deliver-at");
  expect(() => headers({ deliverAt: "@17", delayMs: 1 })).toThrow("both");
});
