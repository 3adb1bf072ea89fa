import { expect, test } from "bun:test";
import type { BenchResult } from "../../../../src/bench/bench-result.ts";
import { renderReport } from "../../../../src/bench/report/render-report.ts";
import { BILL, FAST, LOAD, makeEvent, makeFacts, makeResult, makeTimeline, STALL } from "../../support/bench-results.ts";

const SETTING = { version: "weir 0.4.0", machine: "2 cores", security: "PLAINTEXT", command: "weir bench" };

const render = (result: Partial<BenchResult>, facts = makeFacts()): string => renderReport(makeResult(result), facts, SETTING);
const listLabels = (page: string): string[] => [...page.matchAll(/<text[^>]*>([^<]*)/g)].map((match) => match[1]!);

/** Every text that a server or a user can choose is `text`. */
function renderWith(text: string): string {
  const result = makeResult({
    ...{ verdict: "violated", failure: text, topic: text, stalls: [STALL], stallCount: 1, violationCount: 1 },
    load: { ...LOAD, topicConfigs: [[text, text]] },
    violations: [{ kind: "lost", group: text, partition: 3, offset: 7, records: 1, message: text }],
    errors: [{ code: text, count: 1, firstMs: 0, lastMs: 0, message: text }],
  });
  const facts = makeFacts({
    ...{ clusterId: text, features: { [text]: 1 }, events: [makeEvent(21_000, text)], bill: { ...BILL, service: text } },
    brokers: [
      { id: 1, zone: text, versions: [text], wal: text, walReplicas: [text], survives: text as "zone", caveat: text, isGone: true },
    ],
    missing: [{ fact: "versions", code: text, reason: text }],
  });
  return renderReport(result, facts, { version: text, machine: text, security: text, command: text });
}

test("no text can add a tag or an attribute, or reorder a line", () => {
  const listTags = (page: string) => page.match(/<[^>]*>/g);
  const hostile = renderWith(`"'></title></style><script>alert(1)</script><img src=x onerror=alert(1)>\u202e\u001b`);
  expect(listTags(hostile)).toEqual(listTags(renderWith("plain")));
  expect(hostile).toContain("&lt;script&gt;");
  expect([..."\u202e\u001b"].filter((mark) => hostile.includes(mark))).toEqual([]);
});

test("a broker's caveat is in the report", () => {
  expect(renderWith("its WAL is in memory")).toContain("Caveat on the durability of broker 1: its WAL is in memory.");
});

test("long texts are cut", () => {
  expect(renderWith("x".repeat(20_000))).not.toContain("x".repeat(2_001));
});

test("the report refers to nothing outside itself, and has no script", () => {
  expect(renderWith("plain")).not.toMatch(/https?:|\/\/|\b(?:src|href)=|url\(|@import|<script|<link/);
  expect(renderWith("plain")).toContain("default-src 'none'");
});

test("secrets in errors and in the topic's settings are hidden", () => {
  const page = render({
    verdict: "incomplete",
    failure: "https://me:planted@issuer failed",
    errors: [{ code: "error", count: 1, firstMs: 0, lastMs: 0, message: "cannot use password=planted" }],
    load: { ...LOAD, topicConfigs: Object.entries({ "vendor.token": "planted", "retention.ms": "5000" }) },
  });
  expect(page).not.toContain("planted");
  expect(page).toContain("retention.ms=5000");
});

test("the verdict comes first, and a stall has the events that are near it", () => {
  const events = [makeEvent(20_100, "Broker 2 failed."), makeEvent(50_000, "Broker 2 is back.")];
  const page = render({ stalls: [STALL], stallCount: 1 }, makeFacts({ events, bill: BILL }));
  expect(page).toContain('</h1>\n<p class="verdict passed">No violation.');
  const stalls = /<h2>Stalls.*?<\/section>/s.exec(page)![0];
  expect(stalls).toMatch(/2\.04 s.*4 partitions of broker 2.*Broker 2 failed/);
  expect(stalls).not.toContain("is back");
  expect(page).toContain('<rect class="stall" x="33.33%" width="3.4%"');
  expect(page).toContain('<line class="event" x1="83.33%"');
  expect(page).toContain("$1,255.50");
});

test("one scale shows 2 ms and 5 s, and a second without records is a gap", () => {
  const changes = [{}, { acknowledgementMs: null }, { acknowledgementMs: { ...FAST, max: 5_000 } }, {}, {}];
  const page = render({ timeline: makeTimeline(5, 1_000).map((point, at) => ({ ...point, ...changes[at] })) });
  expect(listLabels(page)).toEqual(expect.arrayContaining(["1 ms", "10 ms", "100 ms", "1 s", "10 s", "0:01", "0:05"]));
  expect(/<path class="third" d="([^"]*)/.exec(page)![1]).toBe("M0 114.71H200M400 12.79H600V114.71H800V114.71H1000");
});

test("a run of three days has few labels, and stays small", () => {
  const page = render({ timeline: makeTimeline(254, 1_024_000) });
  expect([...new Set(listLabels(page))].filter((label) => label.endsWith(" h"))).toEqual(["0 h", "24 h", "48 h", "72 h"]);
  expect(page.length).toBeLessThan(100_000);
});

test("a run that has measured nothing still has a report", () => {
  const point = { ...makeTimeline(1, 0)[0]!, acknowledgementMs: null, deliveryMs: null };
  const nothing = { acknowledgementMs: null, deliveryMs: null, elapsedMs: 0, rate: { recordsPerSecond: 0, bytesPerSecond: 0 } };
  for (const timeline of [[], [point]])
    expect(render({ ...nothing, timeline }, makeFacts({ brokers: [], clusterId: null }))).not.toMatch(/NaN|Infinity|undefined|null/);
});
