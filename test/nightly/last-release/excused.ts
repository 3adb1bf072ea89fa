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

const READY_WITHOUT_KEYS = {
  failure: /weir was not ready after \d+ ms.*oauth\.keys-failed/s,
  wrongResult: "It waits for /readyz?strict of a broker that has no keys for OAUTHBEARER. That broker cannot check any token.",
};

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
    {
      file: "test/conformance/product/bug-report/secrets.test.ts",
      title: "a report has no secret, also while the bucket, a catalog, an issuer and a link fail",
      ...READY_WITHOUT_KEYS,
      // Its debug log is long, and the failure quotes only the end.
      failure: /weir was not ready after \d+ ms/,
    },
    {
      file: "test/long/security/certificate-checks.test.ts",
      title:
        "certificates of servers (skipped if dist/weir is not built; needs openssl and a JDK's keytool) > the JWKS server, the token endpoint and a broker with JKS stores",
      ...READY_WITHOUT_KEYS,
    },
    {
      file: "test/long/security/tokens.test.ts",
      title: "an issuer that is down at the start refuses its own listener's clients only, until its keys can be read",
      ...READY_WITHOUT_KEYS,
    },
  ],
};
