/**
 * Handles SIGTERM and SIGINT. One request to stop can arrive several times, because wrappers such as npm forward a signal that the whole
 * process group has received.
 */
import type { Clock } from "../base/clock.ts";
import { tryReadFile } from "../base/system/try-read-file.ts";

type StopSignal = "SIGTERM" | "SIGINT";

const COPIES_WITHIN_MS = 1_000;

/**
 * Calls `listener` for SIGTERM and SIGINT. A repetition of the same signal within `COPIES_WITHIN_MS` counts as the same request, and is
 * ignored.
 */
export function onStopSignal(
  clock: Pick<Clock, "monotonicMs">,
  listener: (signal: StopSignal) => void,
  source: { on(signal: StopSignal, listener: () => void): unknown } = process,
): void {
  for (const signal of ["SIGTERM", "SIGINT"] as const) {
    let copiesUntilMs = Number.NEGATIVE_INFINITY;
    source.on(signal, () => {
      if (clock.monotonicMs() < copiesUntilMs) return;
      copiesUntilMs = clock.monotonicMs() + COPIES_WITHIN_MS;
      listener(signal);
    });
  }
}

/** Returns a function that says whether a signal has asked the command to stop. A second request ends the process at once. */
export function watchForStop(clock: Pick<Clock, "monotonicMs">): () => boolean {
  let isStopping = false;
  onStopSignal(clock, () => {
    if (isStopping) process.exit(1);
    isStopping = true;
  });
  return () => isStopping;
}

/**
 * Returns whether the process was started with SIGHUP ignored, as by nohup. The caller must then not install a SIGHUP handler, which would
 * undo that.
 */
export function isHangUpIgnored(status = tryReadFile("/proc/self/status") ?? ""): boolean {
  // SIGHUP is the lowest bit of the hexadecimal mask SigIgn, so it is ignored if the last digit is odd.
  return /^SigIgn:\s*[\da-f]*[13579bdf]$/m.test(status);
}
