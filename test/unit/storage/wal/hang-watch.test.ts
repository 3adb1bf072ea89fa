/** A device that neither finishes an operation nor fails it, whatever implements it. */
import { describe, expect, test } from "bun:test";
import { HANG_MS, HangWatch } from "../../../../src/storage/wal/hang-watch.ts";
import { JournalingWalDevice } from "../../support/journaling-wal-device.ts";
import { ManualClock } from "../../support/manual-clock.ts";
import { NO_METRICS, RecordingLogger } from "../../support/recording-telemetry.ts";
import { deviceBytes } from "./wal-harness.ts";

const BLOCK = new Uint8Array(4096);

function watchDevice() {
  const clock = new ManualClock();
  const logger = new RecordingLogger();
  const gauges = new Map<string, () => number>();
  const metrics = { ...NO_METRICS, observedGauge: (name: string, _: string, read: () => number) => void gauges.set(name, read) };
  const watch = new HangWatch({ clock, logger, metrics });
  const journal = new JournalingWalDevice(deviceBytes(16));
  journal.holds = true;
  const readGauge = (name: string): number | undefined => gauges.get(name)?.();
  return { clock, logger, watch, journal, device: watch.watch(journal), readGauge };
}

describe("HangWatch", () => {
  test("reports a write that hangs once, with its age, and its end", async () => {
    const { clock, logger, watch, journal, device, readGauge } = watchDevice();
    const written = device.write(BLOCK, 0);
    await clock.advance(HANG_MS - 1);
    expect([watch.problem, logger.events.length]).toEqual([undefined, 0]);
    await clock.advance(1);
    expect(watch.problem).toBe("the WAL device does not respond: a write has not finished for 5 s");
    expect(logger.names()).toEqual(["wal.device-hung"]);
    await clock.advance(60_000);
    expect(watch.problem).toContain("65 s");
    expect([readGauge("weir_wal_oldest_write_seconds"), readGauge("weir_wal_oldest_read_seconds")]).toEqual([65, 0]);
    journal.complete(0);
    await written;
    expect([watch.problem, readGauge("weir_wal_oldest_write_seconds")]).toEqual([undefined, 0]);
    expect(logger.events.slice(1)).toMatchObject([{ event: "wal.device-responding", fields: { hungMs: 65_000 } }]);
  });

  test("an operation that began while another one hung is reported in its own time", async () => {
    const { clock, logger, journal, device } = watchDevice();
    const first = device.write(BLOCK, 0);
    await clock.advance(HANG_MS);
    const second = device.write(BLOCK, 4096);
    await clock.advance(HANG_MS - 1);
    journal.complete(0);
    await first;
    expect(logger.names()).toEqual(["wal.device-hung", "wal.device-responding"]);
    await clock.advance(1);
    expect(logger.names()).toEqual(["wal.device-hung", "wal.device-responding", "wal.device-hung"]);
    journal.complete(0);
    await second;
    expect(logger.names().at(-1)).toBe("wal.device-responding");
  });

  test("the device responds only when nothing old is left, also if the operation fails", async () => {
    const { clock, logger, journal, device } = watchDevice();
    const writes = [device.write(BLOCK, 0), device.write(BLOCK, 4096)];
    await clock.advance(HANG_MS);
    journal.complete(0);
    await writes[0];
    expect(logger.names()).toEqual(["wal.device-hung"]);
    journal.fail(0);
    await expect(writes[1]).rejects.toThrow();
    expect(logger.names()).toEqual(["wal.device-hung", "wal.device-responding"]);
  });

  test("a busy device is no device that hangs, and an idle one has no timer", async () => {
    const { clock, logger, journal, device } = watchDevice();
    for (let index = 0; index < 20; index++) {
      const written = device.write(BLOCK, 0);
      await clock.advance(HANG_MS / 4);
      journal.complete(0);
      await written;
    }
    await clock.advance(HANG_MS);
    expect([logger.events.length, clock.timerCount]).toEqual([0, 0]);
  });

  test("opening, reads and flushes count as well", async () => {
    for (const [kind, text] of [
      ["open", "opening it"],
      ["read", "a read"],
      ["flush", "a flush"],
    ] as const) {
      const { clock, watch, readGauge } = watchDevice();
      const finished = Promise.withResolvers<void>();
      const tracked = watch.track(kind, () => finished.promise);
      await clock.advance(HANG_MS);
      expect(watch.problem).toBe(`the WAL device does not respond: ${text} has not finished for 5 s`);
      expect(readGauge(`weir_wal_oldest_${kind === "flush" ? "write" : "read"}_seconds`)).toBe(5);
      finished.resolve();
      await tracked;
      expect(watch.problem).toBeUndefined();
    }
  });
});
