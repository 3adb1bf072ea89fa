import { expect, test } from "bun:test";
import { RETURN_AFTER_MS } from "../../../../src/cluster/balance/exile-watch.ts";
import { GapWatch } from "../../../../src/cluster/balance/gap-watch.ts";

test("a look does not count if an operator has begun to move partitions during it", async () => {
  const [calm, postponed] = [new GapWatch(), new GapWatch()];
  const looks = [calm, postponed].map((watch) => watch.observe(async () => ["a"], 1, 0));
  postponed.postpone();
  await Promise.all(looks);
  expect(calm.getWaitMs("a", RETURN_AFTER_MS)).toBe(0);
  expect(postponed.getWaitMs("a", RETURN_AFTER_MS)).toBe(RETURN_AFTER_MS);
});
