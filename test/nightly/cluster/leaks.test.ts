// Watches: src/base/waits src/console/access test/chaos/leaks test/chaos/leaks.ts test/support/heap
/** A short run of `bun test/chaos/leaks.ts`. A new API or route is called without a change here. */
import { expect, test } from "bun:test";
import { findLeaks } from "../../chaos/leaks/run.ts";

test("no Kafka API, own call or HTTP route leaves heap objects for each call", async () => {
  const lines: string[] = [];
  // The last round is no longer than the one before. A holder that keeps only the recent calls gains with each longer round, like a leak.
  const findings = await findLeaks({ rounds: [10, 20, 40, 80, 80], leastRounds: 2, say: (text) => lines.push(text) });
  expect(findings, lines.join("\n")).toEqual([]);
}, 2_700_000);
