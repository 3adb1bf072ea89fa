/** A late timer is a pause, and the log names the work that took most of it. */
import { expect, test } from "bun:test";
import type { Clock } from "../../../src/base/clock.ts";
import { LoopPauses } from "../../../src/telemetry/loop-pauses.ts";
import { PrometheusMetrics } from "../../../src/telemetry/prometheus-metrics.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";

function open() {
  const time = { nowMs: 0, cpuMs: 0 };
  const timers: (() => void)[] = [];
  const clock = { monotonicMs: () => time.nowMs, schedule: (_: number, callback: () => void) => timers.push(callback) } as unknown as Clock;
  const [logger, metrics] = [new RecordingLogger(), new PrometheusMetrics()];
  const { noteWork } = new LoopPauses({ clock, logger, metrics, readCpuMs: () => time.cpuMs });
  const work = (name: string, ms: number, cpuMs = ms): void => {
    noteWork(name);
    Object.assign(time, { nowMs: time.nowMs + ms, cpuMs: time.cpuMs + cpuMs });
  };
  return { work, timers, logger, metrics };
}

test("a long pause is counted, and logged with its longest work", async () => {
  const { work, timers, logger, metrics } = open();
  work("Produce", 10);
  work("Metadata", 130);
  work("Fetch", 5);
  timers.shift()!();
  expect(logger.events).toMatchObject([
    { level: "info", event: "loop.paused", fields: { pauseMs: 140, cpuMs: 145, work: "Metadata", workMs: 130 } },
  ]);
  expect(await metrics.render()).toContain('seconds_bucket{le="0.1"} 0\nweir_event_loop_pause_seconds_bucket{le="0.2"} 1\n');
});

test.each([
  ["a short pause", 20, 20, ["debug"]],
  ["a pause in which the process did not run", 500, 1, ["debug"]],
  ["a timer on time", 6, 6, []],
])("%s is not logged by default", (_, ms, cpuMs, levels) => {
  const { work, timers, logger } = open();
  work("Produce", ms, cpuMs);
  timers.shift()!();
  expect(logger.events.map(({ level }): string => level)).toEqual(levels);
});

test("the timer runs only while there is work", () => {
  const { work, timers } = open();
  expect(timers).toHaveLength(0);
  for (let request = 0; request < 5; request++) work("Produce", 1);
  timers.shift()!();
  expect(timers).toHaveLength(1);
  timers.shift()!();
  expect(timers).toHaveLength(0);
});
