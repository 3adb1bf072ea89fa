import { expect, test } from "bun:test";
import { shareNextRun } from "../../../../src/base/waits/share-next-run.ts";
import { settle } from "../../support/manual-clock.ts";

test("waiting callers share one run, but none that began before them", async () => {
  const runs: PromiseWithResolvers<number>[] = [];
  const run = shareNextRun(() => runs[runs.push(Promise.withResolvers()) - 1]!.promise);
  const answers = [run()];
  await settle();
  answers.push(run(), run());
  for (const index of [0, 1]) {
    runs[index]!.resolve(index);
    await settle();
  }
  expect([await Promise.all(answers), runs.length]).toEqual([[0, 1, 1], 2]);
});
