/** An iteration of the event loop is a pause, and the log names the work that took most of it. */
import { expect, test } from "bun:test";
import type { Clock } from "../../../src/base/clock.ts";
import { LoopPauses } from "../../../src/telemetry/loop-pauses.ts";
import { PrometheusMetrics } from "../../../src/telemetry/prometheus-metrics.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";

function open() {
  const time = { nowMs: 0, cpuMs: 0 };
  const deferred: (() => void)[] = [];
  const clock = { monotonicMs: () => time.nowMs, defer: (callback: () => void) => deferred.push(callback) } as unknown as Clock;
  const [logger, metrics] = [new RecordingLogger(), new PrometheusMetrics()];
  const { noteWork } = new LoopPauses({ clock, logger, metrics, readCpuMs: () => time.cpuMs });
  const work = (name: string, ms: number, cpuMs = ms): void => {
    noteWork(name);
    Object.assign(time, { nowMs: time.nowMs + ms, cpuMs: time.cpuMs + cpuMs });
  };
  return { work, deferred, logger, metrics, time };
}

test("a long pause is counted, and logged with its longest work", async () => {
  const { work, deferred, logger, metrics } = open();
  work("Produce", 10);
  work("Metadata", 130);
  work("Fetch", 5);
  deferred.shift()!();
  expect(logger.events).toMatchObject([
    { level: "info", event: "loop.paused", fields: { pauseMs: 145, cpuMs: 145, work: "Metadata", workMs: 130 } },
  ]);
  expect(await metrics.render()).toContain('seconds_bucket{le="0.1"} 0\nweir_event_loop_pause_seconds_bucket{le="0.2"} 1\n');
});

test.each([
  ["a short pause", 20, 20, ["debug"]],
  ["a pause in which the process did not run", 500, 1, ["debug"]],
  ["a usual iteration", 4, 4, []],
])("%s is not logged by default", (_, ms, cpuMs, levels) => {
  const { work, deferred, logger } = open();
  work("Produce", ms, cpuMs);
  deferred.shift()!();
  expect(logger.events.map(({ level }): string => level)).toEqual(levels);
});

test("an iteration is measured once, and the time between two iterations is no pause", () => {
  const { work, deferred, logger, time } = open();
  for (let request = 0; request < 4; request++) work("Produce", 1);
  expect(deferred).toHaveLength(1);
  deferred.shift()!();
  time.nowMs += 1_000;
  work("Fetch", 1);
  deferred.shift()!();
  expect({ deferred, events: logger.events }).toEqual({ deferred: [], events: [] });
});
