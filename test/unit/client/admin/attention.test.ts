import { expect, test } from "bun:test";
import { judgeCluster } from "../../../../src/client/admin/attention.ts";
import type { BrokerReportFields } from "../../../../src/protocol/broker-report.ts";
import type { BrokerFailure } from "../../../../src/protocol/report-schemas.ts";
import { HEALTHY_VITALS, SERVING_BROKER } from "../../support/reports.ts";

function judge(broker: Partial<BrokerReportFields>, vitals = {}, { offlinePartitions = 0 } = {}): string {
  const brokers = [{ ...SERVING_BROKER, ...broker }];
  const ofBroker = { ...HEALTHY_VITALS, ...vitals };
  const { health, attention } = judgeCluster({
    offlinePartitions,
    missing: [],
    cluster: { brokers, vitals: new Map([[1, ofBroker]]) },
  });
  return [health.status, ...attention.map(({ code }) => code)].join(" ");
}

test("the most severe finding comes first, and decides the health", () => {
  expect(judge({})).toBe("healthy");
  expect(judge({ marks: ["operator"] })).toBe("healthy broker-kept-empty");
  expect(judge({ degraded: "its holder is down" }, { walUsedBytes: 80 })).toBe("degraded wal-degraded wal-filling");
  expect(judge({ marks: ["slow"] }, { conditions: { problems: [{ text: "storage is full" }], warnings: [{ text: "x" }] } })).toBe(
    "unhealthy broker-unready broker-slow broker-warning",
  );
  expect(judge({}, { conditions: { problems: [{ text: "x", cause: "store" }], warnings: [] }, isReady: true })).toBe(
    "unhealthy broker-unready",
  );
  const dead = {
    state: "silent",
    takeover: { phase: "evacuating", by: 2, attempt: 1 },
    waiting: [{ walId: "w", partitions: 3, wait: { cause: "silent" } }],
  } as const;
  expect(judge(dead, {}, { offlinePartitions: 3 })).toBe("unhealthy partitions-offline wal-awaited broker-silent takeover");
});

test("a broker with the mark of a fault needs attention, and one that only misses clients does not", () => {
  for (const mark of ["unwritable", "unreadable", "unreachable", "keyless"])
    expect(judge({ marks: [mark] })).toBe(`degraded broker-${mark}`);
  expect(judge({ marks: ["unproven"] })).toBe("healthy broker-unproven");
});

test("a broker that weir restore has stopped is not said to have a WAL in memory", () => {
  expect(judge({ survives: "nothing" })).toBe("healthy wal-volatile");
  expect(judge({ survives: "nothing", state: "stopped" })).toBe("healthy");
});

test("a degraded mirror of which its broker warns is listed once", () => {
  const conditions = { problems: [], warnings: [{ text: "x", cause: "side-fallback" }] };
  expect(judge({ degraded: "it uses the bucket" }, { warnings: ["x"], conditions })).toBe("degraded broker-warning");
});

test("a stuck application does not get the headline of a lost broker", () => {
  const finding = (code: string) => ({ severity: "warning", code, message: "", remedy: null, broker: null }) as const;
  const lost = { broker: 3, status: "lost", message: "", atMs: 0, isRecent: true } as BrokerFailure;
  const headline = (codes: string[], failures: BrokerFailure[] = []) =>
    judgeCluster({ offlinePartitions: 0, missing: [], findings: codes.map(finding), cluster: { brokers: [], failures, vitals: new Map() } })
      .health.headline;
  expect(headline([])).toBe("The cluster is healthy");
  expect(headline(["group-stuck", "table-stopped"])).toBe("The brokers are healthy, but an application needs attention");
  expect(headline(["table-stopped"])).toBe("The brokers are healthy, but a table needs attention");
  expect(headline(["group-stuck"], [lost])).toBe("The cluster is degraded");
});

test("an application's warning does not degrade the cluster, and a table's does", () => {
  const judgeWith = (code: string) => {
    const findings = [{ severity: "warning", code, message: "m", remedy: null, broker: null }] as const;
    const { health, attention } = judgeCluster({
      offlinePartitions: 0,
      missing: [],
      findings,
      cluster: { brokers: [], vitals: new Map() },
    });
    return [health.status, health.reasons, attention.length];
  };
  expect(judgeWith("group-stuck")).toEqual(["healthy", [], 1]);
  expect(judgeWith("table-stopped")).toEqual(["degraded", ["m"], 1]);
});

test("the note on a WAL in memory does not promise that --memory keeps uploaded records", () => {
  const brokers: BrokerReportFields[] = [{ ...SERVING_BROKER, survives: "nothing" }];
  const { attention } = judgeCluster({ offlinePartitions: 0, missing: [], cluster: { brokers, vitals: new Map() } });
  expect(attention[0]?.remedy).toContain("With --memory, any stop loses all");
});

test("an unfinished restore degrades the cluster, with its topic and a remedy", () => {
  const restoring = [..."abcdefg"];
  const { health, attention } = judgeCluster({ offlinePartitions: 0, restoring, missing: [], cluster: { brokers: [], vitals: new Map() } });
  expect(health).toMatchObject({ status: "degraded", headline: "The cluster is degraded" });
  expect(attention.map(({ topic }) => topic)).toEqual([..."abcde"]);
  expect(attention[0]).toMatchObject({ code: "topic-restoring", remedy: expect.stringContaining("weir restore --topic") });
  expect(attention.at(-1)?.message).toEndWith("In all, 7 restores are not finished.");
});

test("the headline does not vouch for a broker that has not responded", () => {
  const missing = [{ id: 1, reason: "it does not respond" }];
  const { health } = judgeCluster({ offlinePartitions: 0, missing, cluster: { brokers: [SERVING_BROKER], vitals: new Map() } });
  expect(health.headline).toBe("The brokers that have responded are healthy");
});

test("an outage of the object store has a remedy", () => {
  const problems = [{ text: "the object store is unavailable: Slow down.", cause: "store" }] as const;
  const ofBroker = { ...HEALTHY_VITALS, conditions: { problems, warnings: [] } };
  const { attention } = judgeCluster({
    offlinePartitions: 0,
    missing: [],
    cluster: { brokers: [SERVING_BROKER], vitals: new Map([[1, ofBroker]]) },
  });
  expect(attention).toMatchObject([{ message: expect.stringMatching(/Slow down\.$/), remedy: expect.stringContaining("weir doctor") }]);
});
