/**
 * Assertions stay on in production. A failed one is a *bug* (CONTRIBUTING.md, "Errors"): it ends the process,
 * because going on with broken invariants could harm acknowledged records.
 */
export class AssertionFailure extends Error {
  override readonly name = "AssertionFailure";
}

/**
 * Throws an AssertionFailure if the condition is false. A template string in `message` is built at every call, even when the assertion
 * holds. So on the data path, pass the values that explain a failure as `first` and `second` instead.
 */
export function assert(condition: boolean, message: string, first?: number | string, second?: number): asserts condition {
  if (condition) return;
  throw new AssertionFailure(first === undefined ? message : `${message}: ${first}${second === undefined ? "" : `, ${second}`}`);
}

/**
 * Asserts that a number which Weir has computed is an integer in [0, 2^53). Numbers from clients are checked when they are decoded instead.
 */
export function assertSafe(value: number, name: string): number {
  if (!Number.isSafeInteger(value) || value < 0) throw new AssertionFailure(`${name} is not a safe non-negative integer: ${value}`);
  return value;
}
