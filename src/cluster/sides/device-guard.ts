/**
 * Gives up the local device of a mirrored WAL if it hangs. The remote replica has every acknowledged record, so a failover ends the outage
 * sooner than waiting would. A device-only WAL has no such guard, and waits for its device.
 */
import type { Clock } from "../../base/clock.ts";
import { PeriodicTasks } from "../../base/periodic.ts";
import { Trouble } from "../../base/trouble.ts";
import { MIRROR_DEVICE_LIMIT_MS } from "../../storage/wal/wal.ts";
import { StallMeter } from "./stall-meter.ts";

export interface DeviceGuardOptions {
  /** Returns the age of the oldest operation that the device has not finished, or 0 if there is none. */
  readonly getHangMs: () => number;
  /** Called when the device has hung for `MIRROR_DEVICE_LIMIT_MS`. It is called at most once. */
  readonly onHung: (trouble: Trouble) => void;
  readonly clock: Clock;
  readonly onBug: (error: unknown) => void;
}

const CHECK_INTERVAL_MS = 250;
/** The interval while no operation hangs. It is below the limit, so a hang is still seen before it reaches that. */
const CALM_INTERVAL_MS = MIRROR_DEVICE_LIMIT_MS / 2;

export function guardDevice(options: DeviceGuardOptions): { close(): void } {
  const tasks = new PeriodicTasks(options);
  const meter = new StallMeter(options.clock, CHECK_INTERVAL_MS);
  let pauseMs = CALM_INTERVAL_MS;
  const getPauseMs = (): number => pauseMs;
  tasks.every(getPauseMs, () => {
    const hangMs = options.getHangMs();
    const countedMs = meter.check(hangMs, pauseMs);
    pauseMs = hangMs === 0 ? CALM_INTERVAL_MS : CHECK_INTERVAL_MS;
    if (countedMs < MIRROR_DEVICE_LIMIT_MS) return;
    tasks.close();
    const message = `the WAL device has not finished an operation for ${Math.round(hangMs)} ms`;
    options.onHung(new Trouble({ code: "wal-failed", message, retryable: false, exitCode: 70 }));
  });
  return tasks;
}
