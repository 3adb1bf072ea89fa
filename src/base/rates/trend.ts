/**
 * The last hour of one number, in steps of 30 s. It has no timer, and takes 480 bytes from its first value that is not 0.
 *
 * A list of steps ends with the present step, and leaves out the zeros at its start. So the lists of several brokers add up from their
 * ends, and their clocks need not agree.
 */

export const TREND_STEP_MS = 30_000;
export const TREND_STEPS = 120;

/** Times are by the monotonic clock, and must not go back. */
export class Trend {
  /** The last value belongs to `#step`. */
  #values: Float32Array | undefined;
  #step = 0;
  /** The value with which a step begins. */
  #level = 0;

  /** For a count, such as errors. */
  add(atMs: number, amount: number): void {
    if (amount !== 0) this.#advance(atMs)[TREND_STEPS - 1]! += amount;
  }

  /** For a level that stays until it is set again, such as open connections. A step keeps its highest level. */
  set(atMs: number, level: number): void {
    const values = this.#advance(atMs);
    values[TREND_STEPS - 1] = Math.max(values[TREND_STEPS - 1]!, level);
    this.#level = level;
  }

  /** Returns the steps up to that of `atMs`, oldest first. */
  list(atMs: number): number[] {
    const values = this.#values === undefined ? [] : [...this.#advance(atMs)];
    const first = values.findIndex((value) => value !== 0);
    return first < 0 ? [] : values.slice(first).map((value) => Math.round(value * 100) / 100);
  }

  #advance(atMs: number): Float32Array {
    const step = Math.floor(atMs / TREND_STEP_MS);
    const passed = this.#values === undefined ? 0 : Math.min(TREND_STEPS, step - this.#step);
    this.#values ??= new Float32Array(TREND_STEPS);
    if (passed > 0) this.#values.copyWithin(0, passed).fill(this.#level, TREND_STEPS - passed);
    this.#step = step;
    return this.#values;
  }
}

export const sumSteps = (steps: readonly number[]): number => steps.reduce((sum, value) => sum + value, 0);

/** Combines lists of steps that end at the same time. By default it adds them. The result has at least `minLength` steps. */
export function combineSteps(lists: readonly (readonly number[])[], minLength = 0, combine = (a: number, b: number) => a + b): number[] {
  const length = lists.reduce((most, list) => Math.max(most, list.length), minLength);
  return Array.from({ length }, (_, at) => lists.reduce((value, list) => combine(value, list[at - length + list.length] ?? 0), 0));
}
