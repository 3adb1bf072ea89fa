/**
 * The evidence for the rows under "Needs action" in CHANGELOG.md. `unit/scripts/changelog.test.ts` checks it.
 *
 * A result is wrong if it contradicts the manual of the release that gave it. So each row with "Corrected wrong result:" quotes that
 * manual here. The test reads the page from the release's commit, so a promise cannot be written afterwards.
 */

export interface Correction {
  /** The version that corrects the result. The page is that of the release before it. */
  readonly version: string;
  /** The first cell of the row. */
  readonly row: string;
  readonly page: string;
  /** The words of the page that the old result contradicts. */
  readonly promise: string;
}

const DOCTOR = { page: "docs/cli.md", promise: "check a broker's configuration: device, bucket, clock, permissions, addresses" };

export const CORRECTIONS: readonly Correction[] = [
  {
    version: "0.7.0",
    row: "a broker that cannot read its keys for OAUTHBEARER",
    page: "docs/operations.md",
    promise: "| `/readyz?strict` | all its work succeeds too.",
  },
  {
    version: "0.7.0",
    row: "a tool that reads the replicas of relayed topics",
    page: "docs/differences.md",
    promise: "A partition lists its leader first, then other running brokers up to that factor",
  },
  {
    version: "0.7.0",
    row: "a script that stops a broker whose earlier WAL is missing",
    page: "docs/operations.md",
    promise: "| 0 | The broker has drained, and nothing depends on the WAL's device.",
  },
  {
    version: "0.6.0",
    row: "a script that reads the exit code of `weir start`",
    page: "docs/operations.md",
    promise: "| 0 | The broker has drained, and nothing depends on the WAL's device. |",
  },
  { version: "0.6.0", row: "`brokers=N` with `node.id`", ...DOCTOR },
  {
    version: "0.5.0",
    row: "a script that runs `weir bench`",
    page: "docs/bench.md",
    promise: "| `truncated` | Records that were read are no longer in the log. |",
  },
  { version: "0.5.0", row: "a script that runs `weir doctor`", ...DOCTOR },
  {
    version: "0.5.0",
    row: "a script that runs `weir cluster checklist`",
    page: "docs/checklist.md",
    promise: "The [backup](restore.md#backups) is in another bucket than the cluster.",
  },
  {
    version: "0.5.0",
    row: "an alert on the cluster's health",
    page: "docs/console.md",
    promise: "`weir cluster` prints the health and what needs attention",
  },
  {
    version: "0.5.0",
    row: "a script that reads the code of an error",
    page: "docs/alerts.md",
    promise: "`store-unavailable`: the store returns 503 or 500.",
  },
  { version: "0.5.0", row: "a program that creates links over HTTP", page: "docs/http-api.md", promise: "Retry after status 429 or 503." },
  {
    version: "0.4.0",
    row: "a backup of a cluster that you move to another bucket",
    page: "docs/restore.md",
    promise: "A point is a snapshot of the cluster, with everything that its brokers have uploaded.",
  },
  {
    version: "0.4.0",
    row: "a script that runs `weir group list` or `weir transaction list` during a failover",
    page: "docs/cli.md",
    promise: "Exit codes are 0 for success, 1 for a failure",
  },
];

/** These releases changed behaviour that was not wrong, and their rows say "Changed behaviour:". No later release may. */
export const RELEASES_WITH_BREAKS: readonly string[] = ["0.4.0", "0.5.0"];
