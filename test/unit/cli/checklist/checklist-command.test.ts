import { describe, expect, test } from "bun:test";
import { judgeChecklist, summarize } from "../../../../src/cli/checklist/checklist-command.ts";
import { type BackupFacts, type ClusterFacts, Unread } from "../../../../src/cli/checklist/facts.ts";
import { judgeCluster } from "../../../../src/client/admin/attention.ts";
import { NEWEST_FORMAT, SERVED_FORMAT } from "../../../../src/metadata/cluster-format.ts";
import { type Acl, PatternType, Permission } from "../../../../src/security/acl.ts";
import { AclResource, Operation } from "../../../../src/security/authorizer.ts";
import { type BrokerChange, makeBackup, makeBroker, makeCluster, makeMetrics } from "./ready-cluster.ts";

type Verdicts = Record<string, string>;

/** The rows that are not `ok`. */
function judge(cluster: ClusterFacts, backup: BackupFacts = makeBackup()): Verdicts {
  const rows = judgeChecklist(cluster, backup).filter(({ verdict }) => verdict !== "ok");
  return Object.fromEntries(rows.map(({ check, verdict }) => [check, verdict]));
}

const DENIED = new Unread("it needs ALTER on the cluster");
const ELSEWHERE = "s3://data/backup?endpoint=https://store";
const OWN_AUTH = "listener.name.ssl.ssl.client.auth";
const failed = (...checks: string[]): Verdicts => Object.fromEntries(checks.map((check) => [check, "failed"]));
const unknown = (...checks: string[]): Verdicts => Object.fromEntries(checks.map((check) => [check, "unknown"]));

test("the settings of the path pass", () => {
  expect(judge(makeCluster())).toEqual({});
  expect(summarize(judgeChecklist(makeCluster(), makeBackup())).exitCode).toBe(0);
});

test("brokers count by their machines", () => {
  const place = (...reports: BrokerChange["report"][]) => ({
    ...makeCluster(),
    brokers: reports.map((report, at) => makeBroker(at + 1, report && { report })),
  });
  const relays = ["a", "b", "c"].map((zone) => ({ zone, broker: 1, listeners: [], host: "relay", port: 19_100 }));
  const on = (machineId: string | null, rack = machineId) => ({ machineId, rack, relays });
  expect(judge(place(on("a"), on("a"), on("b"), on("c")))).toEqual({});
  expect(judge(place(on("a"), on("a"), on("b"), on("b")))).toEqual(failed("brokers", "zones"));
  expect(judge(place(on("a"), on("b", "a"), on("c", "a")))).toEqual(failed("zones"));
  // Three values of broker.rack do not make three zones of one machine.
  expect(judge(place(on("a"), on("a", "b"), on("a", "c")))).toEqual(failed("brokers", "zones"));
  // Brokers whose machines are unknown may share one.
  expect(judge(place(on(null, "a"), on(null, "a"), on(null, "b")))).toEqual({ ...unknown("brokers"), ...failed("zones") });
});

describe("one broker of three decides a row", () => {
  test.each<[BrokerChange, Verdicts]>([
    [{ report: { state: "silent" } }, failed("brokers", "zones")],
    [{ report: { rack: null } }, failed("zones")],
    [{ report: { rack: "zone-1" } }, failed("zones")],
    [{ report: { relays: [] } }, failed("relays")],
    [{ report: { version: "0.3.0", commit: "6f9a63ef" } }, failed("release")],
    [{ report: { version: null, commit: null } }, unknown("release")],
    [{ report: { survives: "all-machines" } }, {}],
    [{ report: { survives: "process" } }, failed("wal")],
    [{ report: { survives: "nothing", caveat: "object.store is in memory" } }, failed("wal")],
    [{ report: { survives: "all-machines", degraded: "its replica is in the cluster's bucket" } }, failed("wal")],
    [{ report: { survives: "all-machines", caveat: "not the loss of the bucket's zone" } }, unknown("wal")],
    [{ report: { caveat: "the WAL's device is in memory (tmpfs)", needsMemory: true } }, failed("wal")],
    [{ set: { "table.store": "s3://lake/weir?endpoint=http://store" } }, { "bucket tls": "warning" }],
    [{ report: { survives: null } }, unknown("wal")],
    [{ set: { "object.store": "file:/data" } }, failed("bucket")],
    [{ set: { "object.store": "memory:" } }, failed("bucket")],
    [{ set: { "object.store": "later://data/weir" } }, unknown("bucket")],
    [{ set: { "object.store": null } }, unknown("bucket", "bucket tls")],
    [{ set: { "object.store": "s3://data/weir?endpoint=https://store" } }, {}],
    [{ set: { "object.store": "s3://data/weir?region=a&endpoint=http://store" } }, { "bucket tls": "warning" }],
    [{ set: { "zone.buckets": "a=s3://fast/weir?endpoint=http://store" } }, { "bucket tls": "warning" }],
    [{ set: { "peer.listener": "" } }, failed("peer port")],
    [{ set: { "peer.listener": ":0" } }, failed("peer port")],
    [{ set: { listeners: "SASL_SSL://0.0.0.0:9092,PLAINTEXT://127.0.0.1:9093" } }, {}],
    [{ set: { listeners: "SASL_SSL://:9092,PLAINTEXT://[::]:9093" } }, failed("client tls", "client login")],
    [{ set: { listeners: "SASL_SSL://:9092,CONTROLLER://:9093", "controller.listener.names": "CONTROLLER" } }, {}],
    [{ set: { listeners: "SASL_PLAINTEXT://10.0.0.7:9092" } }, failed("client tls")],
    [{ set: { "listener.security.protocol.map": "SASL_SSL:PLAINTEXT" } }, failed("client tls", "client login")],
    [{ set: { listeners: null } }, unknown("client tls", "client login")],
    [{ set: { listeners: "SSL://:9092", "ssl.client.auth": "requested" } }, failed("client login")],
    [{ set: { listeners: "SSL://:9092", "ssl.client.auth": "required" } }, {}],
    [{ set: { listeners: "SSL://:9092", [OWN_AUTH]: "required" } }, {}],
    [{ set: { listeners: "SSL://:9092", "ssl.client.auth": "required", [OWN_AUTH]: "none" } }, failed("client login")],
    [{ set: { listeners: "SSL://:9092", "ssl.client.auth": "required" }, startSettings: DENIED }, unknown("client login")],
    [{ set: { "http.listener": "0.0.0.0:8080" } }, failed("http tls")],
    [{ set: { "http.listener": "http://127.0.0.1:8080" } }, {}],
    [{ set: { "schema.registry.listener": ":8081" } }, failed("http tls")],
    [{ set: { "console.access": "open" } }, failed("http login")],
    [{ set: { "console.access": "open", "http.listener": "" } }, {}],
    [{ set: { "authorizer.class.name": "" } }, failed("acls")],
    [{ set: { "authorizer.log.only": "true" } }, failed("acls")],
    [{ set: { "allow.everyone.if.no.acl.found": "true" } }, failed("acls")],
    [{ set: { "super.users": "User:admin; User:ANONYMOUS" } }, failed("acls")],
    [{ set: { "super.users": null } }, unknown("acls")],
    [{ metrics: makeMetrics({ files: 4_096 }) }, failed("open files")],
    [{ metrics: makeMetrics({ days: 13 }) }, failed("certificates")],
    [{ metrics: makeMetrics({ days: 7, dueDays: 5.25 }) }, {}],
    [{ metrics: makeMetrics({ days: 1, dueDays: -0.75 }) }, failed("certificates")],
    [{ set: { listeners: "SASL_PLAINTEXT://127.0.0.1:9092", "http.listener": "" }, metrics: ["process_max_fds 65536"] }, {}],
    [{ set: { listeners: "SASL_PLAINTEXT://127.0.0.1:9092" }, metrics: ["process_max_fds 65536"] }, unknown("certificates")],
    [{ metrics: makeMetrics({ days: -1 }) }, failed("certificates")],
    [{ metrics: makeMetrics({ hasRenewalFailed: true }) }, failed("certificates")],
    [{ metrics: [] }, unknown("open files", "certificates")],
    [{ metrics: DENIED }, unknown("open files", "certificates")],
  ])("%j gives %j", (change, verdicts) => {
    expect(judge(makeCluster(change))).toEqual(verdicts);
  });
});

test("a broker whose settings cannot be read makes each row about settings unknown", () => {
  const rows = ["bucket", "bucket tls", "peer port", "client tls", "client login", "http tls", "http login", "acls"];
  expect(judge(makeCluster({ settings: DENIED }))).toEqual(unknown(...rows));
  expect(judge(makeCluster({ settings: new Map() }))).toEqual(unknown(...rows));
});

test("no row is ok if nothing can be read, and each has the reason", () => {
  const cluster = { clusterId: DENIED, formatLevel: DENIED, relayFaults: DENIED, brokers: DENIED, health: DENIED, publicAcls: DENIED };
  const rows = judgeChecklist(cluster, { ...makeBackup(), newest: DENIED });
  expect(new Set(rows.map(({ verdict, detail }) => `${verdict}: ${detail}`))).toEqual(new Set([`unknown: ${DENIED.reason}`]));
  expect(summarize(rows)).toEqual({ line: `Of ${rows.length} checks, 0 failed and ${rows.length} could not be made.`, exitCode: 1 });
});

test("a fault is reported beside a broker that was not read, and a warning does not hide that broker", () => {
  const set = { "console.access": "open", "object.store": "s3://data/weir?endpoint=http://store" };
  const cluster = { ...makeCluster(), brokers: [makeBroker(1, { set }), makeBroker(2, { set }), makeBroker(3, { settings: DENIED })] };
  expect(judge(cluster)).toMatchObject({ "http login": "failed", "bucket tls": "unknown" });
  expect(judgeChecklist(cluster, undefined).find(({ check }) => check === "http login")?.detail).toBe(
    `brokers 1, 2: console.access=open; broker 3: ${DENIED.reason}`,
  );
});

describe("relays", () => {
  const findRow = (check: string, cluster: ClusterFacts) => judgeChecklist(cluster, undefined).find((row) => row.check === check);
  const withoutRelays = (set: Record<string, string | null>, formatLevel = NEWEST_FORMAT) => {
    const brokers = [1, 2].map((id) => makeBroker(id, { set, report: { relays: [] } }));
    return findRow("relays", { ...makeCluster(), brokers, formatLevel });
  };

  test("a zone without a relay is named, with the cause", () => {
    const gaps = "zone-1 has no relay for broker 2; zone-2 has no relay for broker 1";
    expect(withoutRelays({ "zone.relay": "all", "zone.relay.ports": "19100-19199" })).toMatchObject({ verdict: "failed", detail: gaps });
    expect(withoutRelays({ "zone.relay": "all", "zone.relay.ports": "" })?.detail).toBe(
      `${gaps}; brokers 1, 2: zone.relay.ports is not set`,
    );
  });

  test("relays that are turned off are a warning, and a format that is too old is named", () => {
    const remedy = expect.stringContaining("weir features upgrade weir.format=20");
    expect(withoutRelays({ "zone.relay": "none" })?.verdict).toBe("warning");
    expect(withoutRelays({ "zone.relay": null })?.verdict).toBe("unknown");
    expect(withoutRelays({ "zone.relay": "none" }, SERVED_FORMAT)).toMatchObject({ verdict: "warning", remedy });
    expect(withoutRelays({ "zone.relay": "all" }, SERVED_FORMAT)).toMatchObject({ verdict: "failed", remedy });
  });

  test("ports pass only if they were tried", () => {
    expect(judge({ ...makeCluster(), relayFaults: ["relay:19100 cannot be reached"] })).toEqual(failed("relay ports"));
    expect(judge({ ...makeCluster(), relayFaults: DENIED })).toEqual(unknown("relay ports"));
    const relays = [{ zone: "zone-2", broker: 2, listeners: ["OTHER"], host: null, port: null }];
    expect(findRow("relay ports", { ...makeCluster(), brokers: [makeBroker(1, { report: { relays } })] })?.verdict).toBe("warning");
  });
});

test("a warning alone leaves the exit code at 0", () => {
  const cluster = makeCluster({ set: { wal: "s3://other/wal?endpoint=http://store" } });
  expect(summarize(judgeChecklist(cluster, makeBackup())).exitCode).toBe(0);
});

test("an unhealthy cluster fails, and health without a broker's stats is unknown", () => {
  const ready = makeCluster();
  const withHealth = (status: "healthy" | "degraded" | "unknown", code: string): ClusterFacts => ({
    ...ready,
    health: {
      health: { status, headline: "", reasons: [] },
      attention: [{ severity: status === "degraded" ? "warning" : "info", code, message: "", remedy: null, broker: 3 }],
      findings: [],
    },
  });
  expect(judge(withHealth("degraded", "broker-lost"))).toEqual(failed("health"));
  expect(judge(withHealth("healthy", "broker-failed"))).toEqual({});
  for (const code of ["figures-partial", "findings-partial", "tables-unchecked"])
    expect(judge(withHealth("healthy", code))).toEqual(unknown("health"));
  expect(judge(withHealth("unknown", "group-stuck"))).toEqual(unknown("health"));
});

test("a finding about an application is a warning, and does not hide a problem of the cluster", () => {
  const findings = [{ severity: "warning", code: "group-stuck", message: "A group is stuck.", remedy: null, broker: null }] as const;
  const judgeWith = (offlinePartitions: number) => {
    const judgement = judgeCluster({ offlinePartitions, missing: [], findings, cluster: { brokers: [], vitals: new Map() } });
    return judgeChecklist({ ...makeCluster(), health: { ...judgement, findings } }, makeBackup()).filter(({ verdict }) => verdict !== "ok");
  };
  expect(judgeWith(0)).toMatchObject([{ check: "health", verdict: "warning", detail: expect.stringContaining("A group is stuck.") }]);
  expect(judgeWith(2)).toMatchObject([{ check: "health", verdict: "failed", detail: expect.stringContaining("no leader") }]);
});

test("all users may share a topic, but not the cluster or all topics, and anonymous clients get nothing", () => {
  const allow = (principal: string, resourceType: number, resourceName: string): Verdicts => {
    const rest = { patternType: PatternType.LITERAL, host: "*", operation: Operation.DESCRIBE, permission: Permission.ALLOW };
    const acl: Acl = { principal, resourceType, resourceName, ...rest };
    return judge({ ...makeCluster(), publicAcls: [acl] });
  };
  expect(allow("User:*", AclResource.TOPIC, "news")).toEqual({});
  expect(allow("User:*", AclResource.TOPIC, "*")).toEqual(failed("acls"));
  expect(allow("User:*", AclResource.CLUSTER, "kafka-cluster")).toEqual(failed("acls"));
  expect(allow("User:ANONYMOUS", AclResource.TOPIC, "news")).toEqual(failed("acls"));
  expect(judge({ ...makeCluster(), publicAcls: DENIED })).toEqual(unknown("acls"));
});

test.each<[string, BackupFacts, Verdicts]>([
  ["of an earlier release", makeBackup({ bucketNames: undefined }), {}],
  ["in a bucket whose name begins like the cluster's", makeBackup({}, "s3://data-backup/weir"), {}],
  ["in the cluster's bucket", makeBackup({}, "s3://data/backup"), failed("backup place")],
  ["under a second name of that bucket", { ...makeBackup(), hasCluster: true }, failed("backup place")],
  ["in a bucket of the same name at another store", makeBackup({}, ELSEWHERE), {}],
  ["there, if it cannot be listed", { ...makeBackup({}, ELSEWHERE), hasCluster: DENIED }, unknown("backup place")],
  ["in a bucket of another name that cannot be listed", { ...makeBackup(), hasCluster: DENIED }, { "backup place": "warning" }],
  ["that lacks an object", makeBackup({ sample: { objects: 1, fault: "data/1 is missing" } }), failed("backup age")],
  ["whose objects cannot be read", makeBackup({ sample: DENIED }), unknown("backup age")],
  ["whose newest manifest is damaged", makeBackup({ hasDamagedSuccessor: true }), failed("backup age")],
  ["in a folder", makeBackup({}, "file:/backup"), failed("backup place")],
  ["without a point", { ...makeBackup(), newest: null }, failed("backup age")],
  ["three hours old", makeBackup({ ageMs: 3 * 3_600_000 }), failed("backup age")],
  ["from the future", makeBackup({ ageMs: -3 * 3_600_000 }), failed("backup age")],
  ["of another cluster", makeBackup({ clusterId: "theirs" }), failed("backup age")],
  ["of a copy of the bucket", makeBackup({ bucketNames: ["s3://copy/weir"] }), failed("backup age")],
  ["that cannot be read", { ...makeBackup(), newest: DENIED }, unknown("backup age")],
])("the rows judge a backup %s", (_, backup, verdicts) => {
  expect(judge(makeCluster(), backup)).toEqual(verdicts);
});

test("a cluster does not pass if no backup is named", () => {
  expect(summarize(judgeChecklist(makeCluster(), undefined)).exitCode).toBe(1);
});
