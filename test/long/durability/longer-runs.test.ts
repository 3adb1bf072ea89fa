/** The runs of `test/chaos/kill9.test.ts` and `fuzz.test.ts`, for longer and with another seed. */
import { expect } from "bun:test";
import { runFuzz } from "../../chaos/fuzz.ts";
import { runKill9 } from "../../chaos/kill9.ts";
import { testIf } from "../../support/tools.ts";
import { hasWeir, weirMissing } from "../../support/weir-process.ts";

const run = testIf(hasWeir, weirMissing);

run("ten kills lose no acknowledged record", async () => {
  const { summary, findings } = await runKill9({ kills: 10, seed: 2, wal: "file", store: "file" });
  console.log(summary);
  expect(findings).toEqual([]);
});

run("five rounds of bad input disturb nobody", async () => {
  const { summary, findings } = await runFuzz({ rounds: 5, seed: 2 });
  console.log(summary);
  expect(findings).toEqual([]);
});
