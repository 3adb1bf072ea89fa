/** The sampling profiler of the event loop's thread. `system/system-profiler.ts` implements it. */
export interface Profiler {
  readonly isRunning: boolean;
  /** Starts sampling. The profiler must not be running already. */
  start(intervalMicros: number): void;
  /** Returns the JSON text of a `.cpuprofile` file. The event loop pauses for a time that grows with the number of samples. */
  stop(): string;
}
