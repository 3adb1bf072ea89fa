/** The facts of a cluster that passes the checklist, with the settings of docs/production.md. */
import type { BackupFacts, BrokerFacts, ClusterFacts, NewestPoint } from "../../../../src/cli/checklist/facts.ts";
import { SETTINGS } from "../../../../src/config/settings.ts";
import { parseObjectStore } from "../../../../src/config/storage-urls.ts";
import { NEWEST_FORMAT } from "../../../../src/metadata/cluster-format.ts";
import type { BrokerReportFields } from "../../../../src/protocol/broker-report.ts";
import { readPage } from "../../../support/manual.ts";
import { load } from "../../config/config-rig.ts";

const [, properties = ""] = /weir\.properties <<END\n(.*?)\nEND/s.exec(readPage("production.md")) ?? [];
const ofPage = properties
  .replace("DATA-BUCKET", "data")
  .split("\n")
  .map((line) => [line.slice(0, line.indexOf("=")), line.slice(line.indexOf("=") + 1)] as const);
const withoutTls = ofPage.map((entry) => entry.join("=").replace("SASL_SSL", "PLAINTEXT").replace("https://", ""));
const { config } = load({ lines: withoutTls.filter((line) => !line.startsWith("ssl.")), inMemory: false });
const defaults = [...SETTINGS.keys()].map((name) => [name, config.find(name) ?? ""] as const);

import { RENEWAL_DAYS } from "../../../../src/security/certificate-dates.ts";
import { SERVING_BROKER } from "../../support/reports.ts";

const RELAY_PORT = { listeners: ["SASL_SSL"], host: "relay", port: 19_100 };

export interface BrokerChange extends Partial<Omit<BrokerFacts, "report">> {
  readonly set?: Readonly<Record<string, string | null>>;
  readonly report?: Partial<BrokerReportFields>;
}

export function makeMetrics({
  files = 1_048_576,
  days = 300,
  dueDays = days - RENEWAL_DAYS,
  hasRenewalFailed = false,
}: Partial<Record<"files" | "days" | "dueDays", number> & { hasRenewalFailed: boolean }> = {}): string[] {
  return [
    `weir_certificate_renewal_due_seconds{listener="SASL_SSL"} ${dueDays * 86_400}`,
    `process_max_fds ${files}`,
    'weir_certificate_expiry_seconds{listener="http"} 31536000',
    `weir_certificate_expiry_seconds{listener="SASL_SSL"} ${days * 86_400}`,
    `weir_certificate_renewal_failed{listener="SASL_SSL"} ${Number(hasRenewalFailed)}`,
  ];
}

export function makeBroker(id: number, { set = {}, report, ...others }: BrokerChange = {}): BrokerFacts {
  const given = new Map<string, string | null>([...ofPage, ...Object.entries(set)]);
  const wal = { wal: "file:/var/lib/weir/wal", walId: `wal-${id}`, survives: "zone", caveat: null, degraded: null } as const;
  return {
    report: {
      ...SERVING_BROKER,
      id,
      machineId: `machine-${id}`,
      rack: `zone-${id}`,
      version: "0.4.0",
      commit: "0123abcd",
      ...wal,
      relays: [1, 2, 3].flatMap((broker) => (broker === id ? [] : { zone: `zone-${broker}`, broker, ...RELAY_PORT })),
      ...report,
    },
    // As in DescribeConfigs, the keys of one listener are missing.
    settings: new Map([...defaults, ...[...given].filter(([name]) => SETTINGS.has(name))]),
    startSettings: given,
    metrics: makeMetrics(),
    ...others,
  };
}

/** `third` changes only the last broker, so a check that looks at one broker misses it. */
export function makeCluster(third: BrokerChange = {}): ClusterFacts {
  return {
    clusterId: "ours",
    formatLevel: NEWEST_FORMAT,
    relayFaults: [],
    brokers: [makeBroker(1), makeBroker(2), makeBroker(3, third)],
    health: { health: { status: "healthy", headline: "The cluster is healthy", reasons: [] }, attention: [], findings: [] },
    publicAcls: [],
  };
}

export function makeBackup(point: Partial<NewestPoint> = {}, url = "s3://vault/backup"): BackupFacts {
  const whole = { objects: 9, sample: { objects: 9, fault: undefined }, hasDamagedSuccessor: false };
  const newest = { number: 7, ageMs: 60_000, clusterId: "ours", bucketNames: ["s3://data/weir"], ...whole, ...point };
  return { place: parseObjectStore(url, "the test"), hasCluster: false, newest };
}
