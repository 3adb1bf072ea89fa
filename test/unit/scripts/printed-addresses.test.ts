/** Released executables, packages and alert rules name pages of the manual. They cannot be changed, so these addresses must stay. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { targetExists } from "../../support/page-links.ts";
import { repositoryRoot } from "../../support/tools.ts";

/** The pages that releases 0.1.0 to 0.6.0 name, each with its anchors. A message that quotes a heading counts as an anchor. */
const PRINTED: Readonly<Record<string, string>> = {
  "README.md": "",
  "alerts.md": `
    application-finding application-state-full backup-old balancer-churn broker-cannot-use-the-store broker-down broker-saturated
    broker-silent broker-slow broker-unreachable certificates clock credentials-not-renewed dead-letters dead-letters-dropped descriptors
    device-failing device-hung error-responses event-loop-busy fenced group-lagging held-partitions imbalance keys-for-tokens lease-lost
    link-backfill-stalled link-loss-window link-offsets-skipped link-problem link-source-in-use many-ranges memory-budget-waiting
    merging-behind mirror-degraded no-brokers offline-partitions old-unfinished-records page-undeletable page-unreadable
    partitions-failing records-rescued relayed-bytes-cross-zones request-errors scaling-figures-missing side-not-fast side-stalled
    store-fault store-unavailable suspicions table-gap table-lagging table-stopped takeovers too-few-brokers upload-backlog volume-limited
    wal-full work-stalled`,
  "applications.md": "",
  "aws.md": "",
  "checklist.md": "",
  "clouds.md": "a-pool-of-ebs-volumes aws sse-kms",
  "cluster.md": "choose-a-wal",
  "configuration.md": "the-largest-record-batch",
  "cost.md": "",
  "failures.md": "a-full-bucket",
  "installation.md": "in-a-container",
  "kubernetes.md": "upgrades",
  "metrics.md": "",
  "one-machine.md": "",
  "operations.md": `
    certificates clock descriptors device-failing device-hung fenced held-partitions keys-for-tokens lose-a-broker
    memory-budget-waiting request-errors store-unavailable upload-backlog wal-full`,
  "production.md": "7-back-up in-a-container",
  "restore.md": "rescued-records restore-one-topic transactions",
  "scaling.md": "node-ids several-brokers-on-one-machine",
  "security.md": "http introduce-acls-on-a-running-cluster secrets-outside-the-configuration",
  "spot.md": "",
  "testing-with-weir.md": "if-port-8080-is-in-use",
  "tls.md": "http",
  "volumes.md": "",
  "wal.md": "choose-a-wal the-limits-of-a-volume",
};

test("every address of the manual that a release prints exists", () => {
  const addresses = Object.entries(PRINTED).flatMap(([page, anchors]) => [
    page,
    ...(anchors.match(/\S+/g) ?? []).map((anchor) => `${page}#${anchor}`),
  ]);
  expect(addresses).toContain("alerts.md#wal-full");
  expect(addresses.filter((address) => !targetExists(join(repositoryRoot, "docs", address)))).toEqual([]);
});
