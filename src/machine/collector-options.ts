/** Sets when a broker's garbage is collected (docs/decisions/0093-a-light-load-wakes-little.md). */
import { readProcessEnvironment } from "../base/system/process-environment.ts";
import { tryRunAgainWith } from "./run-again.ts";

/**
 * By default, the runtime collects once a second. Each collection stops the event loop for some milliseconds, however little garbage there
 * is. With these variables, it collects after each 64 MiB of allocations, and at least every 5 s.
 */
const COLLECTOR_OPTIONS = { BUN_GC_TIMER_INTERVAL: "5000", BUN_JSC_gcMaxHeapSize: `${64 * 1024 ** 2}` };

/** A child process that serves no clients does better without these variables, because it then keeps less garbage. */
export const COLLECTOR_VARIABLES = Object.keys(COLLECTOR_OPTIONS);

/** The runtime reads its options only when it starts, so the executable starts itself again. A variable that is set already stays as it is. */
export function applyCollectorOptions(): void {
  const environment = readProcessEnvironment();
  const missing = Object.entries(COLLECTOR_OPTIONS).filter(([name]) => environment[name] === undefined);
  if (Bun.isStandaloneExecutable && missing.length > 0) tryRunAgainWith(Object.fromEntries(missing));
}
