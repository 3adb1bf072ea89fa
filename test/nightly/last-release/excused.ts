/**
 * The tests of the last release that may fail. Each expects a wrong result, or a behaviour that was changed on purpose and breaks no
 * program. In any other case, change the product instead. `unit/scripts/last-release.test.ts` checks the reasons.
 *
 * Empty the list when a release is added to `src/cluster/releases.ts`.
 */

interface FailingTest {
  readonly file: string;
  /** With its groups, as in "group > title". */
  readonly title: string;
  /** It matches the message of the failure. Any other failure of the test is not excused. */
  readonly failure: RegExp;
}

interface WrongResult {
  /** What the test expects, and why that is wrong. */
  readonly wrongResult: string;
  readonly changedOnPurpose?: never;
}

interface ChangedOnPurpose {
  /** At least six words that announce the change, quoted exactly from the unreleased section of CHANGELOG.md. */
  readonly changedOnPurpose: string;
  readonly wrongResult?: never;
}

export type Reason = WrongResult | ChangedOnPurpose;
export type Excuse = FailingTest & Reason;

export const EXCUSED: { readonly release: string; readonly tests: readonly Excuse[] } = {
  release: "0.6.0",
  tests: [
    {
      file: "test/conformance/product/durability/wal-abandon.test.ts",
      title: "a single broker goes on without the WAL that it has lost",
      failure: /Expected: 0\s+Received: 1/,
      wrongResult:
        "It expects exit code 0 from a broker whose earlier WAL is missing. That code says that the machine's volumes may be deleted.",
    },
  ],
};
