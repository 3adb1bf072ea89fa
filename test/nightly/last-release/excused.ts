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

export const EXCUSED: { readonly release: string; readonly tests: readonly Excuse[] } = {
  release: "0.4.0",
  tests: [
    {
      file: "test/conformance/product/console/lag.test.ts",
      title: "the oldest unread record is found in the bucket, and a hanging transaction is named and aborted",
      wrongResult: "It expects a warning for deleted records of a group without members. Such a group may simply have ended.",
      failure: /The brokers are healthy, but an application needs attention/,
    },
  ],
};
