/** The progress and the result of `weir bench` as text for a terminal. */
import { renderTime } from "../../../base/text/render-time.ts";
import type { BenchLoad } from "../../../bench/bench-options.ts";
import type { BenchResult, Percentiles } from "../../../bench/bench-result.ts";
import type { BenchProgress, ReadingProgress } from "../../../bench/bench-run.ts";
import type { ClusterFacts } from "../../../bench/cluster/cluster-facts.ts";
import {
  describeServer,
  listBillNotes,
  listBillParts,
  listBrokerCaveats,
  listMissing,
  showDollars,
} from "../../../bench/cluster/cluster-words.ts";
import { groupByStall, type RunEvent } from "../../../bench/cluster/run-events.ts";
import {
  describeBatches,
  describeRetention,
  describeStall,
  describeVerdict,
  listCaveats,
  listUnchecked,
  showLatency,
  showNumber,
  showRate,
  showRunTime,
} from "../../../bench/result-words.ts";
import { counted, joinParts, renderFields, renderLines, renderTable } from "../../output.ts";
import { SENTENCE_CHARACTERS, showText } from "../client-text.ts";

const VIOLATIONS_SHOWN = 20;
const EVENTS_SHOWN = 8;

const showSentence = (text: string): string => showText(text, SENTENCE_CHARACTERS);
const more = (count: number, noun: string): string[] => (count > 0 ? [`and ${counted(count, noun)}`] : []);

export function renderProgress(
  { recent, waitingMs, unread, stallCount, violationCount, isFinishing }: BenchProgress,
  load: BenchLoad,
): string {
  const show = (name: string, found: Percentiles | null): string[] =>
    found === null ? [] : [`${name} p50 ${showLatency(found.p50)}, p99 ${showLatency(found.p99)}`];
  const parts = [
    isFinishing ? `${showNumber(unread)} records left to read` : showRate((1_000 * recent.acknowledged) / recent.lengthMs, load),
    ...show("acknowledged", recent.acknowledgementMs),
    ...show("delivered", recent.deliveryMs),
    ...(waitingMs >= load.stallMs ? [`records have waited ${showLatency(waitingMs)}`] : []),
    ...(stallCount > 0 ? [counted(stallCount, "stall")] : []),
    ...(violationCount > 0 ? [counted(violationCount, "violation")] : []),
  ];
  return `${showRunTime(recent.startMs + recent.lengthMs).padStart(7)}  ${parts.join(" | ")}`;
}

export function renderReadingProgress({ atMs, passed, total, violationCount, lastError }: ReadingProgress): string {
  const parts = [
    `reading the topic again: ${showNumber(passed)} of ${showNumber(total)} records`,
    ...(violationCount > 0 ? [counted(violationCount, "violation")] : []),
    ...(lastError === undefined ? [] : [showSentence(lastError)]),
  ];
  return `${showRunTime(atMs).padStart(7)}  ${parts.join(" | ")}`;
}

export function renderResult(result: BenchResult, cluster: ClusterFacts): string {
  const { load, records, rate, stallCount, errors, violations, violationCount, cpu } = result;
  const fields = renderFields([
    ["server", showSentence(describeServer(cluster))],
    ["ran for", showRunTime(result.elapsedMs)],
    ["acknowledged", `${showNumber(records.acknowledged)} records`],
    ["rate", showRate(rate.recordsPerSecond, load)],
    ["stalls", stallCount === 0 ? `none of ${showLatency(load.stallMs)} or more` : stallCount],
    ["the bench itself", `${Math.round(100 * cpu.busyShare)} % busy, of one core`],
    ["batches", describeBatches(result)],
    ["retention", showSentence(describeRetention(result))],
  ]);
  const toRow = (name: string, found: Percentiles | null) => (found === null ? [] : [[name, ...Object.values(found).map(showLatency)]]);
  const latencies = [...toRow("acknowledgement", result.acknowledgementMs), ...toRow("delivery", result.deliveryMs)];
  const ofErrors = errors.map(({ code, count, firstMs, lastMs, message }) => [
    code,
    count,
    showRunTime(firstMs),
    showRunTime(lastMs),
    showSentence(message),
  ]);
  const renderSome = (header: string[], rows: (string | number)[][]): string => (rows.length === 0 ? "" : renderTable(header, rows));
  const shown = violations.slice(0, VIOLATIONS_SHOWN).map(({ message }) => showSentence(message));
  return joinParts([
    fields,
    renderSome(["latency", "p50", "p90", "p99", "p99.9", "max"], latencies),
    renderStalls(result, cluster),
    renderSome(["retried error", "count", "first", "last", "last message"], ofErrors),
    renderBill(cluster),
    renderLines(
      [
        ...listMissing(cluster),
        ...listBrokerCaveats(cluster),
        ...listCaveats(result),
        ...listUnchecked(result, cluster.server === "weir"),
      ].map(showSentence),
    ),
    renderLines([...shown, ...more(violationCount - shown.length, "more violation"), showSentence(describeVerdict(result))]),
  ]);
}

/** Renders the table of stalls. Each cluster event is listed below the stall that is close to it in time. */
function renderStalls({ stalls, stallCount, startedAtMs }: BenchResult, { events, eventCount }: ClusterFacts): string {
  const listEvents = (some: readonly RunEvent[], count = some.length): string[] =>
    [
      ...some.slice(0, EVENTS_SHOWN).map(({ atMs, message }) => `${showRunTime(Math.max(0, atMs))}  ${showSentence(message)}`),
      ...more(count - Math.min(some.length, EVENTS_SHOWN), "more event"),
    ].map((line) => `  ${line}`);
  const rows = stalls.map((stall) => [
    showRunTime(stall.startMs),
    renderTime(startedAtMs + stall.startMs),
    showLatency(stall.lengthMs),
    describeStall(stall),
  ]);
  const [header = "", ...lines] = renderTable(["stall at", "time", "length", "where"], rows).split("\n");
  const near = groupByStall(stalls, events);
  const table = stalls.length === 0 ? [] : [header, ...near.flatMap((some, at) => [lines[at]!, ...listEvents(some)])];
  const shown = new Set(near.flat());
  const others = events.filter((event) => !shown.has(event));
  return joinParts([
    renderLines([...table, ...more(stallCount - stalls.length, "shorter stall")]),
    renderLines(others.length === 0 ? [] : ["Events without a stall:", ...listEvents(others, eventCount - shown.size)]),
  ]);
}

function renderBill({ bill }: ClusterFacts): string {
  if (bill === null) return "";
  const parts = listBillParts(bill).map(([name, dollars]) => [`  ${name}`, showDollars(dollars)] as const);
  const fields = renderFields([["monthly bill at this load", showDollars(bill.dollarsPerMonth.total)], ...parts]);
  return fields + renderLines(listBillNotes(bill).map(showSentence));
}
