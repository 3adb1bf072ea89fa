import { expect, test } from "bun:test";
import { LoopBusy } from "../../../src/telemetry/loop-busy.ts";
import { PrometheusMetrics } from "../../../src/telemetry/prometheus-metrics.ts";
import { ManualClock } from "../support/manual-clock.ts";

function start(getBusyMs: (elapsedMs: number) => number) {
  const [clock, metrics] = [new ManualClock(), new PrometheusMetrics()];
  const startMs = clock.monotonicMs();
  const processor = { readBusyMs: () => getBusyMs(clock.monotonicMs() - startMs) };
  new LoopBusy({ clock, metrics, processor, onBug: (error) => expect.unreachable(String(error)) }).start();
  return async (elapsedMs: number): Promise<string | undefined> => {
    await clock.advance(elapsedMs);
    return /^weir_event_loop_busy_ratio (.*)$/m.exec(await metrics.render())?.[1];
  };
}

test("the busy share is that of the last seconds, without the broker's start", async () => {
  const readAfter = start((elapsedMs) => 900 + 0.8 * Math.min(elapsedMs, 60_000));
  expect(await readAfter(1_000)).toBe("0.8");
  expect(await readAfter(64_000)).toBe("0.4");
  expect(await readAfter(5_000)).toBe("0");
});

test("the busy share is at most 1, and absent while it is unknown", async () => {
  expect(await start((elapsedMs) => 1.01 * elapsedMs)(20_000)).toBe("1");
  expect(await start(() => Number.NaN)(20_000)).toBeUndefined();
  expect(await start(() => 900)(0)).toBeUndefined();
});
