import { expect, test } from "bun:test";
import { Saturation } from "../../../src/flow/saturation.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";

function makeBroker() {
  let [nowMs, busyMs] = [0, 0];
  const waitedMs = { network: 0, volume: 0 };
  const saturation = new Saturation({
    statedCapacity: 100,
    leastCapacity: 5,
    admission: { waitedMs },
    processor: { readBusyMs: () => busyMs },
    clock: { monotonicMs: () => nowMs },
    logger: new RecordingLogger(),
  });
  /** Returns the lower capacity afterwards. */
  return (seconds: number, work: number, cause?: "network" | "event-loop", isStoreFailing = false): number | undefined => {
    for (let passed = 0; passed < seconds; passed += 2) {
      nowMs += 2_000;
      if (cause === "network") waitedMs.network += 2_000;
      if (cause === "event-loop") busyMs += 2_000;
      saturation.sample(work, { waitsForRoom: false, isStoreFailing });
    }
    return saturation.limit?.capacity;
  };
}

test("20 s of waits lower the capacity to the work, and 10 s of the same work without waits restore it", () => {
  const run = makeBroker();
  expect([run(18, 40, "network"), run(2, 40, "network"), run(8, 40), run(2, 40)]).toEqual([undefined, 40, 40, undefined]);
});

test("with less work the lower capacity lasts 20 s, and 5 minutes after a relapse", () => {
  const run = makeBroker();
  expect([run(20, 40, "network"), run(18, 10), run(2, 10)]).toEqual([40, 40, undefined]);
  expect([run(20, 40, "network"), run(298, 10), run(2, 10)]).toEqual([40, 40, undefined]);
});

test("a busy event loop counts only after the first minute, and leaves a quarter of the capacity", () => {
  const run = makeBroker();
  expect([run(76, 10, "event-loop"), run(2, 10, "event-loop")]).toEqual([undefined, 25]);
});

test("waits do not count while the store fails", () => {
  expect(makeBroker()(60, 40, "network", true)).toBeUndefined();
});
