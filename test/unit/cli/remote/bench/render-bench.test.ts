import { expect, test } from "bun:test";
import { renderDecimalBytes } from "../../../../../src/base/text/render-bytes.ts";
import { renderProgress, renderResult } from "../../../../../src/cli/remote/bench/render-bench.ts";
import { BILL, LOAD, makeEvent, makeFacts, makeResult, makeTimeline, STALL } from "../../../support/bench-results.ts";

test("sizes are in powers of 1,000", () => {
  expect([0, 24, 1_000, 16_384, 999_999, 12_500_000].map(renderDecimalBytes)).toEqual([
    "0 B",
    "24 B",
    "1 kB",
    "16.4 kB",
    "1 MB",
    "12.5 MB",
  ]);
});

test("a line of progress says when records wait", () => {
  const progress = {
    recent: makeTimeline(2, 5_000)[1]!,
    waitingMs: 1_200,
    unread: 0,
    stallCount: 1,
    violationCount: 0,
    isFinishing: false,
  };
  expect(renderProgress(progress, LOAD)).toMatch(/^ +0:10 +1,000 records\/s, 1 MB\/s .* records have waited 1\.20 s \| 1 stall$/);
});

test("events are below their stall, and the verdict is the last line", () => {
  const events = [makeEvent(20_100, "Broker 2 failed."), makeEvent(50_000, "Broker 2 is back.")];
  const text = renderResult(makeResult({ stalls: [STALL], stallCount: 1 }), makeFacts({ events }));
  expect(text).toContain("4 partitions of broker 2\n  0:20  Broker 2 failed.\n\nEvents without a stall:\n  0:50  Broker 2 is back.\n");
  expect(text).toMatch(/\nNo violation\.[^\n]*\n$/);
});

test("the bill says what it includes and lacks", () => {
  const text = renderResult(makeResult(), makeFacts({ bill: { ...BILL, partialBrokers: [2], unknownZoneDollarsPerMonth: 70 } }));
  expect(text).toMatch(/monthly bill at this load +\$1,255\.50\n/);
  for (const part of ["7 days, 151 GB", "other clients", "no machines", "25 %", "50 s", "broker 2", "$70.00"]) expect(text).toContain(part);
});

test("on Apache Kafka, the text names the release and what is missing", () => {
  const missing = (["events", "bill"] as const).map((fact) => ({ fact, code: "not-weir", reason: "the server is not Weir" }));
  const text = renderResult(makeResult(), makeFacts({ server: "other", features: { "metadata.version": 27 }, missing }));
  expect(text).toContain("metadata.version 27, of Kafka 4.1");
  expect(text).toContain("Not known: events, the monthly bill. Reason: the server is not Weir.");
});

test("a server's text cannot command the terminal, forge a line or flood the screen", () => {
  const hostile = `\u001b[2J\u202e\nforged${"x".repeat(5_000)}`;
  const errors = [{ code: "error", count: 1, firstMs: 0, lastMs: 0, message: hostile }];
  const facts = makeFacts({ events: [makeEvent(0, hostile)], bill: { ...BILL, service: hostile } });
  const text = renderResult(makeResult({ verdict: "incomplete", failure: hostile, errors }), facts);
  expect(["\u001b", "\u202e", "\nforged", "x".repeat(1_000)].filter((part) => text.includes(part))).toEqual([]);
});

test("the result names the batches, and what was not checked", () => {
  const secondReading = { read: 50_000, atOffsets: 49_990, deleted: 10_000, unfinishedPartitions: 0, elapsedMs: 1, readFarBehind: 30_000 };
  const text = renderResult(makeResult({ secondReading, load: { ...LOAD, ignoredProperties: ["acks"] } }), makeFacts());
  const parts = [
    "batch.size=524288, linger.ms=0",
    "whether the bucket has",
    "offsets of 10 records",
    "30,000 records again",
    "load: acks.",
  ];
  for (const part of parts) expect(text).toContain(part);
  expect(text).toEndWith("found 50,000, possibly in a cache. Retention had deleted 10,000.\n");
});
