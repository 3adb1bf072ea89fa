import { expect, test } from "bun:test";
import { ReportRun } from "../../../../src/client/bug-report/report-run.ts";
import { connectionTrouble } from "../../../../src/client/client-troubles.ts";
import type { KafkaClientOptions } from "../../../../src/client/kafka-client.ts";
import { ManualClock } from "../../support/manual-clock.ts";

test("a part that hangs or fails is named, and its cause quotes nobody", async () => {
  const clock = new ManualClock();
  using run = new ReportRun({ clock } as unknown as KafkaClientOptions, 5_000);
  const hanging = run.collect("links", new Promise(() => {}));
  expect(await run.collect("tables", Promise.reject(connectionTrouble("host", "ECONNREFUSED hunter2")))).toBeNull();
  expect(await run.collect("events", Promise.reject(new SyntaxError("hunter2")))).toBeNull();
  expect(await run.collect("topics", Promise.resolve("whole"))).toBe("whole");
  await clock.advance(5_000);
  expect(await hanging).toBeNull();
  expect(run.missing).toMatchObject([
    { part: "tables", code: "broker-unreachable", cause: "a broker cannot be reached (ECONNREFUSED)" },
    { part: "events", code: "unexpected-error", cause: "the request has failed" },
    { part: "links", code: "deadline", cause: "it was not complete within 5 s" },
  ]);
});
