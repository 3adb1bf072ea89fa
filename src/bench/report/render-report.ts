/** The result of a run as one HTML file. It has no script and no secret, and it loads nothing. */

import { hideSecrets } from "../../base/hide-secrets.ts";
import { showElapsed } from "../../base/text/elapsed.ts";
import { renderDecimalBytes } from "../../base/text/render-bytes.ts";
import { showTopicValue } from "../../config/sources/harmless-values.ts";
import type { BenchResult, Percentiles } from "../bench-result.ts";
import type { ClusterFacts } from "../cluster/cluster-facts.ts";
import { describeServer, listBillNotes, listBillParts, listBrokerCaveats, listMissing, showDollars } from "../cluster/cluster-words.ts";
import { groupByStall } from "../cluster/run-events.ts";
import {
  countOf,
  describeBatches,
  describeLoad,
  describeRetention,
  describeStall,
  describeVerdict,
  listCaveats,
  listUnchecked,
  showLatency,
  showNumber,
  showRunTime,
} from "../result-words.ts";
import { renderCharts } from "./charts.ts";
import { type Content, type Html, html, renderFields, renderNotes, renderTable } from "./html.ts";
import { STYLE } from "./style.ts";

const EVENTS_BESIDE_STALL = 10;
const SURVIVES: Readonly<Record<string, string>> = {
  nothing: "nothing",
  process: "the loss of its process",
  machine: "the loss of its machine",
  zone: "the loss of its zone",
  "all-machines": "the loss of all machines",
};

/** Describes the `weir bench` process that made the run, for the report's section on settings. */
export interface RunSetting {
  readonly version: string;
  readonly machine: string;
  /** The security protocol and the SASL mechanism. */
  readonly security: string;
  /** The command that repeats the run. */
  readonly command: string;
}

const showUtc = (wallMs: number): string => `${new Date(wallMs).toISOString().slice(0, 19).replace("T", " ")} UTC`;
const showAt = (ms: number): Html => html`<span class="whole">${showRunTime(Math.max(0, ms))}</span>`;
const renderSection = (title: string, ...contents: Content[]): Html => html`<section><h2>${title}</h2>\n${contents}</section>\n`;
const renderRest = (count: number, noun: string): Content => count > 0 && html`<p class="soft">And ${countOf(count, noun)}.</p>`;

export function renderReport(found: BenchResult, cluster: ClusterFacts, setting: RunSetting): string {
  const result = { ...found, failure: found.failure && hideSecrets(found.failure) };
  const unchecked = listUnchecked(result, cluster.server === "weir").map((note) => hideSecrets(note));
  const { verdict, startedAtMs, load, timeline } = result;
  const marks = `Stalls are shaded.${cluster.events.length === 0 ? "" : " Dashed lines are the cluster's events, with their numbers."}`;
  const step = `Each step is ${showElapsed(Math.max(1_000, (timeline[0]?.lengthMs ?? 0) + 500))}.`;
  return html`<!doctype html>
<html lang="en"><head><meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>weir bench: ${verdict}, ${showUtc(startedAtMs)}</title>
<style>${STYLE}</style></head>
<body><main>
<h1>weir bench</h1>
<p class="verdict ${verdict}">${describeVerdict(result)}</p>
<p>${describeLoad(load)}. Producers had ${describeBatches(result)}.</p>
<p class="soft">${describeServer(cluster)}. The run began at ${showUtc(startedAtMs)}.</p>
${[
  renderNotes([...unchecked, ...listBrokerCaveats(cluster), ...listCaveats(result), ...listMissing(cluster)]),
  renderTiles(result, cluster),
  renderViolations(result),
  renderLatencies(result),
  renderSection(
    "Over time",
    html`<p class="soft">${step} Latency has a logarithmic scale. ${marks}</p>`,
    renderCharts(result, cluster.events),
  ),
  renderStalls(result, cluster),
  renderEvents(cluster),
  renderErrors(result),
  renderBill(cluster),
  renderCluster(cluster),
  renderSettings(result, setting),
]}</main></body></html>
`.text;
}

function renderTiles({ rate, acknowledgementMs, deliveryMs, stalls, stallCount, load }: BenchResult, { bill }: ClusterFacts): Html {
  const tile = (name: string, value: string, detail: string): Html => html`<div>${name}<b>${value}</b>${detail}</div>`;
  const ofLatency = (name: string, found: Percentiles | null): Content =>
    found !== null && tile(`${name}, p99`, showLatency(found.p99), `p50 ${showLatency(found.p50)}`);
  const longestMs = Math.max(0, ...stalls.map(({ lengthMs }) => lengthMs));
  return html`<div class="tiles">${[
    tile("Records a second", showNumber(rate.recordsPerSecond), `${renderDecimalBytes(rate.bytesPerSecond)}/s`),
    ofLatency("Acknowledgement", acknowledgementMs),
    ofLatency("Delivery", deliveryMs),
    tile(
      "Stalls",
      showNumber(stallCount),
      stallCount === 0 ? `of ${showLatency(load.stallMs)} or more` : `longest ${showLatency(longestMs)}`,
    ),
    bill !== null && tile("Monthly bill", showDollars(bill.dollarsPerMonth.total), "estimated, without machines"),
  ]}</div>\n`;
}

function renderViolations({ violations, violationCount }: BenchResult): Content {
  const rows = violations.map(({ kind, partition, offset, records, message }) => [
    ...(kind === "data-loss" ? [kind, "-", "-", "-"] : [kind, partition, offset, records]).map(
      (cell) => html`<span class="whole">${cell}</span>`,
    ),
    message,
  ]);
  const table = renderTable("cards", ["Kind", "Partition", "Offset", "Records", "Message"], rows);
  return violationCount > 0 && renderSection("Violations", table, renderRest(violationCount - violations.length, "more violation"));
}

function renderLatencies({ acknowledgementMs, deliveryMs }: BenchResult): Content {
  if (acknowledgementMs === null && deliveryMs === null) return false;
  const names = { p50: "p50", p90: "p90", p99: "p99", p999: "p99.9", max: "max" } as const;
  const rows = (Object.keys(names) as (keyof Percentiles)[]).map((field) => [
    names[field],
    ...[acknowledgementMs, deliveryMs].map((found) => (found === null ? "-" : showLatency(found[field]))),
  ]);
  const note = html`<p class="soft">It runs from the planned time of each record, so a stall counts fully.</p>`;
  return renderSection("Latency", note, renderTable("figures", ["Percentile", "Acknowledgement", "Delivery"], rows));
}

function renderStalls({ stalls, stallCount, startedAtMs, load }: BenchResult, { events }: ClusterFacts): Html {
  const groups = groupByStall(stalls, events);
  const rows = stalls.map((stall, at) => {
    const near = groups[at]!;
    const items = near.slice(0, EVENTS_BESIDE_STALL).map(({ atMs, message }) => html`<li>${showAt(atMs)} ${message}</li>`);
    const beside = near.length === 0 ? "-" : html`<ul>${items}</ul>${renderRest(near.length - items.length, "more event")}`;
    const [time, length] = [showUtc(startedAtMs + stall.startMs), showLatency(stall.lengthMs)];
    const cells = [showAt(stall.startMs), html`<span class="whole">${time}</span>`, html`<b class="whole">${length}</b>`];
    return [...cells, describeStall(stall), ...(events.length === 0 ? [] : [beside])];
  });
  const limit = `${showLatency(load.stallMs)} or more`;
  return renderSection(
    "Stalls",
    html`<p class="soft">${stallCount === 0 ? `No record waited ${limit}.` : `In these times, records waited ${limit}.`}</p>`,
    renderTable("cards", ["At", "Time", "Length", "Where", ...(events.length === 0 ? [] : ["Events"])], rows),
    renderRest(stallCount - stalls.length, "shorter stall"),
  );
}

function renderEvents({ events, eventCount, missing }: ClusterFacts): Content {
  if (events.length === 0 && missing.some(({ fact }) => fact === "events")) return false;
  const items = events.map(
    ({ atMs, severity, message }) => html`<li>${showAt(atMs)} ${severity === "info" ? message : html`<b>${message}</b>`}</li>\n`,
  );
  const list = events.length === 0 ? html`<p class="soft">There was none during the run.</p>` : html`<ol>${items}</ol>`;
  return renderSection("The cluster's events", list, renderRest(eventCount - events.length, "more event"));
}

function renderErrors({ errors }: BenchResult): Content {
  const rows = errors.map(({ code, count, firstMs, lastMs, message }) => [
    html`<span class="whole">${code.slice(0, 36)}</span>`,
    html`<span class="whole">${showNumber(count)}</span>`,
    showAt(firstMs),
    showAt(lastMs),
    hideSecrets(message),
  ]);
  return errors.length > 0 && renderSection("Retried errors", renderTable("cards", ["Error", "Count", "First", "Last", "Message"], rows));
}

function renderBill({ bill }: ClusterFacts): Content {
  if (bill === null) return false;
  const rows: Content[][] = listBillParts(bill).map(([name, dollars]) => [name, showDollars(dollars)]);
  rows.push([html`<b>total</b>`, html`<b>${showDollars(bill.dollarsPerMonth.total)}</b>`]);
  return renderSection("Monthly bill at this load", renderTable("figures", ["Part", "A month"], rows), renderNotes(listBillNotes(bill)));
}

function renderCluster(cluster: ClusterFacts): Html {
  const { clusterId, features, brokers } = cluster;
  const hasWals = brokers.some(({ wal }) => wal !== null);
  const rows = brokers.map(({ id, isGone, zone, versions, wal, walReplicas, survives }) => {
    const ofWeir = [versions.join(", then "), wal, walReplicas.join(" + "), survives && (SURVIVES[survives] ?? survives)];
    return [isGone ? `${id} (gone at the end)` : String(id), zone, ...(hasWals ? ofWeir : [])].map((cell) => cell || "-");
  });
  const levels = Object.entries(features).map(([name, level]) => `${name}=${level}`);
  return renderSection(
    "Cluster",
    renderFields([
      ["Server", describeServer(cluster)],
      ["Cluster id", clusterId ?? "-"],
      ["Feature levels", levels.join(", ") || "-"],
    ]),
    renderTable("cards", ["Broker", "Zone", ...(hasWals ? ["Version", "WAL", "Replicas", "Survives"] : [])], rows),
  );
}

function renderSettings(result: BenchResult, { version, machine, security, command }: RunSetting): Html {
  const { load, topic, records, elapsedMs, cpu } = result;
  const { acknowledged, aborted, unacknowledged, unsent } = records;
  const counts = Object.entries({ acknowledged, "aborted on purpose": aborted, unacknowledged, unsent }).filter(
    ([, count], at) => at === 0 || count > 0,
  );
  return renderSection(
    "Settings",
    renderFields([
      ["Ran for", showRunTime(elapsedMs)],
      ["Records", counts.map(([name, count]) => `${showNumber(count)} ${name}`).join(", ")],
      ["Values", `${load.values}, ${showNumber(load.recordBytes)} bytes, ${load.keys === 0 ? "no keys" : countOf(load.keys, "key")}`],
      ["Producers", `${load.producers}, acks=all, ${load.transactions ? "transactional" : "idempotent"}, compression ${load.compression}`],
      ["Batches", describeBatches(result)],
      ["Topic", `${topic}, ${countOf(load.partitions, "partition")}, replication factor ${load.replicationFactor ?? "-"}`],
      ["Topic settings", load.topicConfigs.map(([name, value]) => `${name}=${showTopicValue(name, value)}`).join(", ")],
      ["Retention in effect", describeRetention(result)],
      ["Security", security],
      ["Bench", `${version}, ${Math.round(100 * cpu.busyShare)} % busy`],
      ["Its machine", machine],
    ]),
    html`<p>This command repeats the run:</p><pre>${command}</pre>`,
  );
}
