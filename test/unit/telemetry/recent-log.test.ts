import { expect, test } from "bun:test";
import { StructuredLogger } from "../../../src/telemetry/logger.ts";
import { RECENT_LINES, RecentLog } from "../../../src/telemetry/recent-log.ts";
import { ManualClock } from "../support/manual-clock.ts";

test("a line keeps its numbers, names, codes, signs and frames, and no other text", () => {
  const log = new RecentLog();
  const error = "TypeError: hunter2 is no function\n    at append (src/partition/partition-log.ts:10:3)";
  const fields = { topic: "orders", partition: 3, code: "store-refused", reason: "bad token hunter2", user: "hunter2", error };
  log.note("now", "error", "request.failed", "the store said HTTP 403 to hunter2", fields);
  const [signs, frames] = [["HTTP 403", "TypeError"], ["at append (src/partition/partition-log.ts:10:3)"]];
  expect(log.list().lines).toEqual([
    { time: "now", level: "error", event: "request.failed", topic: "orders", partition: 3, code: "store-refused", signs, frames },
  ]);
});

test("routine lines are bounded, and do not push out a warning", () => {
  const log = new RecentLog();
  log.note("first", "warn", "wal.full", "", {});
  for (let count = 0; count < RECENT_LINES + 7; count++) log.note("later", "debug", "group.joined", "", { count });
  const { lines, olderCount } = log.list();
  expect({ length: lines.length, olderCount, oldest: lines.slice(0, 2) }).toMatchObject({
    length: RECENT_LINES + 1,
    olderCount: 7,
    oldest: [{ event: "wal.full" }, { count: 7 }],
  });
});

test("the audit log is not kept", () => {
  const log = new RecentLog();
  const logger = new StructuredLogger({ clock: new ManualClock(), level: "info", format: "text", write: () => {}, onLine: log.note });
  logger.info("console.login", "a user has logged in");
  logger.info("broker.started", "it serves");
  expect(log.list().lines).toMatchObject([{ event: "broker.started" }]);
});
