import { expect, spyOn, test } from "bun:test";
import { StandbyManager, type StandbyManagerOptions } from "../../../src/cluster/takeover/standby-manager.ts";
import { EvacuatorProcesses } from "../../../src/machine/evacuator-process.ts";
import { PrometheusMetrics } from "../../../src/telemetry/prometheus-metrics.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";

test("a standby that cannot be started is tried again after a second, and later only after further failures", () => {
  let nowMs = 0;
  const attemptsMs: number[] = [];
  using _spawn = spyOn(Bun, "spawn").mockImplementation(() => {
    attemptsMs.push(nowMs);
    throw new Error("EAGAIN");
  });
  const evacuators = new EvacuatorProcesses(() => ({}), { monotonicMs: () => nowMs });
  const askUntil = (endMs: number): void => {
    for (; nowMs < endMs; nowMs += 500) evacuators.standBy(1);
  };
  askUntil(100_000);
  expect(attemptsMs).toEqual([0, 1_000, 3_000, 7_000, 15_000, 31_000, 61_000, 91_000]);

  attemptsMs.length = 0;
  nowMs = 1_000_000;
  askUntil(1_002_000);
  expect(attemptsMs).toEqual([1_000_000, 1_001_000]);
});

test("a standby that keeps ending is restarted and reported, until one has run for 10 s", async () => {
  const [clock, logger, metrics] = [new ManualClock(), new RecordingLogger(), new PrometheusMetrics()];
  const child = { pid: process.pid, exitCode: 1 as number | null, signalCode: null, kill: () => {} };
  // Each process takes its first order, before it may end.
  using _spawn = spyOn(Bun, "spawn").mockImplementation(() => {
    let orders = 0;
    const { exitCode } = child;
    const send = (): void => {
      if (orders++ > 0 && exitCode !== null) throw new Error("it has ended");
    };
    return { ...child, send } as never;
  });
  const evacuators = new EvacuatorProcesses(() => ({}), clock);
  const options = { metadata: { image: { slot: 1 } }, evacuators, clock, logger, metrics };
  const manager = new StandbyManager(options as unknown as StandbyManagerOptions);
  const pass = async (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      manager.update(true);
      await clock.advance(1_000);
    }
    const gauge = /^weir_takeover_standby_failing (.)/m.exec(await metrics.render())?.[1];
    return { warnings: manager.getWarnings().length, gauge, events: logger.names() };
  };
  expect(await pass(3)).toEqual({ warnings: 0, gauge: "0", events: [] });
  expect(await pass(60)).toEqual({ warnings: 1, gauge: "1", events: ["takeover.standby-failing"] });
  child.exitCode = null;
  expect(await pass(45)).toEqual({ warnings: 0, gauge: "0", events: ["takeover.standby-failing", "takeover.standby-recovered"] });
});
