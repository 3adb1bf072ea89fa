import { expect, test } from "bun:test";
import { cutBeforeQuote, findFailureSigns } from "../../../../src/base/text/failure-signs.ts";

test("only listed words are signs", () => {
  expect(findFailureSigns("PUT: HTTP 403 AccessDenied for EHUNTER, then ECONNRESET")).toEqual(["HTTP 403", "AccessDenied", "ECONNRESET"]);
});

test("a sentence ends before what it quotes", () => {
  expect(cutBeforeQuote("the broker is draining.")).toBe("the broker is draining.");
  expect(cutBeforeQuote("the store is unavailable: HTTP 503 hunter2")).toBe("the store is unavailable … (HTTP 503)");
  for (const quote of ['"hunter2"', "(hunter2)", "`hunter2`", "=hunter2"]) expect(cutBeforeQuote(`it said ${quote}`)).toBe("it said …");
});
