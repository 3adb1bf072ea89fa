/** One scenario on new hosts under the load, its verdict, and the table of several such runs. */
import { writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { readMachineBusySeconds } from "../../bench/process-usage.ts";
import { summarize } from "../../bench/statistics.ts";
import { sumSamples } from "../../support/metric-samples.ts";
import { LoadClients, largestRecordBytes, valueBytes } from "../cluster/load-clients.ts";
import { type RequestCounts, subtractCounts } from "./bucket.ts";
import { RELAY_PORTS } from "./host.ts";
import { Hosts, type WalKind } from "./hosts.ts";
import { SHAPED_START } from "./shaped-load.ts";
import { type Figures, type RunOptions, type Scenario, Stage, sleepUntil } from "./stage.ts";

const KEEP_EVERYTHING = { bytes: Number.POSITIVE_INFINITY, largestRecordBytes };
const BROKEN_FINISH_MS = 30_000;
const SHOWN_FINDINGS = 20;
const RELAYED = "weir_relay_bytes_total";

export interface RunResult {
  readonly scenario: string;
  readonly wal: WalKind;
  readonly rounds: readonly Figures[];
  readonly acknowledged: number;
  /** Records that the exactly-once loop had to copy. */
  readonly copied: number;
  /** The busy share of all cores of the machine during the rounds, from 0 to 1. */
  readonly cpuLoad: number;
  readonly findings: readonly string[];
}

export async function runScenario(name: string, scenario: Scenario, options: RunOptions): Promise<RunResult> {
  options.say(`${name} with ${options.wal}: ${scenario.about}`);
  try {
    const fixed = scenario.hasShapedLoad === true ? { ...SHAPED_START, rounds: 1, seconds: 0 } : {};
    return await runOnNewHosts(name, scenario, { ...options, ...fixed });
  } catch (error) {
    const finding = `the run failed: ${error}`;
    options.say(`  FINDING: ${finding}`);
    return { scenario: name, wal: options.wal, rounds: [], acknowledged: 0, copied: 0, cpuLoad: Number.NaN, findings: [finding] };
  }
}

async function runOnNewHosts(name: string, scenario: Scenario, options: RunOptions): Promise<RunResult> {
  const { wal, partitions, seed, say, relay } = options;
  const relaying = relay === "all" && { "zone.relay.ports": RELAY_PORTS, "zone.parcels": "true" };
  const settings = { ...relaying, ...scenario.settings, ...options.settings };
  await using hosts = await Hosts.create({ wal, restarts: true, settings, zones: relay !== undefined });
  await (scenario.start?.(hosts, options) ?? hosts.start(scenario.hosts ?? 3));
  const patient = scenario.forbidsClientErrors === true || scenario.hasPatientClients === true;
  const light = scenario.hasShapedLoad === true;
  const clients = await LoadClients.start({
    ...{ bootstrap: hosts.bootstrap, wrapper: hosts.clients.wrapper, partitions, seed, rate: options.recordsPerSecond * valueBytes },
    ...{ patient, transactions: true, bothProtocols: true, light, probes: !light },
    ...(relay === undefined ? {} : hosts.zonedLoad),
  });
  const stage = new Stage(hosts, clients, options);
  const rounds: Figures[] = [];
  // What was acknowledged until a run broke off is judged all the same.
  const noteFailure = (error: unknown): void => {
    stage.findings.push(`the run broke off: ${error}`);
    say(`  the run broke off; logs: ${hosts.keepLogs(`${name}-${wal}`)}`);
  };

  const [began, busyBefore, countsBefore] = [performance.now(), readMachineBusySeconds(), await hosts.bucket.readCounts()];
  const fastCountsBefore = await hosts.readFastCounts();
  await runRounds(stage, scenario, rounds).catch(noteFailure);
  const seconds = (performance.now() - began) / 1000;
  const cpuLoad = (readMachineBusySeconds() - busyBefore) / seconds / availableParallelism();
  const formatRates = (after: RequestCounts, before: RequestCounts): string =>
    Object.entries(subtractCounts(after, before))
      .map(([kind, count]) => `${kind} ${(count / seconds).toFixed(1)}`)
      .join(", ");
  say(`  requests a second: ${formatRates(await hosts.bucket.readCounts(), countsBefore)}`);
  if (hosts.fastBuckets.size > 0) say(`  and to the fast buckets: ${formatRates(await hosts.readFastCounts(), fastCountsBefore)}`);
  say(`  the machine was ${Math.round(cpuLoad * 100)} % busy`);

  // Without a limit, the clients wait minutes for a cluster that does not recover.
  const limit = rounds.length < options.rounds && stage.findings.length > 0 ? setTimeout(() => clients.end(), BROKEN_FINISH_MS) : undefined;
  const { clientErrors, acknowledged, copied, epochRises, ...verdict } = await clients.finish(KEEP_EVERYTHING);
  clearTimeout(limit);
  await clients.end();
  say(`  kinds of errors at clients: ${clientErrors.length}; new epochs of producers: ${epochRises}`);
  if (stage.findings.length === 0) await checkRelayed(stage).catch(noteFailure);
  if (stage.findings.length === 0) await scenario.conclude?.(stage).then((figures) => rounds.push(figures), noteFailure);

  const findings = [
    ...stage.findings,
    ...stage.checkExits(),
    ...verdict.findings,
    ...(scenario.forbidsClientErrors === true ? clientErrors : []),
  ];
  for (const finding of findings.slice(0, SHOWN_FINDINGS)) say(`  FINDING: ${finding}`);
  if (findings.length > 0 || options.logs) {
    const folder = hosts.keepLogs(`${name}-${wal}`);
    writeFileSync(join(folder, "clients.log"), [...clientErrors, clients.errors].join("\n"));
    say(`  logs: ${folder}`);
  }
  const outcome = findings.length === 0 ? "nothing lost, duplicated, reordered or skipped" : `${findings.length} findings`;
  say(`  ${acknowledged} records acknowledged, ${copied} copied in transactions, in ${seconds.toFixed(0)} s: ${outcome}`);
  return { scenario: name, wal, rounds, acknowledged, copied, cpuLoad, findings };
}

async function runRounds(stage: Stage, scenario: Scenario, rounds: Figures[]): Promise<void> {
  const { options } = stage;
  await scenario.prepare?.(stage);
  await stage.waitWhole();
  let began = performance.now();
  for (let round = 1; scenario.round !== undefined && round <= options.rounds; round++) {
    await stage.waitWhole();
    await sleepUntil(began + options.seconds * 1000);
    began = performance.now();
    const figures = await scenario.round(stage, round);
    rounds.push(figures);
    const listed = Object.entries(figures).map(([label, value]) => `${label}: ${formatFigure(label, value)}`);
    options.say(`  round ${round}/${options.rounds}: ${listed.join("; ")}`);
  }
  if (scenario.hasShapedLoad === true) return;
  await Promise.all(stage.hosts.present.map((host) => host.waitReady()));
  await stage.probe(performance.now());
}

/** A run in which the clients went past the relays has shown nothing about relays. */
async function checkRelayed({ hosts, options, findings }: Stage): Promise<void> {
  if (options.relay !== "all") return;
  const metrics = (await Promise.all(hosts.present.map((host) => host.get("/metrics")))).map(({ text }) => text).join("\n");
  for (const api of ["Produce", "Fetch"]) {
    const megabytes = (way: string): string => `${way} ${(sumSamples(metrics, RELAYED, { api, way }) / 1e6).toFixed(1)}`;
    options.say(`  MB of ${api} that the present brokers have relayed: ${["parcel", "lane", "segment", "peer"].map(megabytes).join(", ")}`);
    if (["parcel", "lane"].every((way) => sumSamples(metrics, RELAYED, { api, way }) === 0))
      findings.push(`no records of ${api} were relayed in parcels or over lanes`);
  }
}

function formatFigure(label: string, value: number): string {
  return value.toFixed(/, (?:s|%)$/.test(label) ? 1 : 0);
}

export function formatTable(results: readonly RunResult[]): string {
  const lines = ["| Scenario | WAL | Figure | Rounds | Median | Maximum | Machine's CPU | Findings |", "|---|---|---|---|---|---|---|---|"];
  for (const { scenario, wal, rounds, cpuLoad, findings } of results) {
    const labels = new Set(rounds.flatMap((figures) => Object.keys(figures)));
    for (const label of labels.size === 0 ? ["-"] : labels) {
      const spread = summarize(rounds.flatMap((figures) => figures[label] ?? []));
      const values =
        spread === undefined ? [0, "-", "-"] : [spread.count, formatFigure(label, spread.median), formatFigure(label, spread.max)];
      lines.push(`| ${[scenario, wal, label, ...values, `${Math.round(cpuLoad * 100)} %`, findings.length].join(" | ")} |`);
    }
  }
  return lines.join("\n");
}
