/**
 * Measures a sandboxed child process against its limits: the processor time of its current step of work, and its resident memory. The
 * caller decides when to check, kills the process, and finds the cause.
 */
import type { ConfinedProcess } from "./confined-process.ts";

type Measured = Pick<ConfinedProcess, "readProcessorMs" | "readMemoryBytes">;

export class Watchdog {
  /** The processor time of the process at the last check. */
  processorMs = 0;
  readonly #process: Measured;
  #stepStartMs: number | undefined;

  constructor(process: Measured) {
    this.#process = process;
  }

  /**
   * Begins a new step of work, with a new allowance of CPU time. `startMs` is the process's CPU time at its start. Without it the step
   * counts from the next check, so a short step costs no read of /proc.
   */
  beginStep(startMs?: number): void {
    this.#stepStartMs = startMs;
  }

  /** Returns which limit is exceeded, if any. `fallbackMs` replaces the CPU time if the system does not report it. */
  check(stepLimitMs: number, memoryBytes: number, fallbackMs = this.processorMs): "time" | "memory" | undefined {
    this.processorMs = this.#process.readProcessorMs() ?? fallbackMs;
    this.#stepStartMs ??= this.processorMs;
    if (this.processorMs - this.#stepStartMs > stepLimitMs) return "time";
    return this.#process.readMemoryBytes() > memoryBytes ? "memory" : undefined;
  }
}
