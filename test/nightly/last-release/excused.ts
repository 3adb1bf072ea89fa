/**
 * The tests of the last release that may fail, because they expect a wrong result. If a result was correct, change the product instead.
 * Empty the list when a release is added to `src/cluster/releases.ts`.
 */

export interface Excuse {
  readonly file: string;
  /** With its groups, as in "group > title". */
  readonly title: string;
  /** What the test expects, and why that is wrong. */
  readonly wrongResult: string;
  /** It matches the message of the failure. Any other failure of the test is not excused. */
  readonly failure: RegExp;
}

export const EXCUSED: { readonly release: string; readonly tests: readonly Excuse[] } = { release: "0.6.0", tests: [] };
