// Watches: src/base/waits src/console/access test/chaos/leaks test/chaos/leaks.ts test/support/heap
/** A short run of `bun test/chaos/leaks.ts`. A new API or route is called without a change here. */
import { expect, test } from "bun:test";
import { findLeaks } from "../../chaos/leaks/run.ts";
import { takeCensus } from "../../support/heap/census.ts";
import { findGrowth } from "../../support/heap/heap-probe.ts";

test("the census counts kept strings of one text, and not the engine's copies of keys", () => {
  class Holder {
    readonly shapes: object[] = [];
    readonly texts: string[] = [];
  }
  const holder = new Holder();
  const before = takeCensus([]);
  for (let index = 0; index < 500; index++) {
    const shape = { topic: 0, partition: 0, [`a${index % 25}`]: 0, [`b${Math.floor(index / 25)}`]: 0 };
    for (let listing = 0; listing < 5; listing++) Object.keys(shape);
    holder.shapes.push(shape);
    holder.texts.push(Buffer.from("one text").toString());
  }
  const grown = findGrowth(before, takeCensus([]), 0.8 * holder.texts.length);
  expect([...grown.keys()].sort()).toEqual(["Holder.shapes: Object", "Holder.texts: string"]);
}, 60_000);

test("no Kafka API, own call or HTTP route leaves heap objects for each call", async () => {
  const lines: string[] = [];
  // The last round is no longer than the one before. A holder that keeps only the recent calls gains with each longer round, like a leak.
  const findings = await findLeaks({ rounds: [10, 20, 40, 80, 80], leastRounds: 2, say: (text) => lines.push(text) });
  expect(findings, lines.join("\n")).toEqual([]);
}, 2_700_000);
