import { expect, test } from "bun:test";
import { addReportedLosses, groupByStall, MAX_EVENTS, RunEvents } from "../../../../src/bench/cluster/run-events.ts";
import type { ClusterEvent } from "../../../../src/protocol/report-schemas.ts";
import { makeEvent, makeResult, STALL } from "../../support/bench-results.ts";

function event(id: string, atMs: number, severity: ClusterEvent["severity"] = "info"): ClusterEvent {
  return { id, atMs, kind: "started", severity, broker: 1, message: id, details: {} };
}

test("a new event counts once, also if its broker's clock is behind and another broker does not list it yet", () => {
  const events = new RunEvents(100_000);
  const [old, late] = [event("old", 100_500), event("late", 95_000)];
  events.add([old], true);
  for (const listed of [[late, old], [old], [late, old]]) events.add(listed, false);
  expect(events.list(100_000)).toMatchObject([{ message: "late", atMs: -5_000 }]);
  expect(events.count).toBe(1);
});

test("without a list from before the run, times decide", () => {
  const events = new RunEvents(100_000);
  events.add([event("new", 101_000), event("old", 99_000)], false);
  expect(events.list(100_000).map(({ message }) => message)).toEqual(["new"]);
});

test("routine events make room before failures", () => {
  const events = new RunEvents(0);
  for (let at = 0; at < 1_000; at++) events.add([event(String(at), at, at === 0 ? "error" : "info")], false);
  const kept = events.list(0).map(({ message }) => message);
  expect({ count: events.count, kept: kept.length, first: kept[0], last: kept.at(-1) }).toEqual({
    count: 1_000,
    kept: MAX_EVENTS,
    first: "0",
    last: "999",
  });
});

test("an event is shown only beside the nearest stall, and beside none that is far away", () => {
  const stalls = [10_000, 13_000].map((startMs) => ({ ...STALL, startMs, lengthMs: 1_000 }));
  const events = [1_000, 9_000, 10_500, 12_500, 30_000].map((atMs) => makeEvent(atMs, ""));
  expect(groupByStall(stalls, events).map((group) => group.map(({ atMs }) => atMs))).toEqual([[9_000, 10_500], [12_500]]);
});

test("a reported loss fails the run, however many events follow it", () => {
  const events = new RunEvents(0);
  const failure = { atMs: 1, kind: "failed", severity: "error", broker: 1, message: "A WAL is gone.", details: {} } as const;
  events.add([{ ...failure, id: "loss", kind: "wal-abandoned" }], false);
  for (let at = 0; at < 2 * MAX_EVENTS; at++) events.add([{ ...failure, id: `${at}` }], false);
  expect(addReportedLosses(makeResult(), events.list(0))).toMatchObject({ verdict: "violated", violations: [{ kind: "data-loss" }] });
  expect(addReportedLosses(makeResult(), [failure]).verdict).toBe("passed");
});
