import { expect, test } from "bun:test";
import { toScrapeBody } from "../../../src/console/scrape-body.ts";
import { PausingClock } from "../support/pausing-clock.ts";

test("a short scrape is one text, and a long one is sent in turns", async () => {
  const clock = new PausingClock();
  expect(toScrapeBody(clock, ["a\n", "b\n"])).toBe("a\nb\n");
  const parts = ["a", "ü", "c"].map((letter) => letter.repeat(300_000));
  expect(await new Response(toScrapeBody(clock, parts)).text()).toBe(parts.join(""));
  expect(clock.pauses).toBe(2);
});
