import { expect, test } from "bun:test";
import { shareMemoryWith } from "../../../src/machine/shared-memory.ts";
import { ManualClock } from "../support/manual-clock.ts";

test("a broker collects its garbage only near the shared limit, and again only after it has grown", async () => {
  const [clock, used] = [new ManualClock(), { live: 500, garbage: 200, child: 40 }];
  let count = 0;
  const sharing = shareMemoryWith(7, {
    limitBytes: 1_000,
    clock,
    readBytes: (processId) => (processId === 7 ? used.child : used.live + used.garbage),
    collect: () => Object.assign(used, { garbage: 0, count: ++count }),
  });
  const countAfter = async (change: Partial<typeof used>) => {
    Object.assign(used, change);
    await clock.advance(5_000);
    return count;
  };
  expect([await countAfter({}), await countAfter({ child: 300 }), await countAfter({ garbage: 10 })]).toEqual([0, 1, 1]);
  expect(await countAfter({ garbage: 100 })).toBe(2);
  sharing.cancel();
  expect(await countAfter({ garbage: 100 })).toBe(2);
});
