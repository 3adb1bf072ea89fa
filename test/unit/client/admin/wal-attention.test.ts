import { expect, test } from "bun:test";
import { judgeCluster } from "../../../../src/client/admin/attention.ts";
import { showBroker, showFinding } from "../../../../src/client/bug-report/harmless-state.ts";
import type { BrokerReportFields } from "../../../../src/protocol/broker-report.ts";
import type { ConditionCause } from "../../../../src/protocol/causes/conditions.ts";
import type { VitalFields } from "../../../../src/protocol/stats-report.ts";
import type { WalWait } from "../../../../src/protocol/waits/wal-wait.ts";
import { HEALTHY_VITALS, SERVING_BROKER } from "../../support/reports.ts";

const BROKER = { ...SERVING_BROKER, walId: "w" };
const TROUBLE = { code: "wal-not-reachable", message: "secret words", remedy: "correct the URL", isRetryable: false };

function judge(broker: Partial<BrokerReportFields>, vitals: Partial<VitalFields> = {}) {
  const all = new Map([[1, { ...HEALTHY_VITALS, ...vitals }]]);
  const { health, attention } = judgeCluster({
    offlinePartitions: 0,
    missing: [],
    cluster: { brokers: [{ ...BROKER, ...broker }], vitals: all },
  });
  expect(health.status).not.toBe("healthy");
  return attention[0]!;
}

const waitFor = (wait: WalWait) => ({ waiting: [{ walId: "w", partitions: 2, wait }] });

test.each<[WalWait, string]>([
  [{ cause: "silent" }, "by itself within seconds"],
  [{ cause: "starting" }, "by itself when it has opened its WAL"],
  [{ cause: "suspicion", by: 2, leftMs: 9_100 }, "by itself in 10 s"],
  [{ cause: "due", by: 2, leftMs: 1 }, "by itself in 1 s"],
  [{ cause: "recovering", by: null }, "by itself when its records are uploaded"],
  [{ cause: "second-side", by: 2, missing: "device", isTorn: true, leftMs: 30_000 }, "by itself in at most 30 s"],
  [{ cause: "failed", by: 2, trouble: { ...TROUBLE, isRetryable: true }, leftMs: 4_000 }, "retried in about 4 s"],
  [{ cause: "failed", by: null, trouble: null, leftMs: null }, "retried within 30 s"],
  [{ cause: "unassigned" }, "by itself within 15 s"],
  [{ cause: "unreported", by: 2 }, "repeated until it succeeds"],
  [{ cause: "store-unavailable", by: 2 }, "Restore the access"],
  [{ cause: "unwritable", by: 2 }, "when that broker can write again"],
])("a wait that needs no volume does not ask for one: %j", (wait, end) => {
  const { remedy } = judge(waitFor(wait));
  expect(remedy).toContain(end);
  expect(remedy).not.toMatch(/abandon|evacuate|volume/);
});

test("a failure that no retry fixes has its remedy and the last resort, and a bug report leaves its text out", () => {
  const broker = waitFor({ cause: "failed", by: 2, trouble: TROUBLE, leftMs: 0 });
  const finding = judge(broker);
  expect(finding.message).toEndWith("Broker 2 has failed to recover its WAL: secret words.");
  expect(finding.remedy).toMatch(/fails until the cause is fixed\. Correct the URL\. .*weir wal abandon w/);
  expect(JSON.stringify([showFinding(finding), showBroker({ ...BROKER, ...broker })])).not.toContain("secret");
});

test("a cause of a later release gets advice that holds for every cause", () => {
  expect(judge(waitFor({ cause: "new" } as unknown as WalWait)).remedy).toContain("by itself if a running broker can read that WAL");
});

test("a degraded WAL and partitions that are not open say how that ends", () => {
  const ofSide = (cause: ConditionCause) =>
    judge({}, { warnings: ["x"], conditions: { problems: [], warnings: [{ cause, text: "x" }] } }).remedy;
  expect(ofSide("side-stalled")).toContain("until the replica has moved");
  expect(ofSide("side-fallback")).toContain("moves back by itself");
  expect(ofSide("side-stuck")).toContain("keeps trying");
  expect(judge({ degraded: "x", degradation: "same-zone" }).remedy).toContain("does not end by itself");
  expect(judge({}, { recovered: { unopened: 3, held: 0 } }).remedy).toContain("ends by itself");
  expect(judge({}, { recovered: { unopened: 0, held: 1 } }).remedy).toContain("does not end by itself");
});
