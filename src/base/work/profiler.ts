/** The sampling profiler of the event loop's thread. `system/system-profiler.ts` implements it. */
export interface Profiler {
  readonly isRunning: boolean;
  /** It must not be running. */
  start(intervalMicros: number): void;
  /** Returns the JSON text of a `.cpuprofile` file. The event loop pauses for a time that grows with the number of samples. */
  stop(): string;
}
