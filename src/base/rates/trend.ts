/**
 * Records the last hour of one metric, as 120 steps of 30 s each. It needs no timer. It takes 480 bytes once it has recorded something.
 *
 * The list of steps that it returns ends with the current step, and omits leading zeros. So the lists of several brokers can be aligned at
 * their ends and added up, even if their clocks differ.
 */

export const TREND_STEP_MS = 30_000;
export const TREND_STEPS = 120;

/**
 * The last hour of one metric, in steps of 30 s. The times that are passed to its methods are by the monotonic clock, and must not
 * decrease.
 */
export class Trend {
  /** The value of each 30 s step, oldest first. The last entry belongs to the step with the number `#step`. */
  #values: Float32Array | undefined;
  #step = 0;
  /** The initial value of each new 30 s step. It is the level that was last passed to `set`, or 0 for a counter. */
  #level = 0;

  /** Adds `amount` to the 30 s step that contains `atMs`. Use it for metrics that count events, such as errors. */
  add(atMs: number, amount: number): void {
    if (amount !== 0) this.#advance(atMs)[TREND_STEPS - 1]! += amount;
  }

  /**
   * Records the current value of a gauge, such as the number of open connections. The value persists until it is set again. Each 30 s step
   * keeps the highest value that it has seen.
   */
  set(atMs: number, level: number): void {
    const values = this.#advance(atMs);
    values[TREND_STEPS - 1] = Math.max(values[TREND_STEPS - 1]!, level);
    this.#level = level;
  }

  /** Returns the metric's value for each 30 s interval, oldest first. The last interval is the one that contains `atMs`. */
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
