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

const BANS = {
  file: "test/conformance/product/security/bans.test.ts",
  wrongResult:
    "The kernel ignores an address after a few failures, although the broker is idle. That locks out working clients behind a proxy.",
  failure: /timed out|"closed"/,
};

export const EXCUSED: { readonly release: string; readonly tests: readonly Excuse[] } = {
  release: "0.5.0",
  tests: [
    { ...BANS, title: "a banned address waits, others do not" },
    { ...BANS, title: "an address that sends no Kafka requests waits, too, where no login is asked for" },
    {
      file: "test/long/zones/zones-page.test.ts",
      title: "the commands of the page relay records between three zones, and print what it says",
      wrongResult: "Three small records go through the bucket, whose requests cost thousands of times more than the fee that they avoid.",
      failure: /relayed through the bucket +0 B/,
    },
  ],
};
