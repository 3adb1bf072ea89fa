import { expect, test } from "bun:test";
import { Trouble } from "../../../../src/base/trouble.ts";
import { StoreFault, type StoreFaultOptions } from "../../../../src/cluster/fitness/store-fault.ts";
import { ClusterImage, emptyParts } from "../../../../src/metadata/image.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

const FAILURE = { work: "uploads", trouble: new Trouble({ code: "store-unavailable", message: "503", retryable: true }) } as const;
const STEP_MS = 2_000;
const DAY_MS = 86_400_000;

/** When a broker with stalled work first blames itself. `failing`: the shares of probes that fail. Undefined: not within `forMs`. */
async function findVerdictMs(
  failing: { own: number; others: number },
  forMs: number,
  afterProbe = (_nowMs: number): void => {},
): Promise<number | undefined> {
  const random = new SeededRandom(1);
  const passes = (share: number): boolean => random.nextFloat() >= share;
  let nowMs = 0;
  let verdictMs: number | undefined;
  const checks: StoreFaultOptions["checks"] = {
    findAble: async () => [2, 3, 4].find(() => passes(failing.others)),
    isAble: async (_nodeId, _check, count, maxFailures = 0) =>
      Array.from({ length: count + maxFailures }).filter(() => passes(failing.others)).length >= count,
    orderMark: async () => {},
  };
  const fault = new StoreFault({
    ...{ mark: "unreadable", aloneMs: 4_000, successes: 24, count: 0, nodeId: 1, checks },
    isStalled: () => true,
    makeCheck: () => ({ mark: "unreadable", bytes: 1 }),
    probe: async () => {
      const failure = passes(failing.own) ? undefined : FAILURE;
      afterProbe(nowMs);
      return failure;
    },
    needsOthers: () => false,
    needsSlot: () => false,
    getFirstAskedId: () => undefined,
    onFound: () => {
      verdictMs ??= nowMs;
    },
    metadata: { image: new ClusterImage(emptyParts("cluster")), brokerEpoch: 1, unmark: async () => undefined },
    clock: { monotonicMs: () => nowMs },
  });
  for (; nowMs < forMs && verdictMs === undefined; nowMs += STEP_MS) await fault.step();
  return verdictMs;
}

test.each([0.3, 0.4, 0.5, 0.6, 0.7, 0.8, 0.9, 0.99])("a day in which the share %d of all probes fails marks no broker", async (share) => {
  expect(await findVerdictMs({ own: share, others: share }, DAY_MS)).toBeUndefined();
});

test("a broker whose probes alone fail is found within six steps", async () => {
  expect(await findVerdictMs({ own: 1, others: 0 }, DAY_MS)).toBeLessThan(6 * STEP_MS);
});

test("a broker whose probes all fail is found within a minute, although a fifth of the others' probes fail too", async () => {
  expect(await findVerdictMs({ own: 1, others: 0.2 }, DAY_MS)).toBeLessThan(30 * STEP_MS);
});

test("the end of an outage for all marks no broker", async () => {
  const failing = { own: 1, others: 1 };
  const endOutage = (nowMs: number): void => {
    if (nowMs >= 100 * STEP_MS) Object.assign(failing, { own: 0, others: 0 });
  };
  expect(await findVerdictMs(failing, 120 * STEP_MS, endOutage)).toBeUndefined();
});
