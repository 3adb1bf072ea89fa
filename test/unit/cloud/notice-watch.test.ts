import { expect, test } from "bun:test";
import { Trouble } from "../../../src/base/trouble.ts";
import type { Notice, NoticeSource } from "../../../src/cloud/cloud.ts";
import { NoticeWatch } from "../../../src/cloud/notice-watch.ts";
import { PrometheusMetrics } from "../../../src/telemetry/prometheus-metrics.ts";
import { ManualClock } from "../support/manual-clock.ts";
import { RecordingLogger } from "../support/recording-telemetry.ts";

const SPOT: Notice = { kind: "spot", reason: "preempted", leftMs: 30_000 };
const FAILURE = new Trouble({ code: "cloud-bad-answer", message: "nonsense", retryable: true });

function begin(first: readonly Notice[] | Trouble, ...others: NoticeSource[]) {
  const [clock, logger, metrics] = [new ManualClock(), new RecordingLogger(), new PrometheusMetrics()];
  const service = { answer: first, readCount: 0 };
  const source: NoticeSource = async () => {
    service.readCount++;
    if (service.answer instanceof Trouble) throw service.answer;
    return service.answer;
  };
  const onBug = (error: unknown): void => expect.unreachable(String(error));
  const watch = new NoticeWatch({ name: "gcp", sources: [source, ...others] }, { clock, logger, metrics, onBug });
  const pass = async (seconds: number): Promise<void> => {
    await clock.endTurn();
    for (let second = 0; second < seconds; second++) await clock.advance(1_000);
  };
  return { watch, service, logger, metrics, pass };
}

test("a source is read once a second until the close, and a notice keeps the end of its first read", async () => {
  const { watch, service, logger, metrics, pass } = begin([SPOT]);
  await pass(5);
  expect([service.readCount, watch.due?.endsMs]).toEqual([6, 30_000]);
  expect(await metrics.render()).toContain('weir_cloud_notice{kind="spot"} 1');
  service.answer = [];
  await pass(1);
  expect([watch.due, logger.names()]).toEqual([undefined, ["cloud.notice", "cloud.notice-gone"]]);
  watch.close();
  await pass(3);
  expect(service.readCount).toBe(7);
});

test("failed reads are no notice, and are logged once and counted", async () => {
  const { watch, service, logger, metrics, pass } = begin(FAILURE);
  await pass(2);
  service.answer = [];
  await pass(2);
  expect([watch.due, logger.names()]).toEqual([undefined, ["cloud.unreadable", "cloud.readable"]]);
  expect(await metrics.render()).toContain("weir_cloud_read_failures_total 3");
});

test("failed reads withdraw a notice only a minute after its end", async () => {
  const { watch, service, pass } = begin([SPOT]);
  service.answer = FAILURE;
  await pass(89);
  expect(watch.due).toBeDefined();
  await pass(1);
  expect(watch.due).toBeUndefined();
});

test("a source that takes two minutes delays a start by a second, and no other source", async () => {
  const { watch, service, pass } = begin([], () => new Promise(() => {}));
  await pass(0);
  expect(Bun.peek.status(watch.whenRead)).toBe("pending");
  service.answer = [SPOT];
  await pass(1);
  expect([Bun.peek.status(watch.whenRead), watch.due?.kind]).toEqual(["fulfilled", "spot"]);
});

test("maintenance is due a minute before its time and wins over a pause, and a recommendation is never due", async () => {
  const { watch, pass } = begin([
    { kind: "rebalance", reason: "advice", leftMs: 1_000 },
    { kind: "pause", reason: "freeze", leftMs: 62_000 },
    { kind: "maintenance", reason: "reboot", leftMs: 63_000 },
  ]);
  const seen = [];
  for (let second = 0; second < 3; second++) {
    await pass(1);
    seen.push(watch.due?.kind);
  }
  expect([seen, watch.recommendation?.kind]).toEqual([[undefined, "pause", "maintenance"], "rebalance"]);
});

test("a path that the service does not have is reported once, and read ever more rarely", async () => {
  const { watch, service, logger, metrics, pass } = begin(new Trouble({ code: "cloud-no-notices", message: "404", retryable: false }));
  await pass(100);
  await watch.whenRead;
  expect({ reads: service.readCount, events: logger.names() }).toEqual({ reads: 6, events: ["cloud.unreadable"] });
  expect(await metrics.render()).toContain("weir_cloud_read_failures_total 0");
});

test("a path that was missing for a moment is read again within seconds", async () => {
  const { watch, service, logger, pass } = begin(new Trouble({ code: "cloud-no-notices", message: "404", retryable: false }));
  await pass(1);
  service.answer = [];
  await pass(2);
  service.answer = [SPOT];
  await pass(1);
  expect({ due: watch.due?.kind, events: logger.names() }).toEqual({
    due: "spot",
    events: ["cloud.unreadable", "cloud.readable", "cloud.notice"],
  });
});
