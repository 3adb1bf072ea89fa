/** When the warning of a broker without a balancer begins and ends. */
import { expect, test } from "bun:test";
import { LoopSaturation } from "../../../src/flow/loop-saturation.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";

function start() {
  let [nowMs, busyMs] = [0, 0];
  const logger = new RecordingLogger();
  const saturation = new LoopSaturation({
    clock: { monotonicMs: () => nowMs },
    processor: { readBusyMs: () => busyMs },
    idleCores: { sample: () => {}, advice: "run more brokers" },
    logger,
  });
  /** Returns whether the broker warns afterwards. */
  const run = (state: "busy" | "calm", seconds: number): boolean => {
    for (let count = 0; count < seconds / 2; count++) {
      nowMs += 2_000;
      if (state === "busy") busyMs += 2_000;
      saturation.sample();
    }
    return saturation.warning !== undefined;
  };
  return { run, logger };
}

test("the warning begins after 20 busy seconds of a warm broker, and ends after 10 calm ones", () => {
  const { run, logger } = start();
  expect(run("busy", 58 + 18)).toBe(false);
  expect(run("busy", 2)).toBe(true);
  expect(run("busy", 60)).toBe(true);
  expect(run("calm", 8)).toBe(true);
  expect(run("calm", 2)).toBe(false);
  expect(logger.names()).toEqual(["broker.saturated", "broker.unsaturated"]);
});

test("after a relapse the warning stays for 5 calm minutes", () => {
  const { run } = start();
  run("busy", 80);
  run("calm", 10);
  run("busy", 20);
  expect(run("calm", 298)).toBe(true);
  expect(run("calm", 2)).toBe(false);
});
