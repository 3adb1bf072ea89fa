/** When a running broker repeats its probe of conditional writes. */
import { expect, test } from "bun:test";
import { StoreChecks } from "../../../src/maintenance/store-checks.ts";
import { storeTrouble } from "../../../src/objectstore/troubles.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { onBug } from "../support/on-bug.ts";
import { NO_METRICS, RecordingLogger } from "../support/recording-telemetry.ts";

const CONTEXT = { store: "s", operation: "probe", key: "k", detail: "" };

function setUp(versioned = 0) {
  const clock = new ManualClock();
  const world = { versioned, store: "honest" as "honest" | "overwrites" | "away", probedMs: [] as number[] };
  const probe = async () => {
    world.probedMs.push(clock.monotonicMs());
    if (world.store === "away") throw storeTrouble("store-unavailable", CONTEXT);
    return world.store === "overwrites" ? storeTrouble("store-no-conditional-writes", CONTEXT) : undefined;
  };
  const checks = new StoreChecks({
    ...{ clock, onBug, logger: new RecordingLogger(), metrics: NO_METRICS, checksWhenIdle: false, onDistrust() {} },
    finders: { "cluster-object": async () => undefined, "metadata-log": async () => undefined, "conditional-writes": probe },
    getProgress: () => clock.monotonicMs(),
    countVersioned: () => world.versioned,
  });
  const pass = async (seconds: number) => {
    for (let left = seconds; left > 0; left--) await clock.advance(1_000);
  };
  return { world, checks, pass };
}

test("a store that has had versions from the start is probed each minute, and a failure stops writes", async () => {
  const { world, checks, pass } = setUp(1);
  await pass(100);
  expect(checks.distrust).toBeUndefined();
  world.store = "overwrites";
  await pass(20);
  expect({ probedMs: world.probedMs, distrust: checks.distrust?.code }).toEqual({
    probedMs: [60_000, 120_000],
    distrust: "store-no-conditional-writes",
  });
});

test("the first version id makes the probe due, each time that versioning is switched on", async () => {
  const { world, checks, pass } = setUp();
  for (const versioned of [1, 0]) {
    world.versioned = versioned;
    await pass(10);
  }
  Object.assign(world, { versioned: 1, store: "overwrites" });
  await pass(2);
  expect({ probedMs: world.probedMs, distrust: checks.distrust?.code }).toEqual({
    probedMs: [2_000, 22_000],
    distrust: "store-no-conditional-writes",
  });
});

test("the probe that a version id has made due stays due until the store answers it", async () => {
  const { world, pass } = setUp();
  Object.assign(world, { versioned: 1, store: "away" });
  await pass(14);
  world.store = "honest";
  await pass(40);
  expect(world.probedMs).toEqual([2_000, 12_000, 22_000]);
});
