/**
 * A cluster of brokers under faults, as its clients see it: idempotent producers write to all partitions in an open loop and a consumer group follows,
 * while brokers are killed, stopped, drained and restarted. Prints for each round how long partitions paused, and at the end whether an acknowledged
 * record was lost, duplicated or reordered, or a producer has raised its epoch. Runs the same against Apache Kafka with three replicas
 * (test/support/kafka-peer/setup.sh first).
 *
 *   bun test/chaos/cluster.ts SCENARIO... [--server weir|kafka] [--rounds 10] [--seconds 5] [--seed 1] [--partitions 200] [--rate 20] (MB/s)
 *                             [--brokers 3] [--store file|minio|versitygw|gcs|azure|oss] [--transactions] [--logs] [--json FILE]
 *                             [--wal bucket:] (needs root; only the bucket can then fence a broker)
 *
 * SCENARIO is a name in cluster/scenarios.ts, or "all". The scenario "upgrade" (cluster/upgrade.ts) also needs the executable of the previous release:
 *
 *   bun test/chaos/cluster.ts upgrade --earlier FILE --rounds 3 --transactions
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { seededRandom } from "../support/corpus.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { repositoryRoot } from "../support/tools.ts";
import { type Cluster, type ClusterOptions, parseServerKind, type ServerKind, startCluster } from "./cluster/brokers.ts";
import { LoadClients, largestRecordBytes } from "./cluster/load-clients.ts";
import { type ClusterRunResult, formatRound, reportRuns } from "./cluster/report.ts";
import { type RoundFigures, type Scenario, scenarios } from "./cluster/scenarios.ts";
import { Stage } from "./cluster/stage.ts";
import { Upgrade } from "./cluster/upgrade.ts";

export interface ClusterRunOptions {
  readonly server: ServerKind;
  readonly scenario: string;
  readonly rounds: number;
  /** Of undisturbed load before each fault. */
  readonly seconds: number;
  readonly seed: number;
  readonly partitions: number;
  /** MB of values a second. */
  readonly rate: number;
  readonly brokers: number;
  readonly store: string;
  readonly wal?: string | undefined;
  /** With an exactly-once loop beside the load. */
  readonly transactions: boolean;
  /** Keeps the brokers' logs also when nothing is found. */
  readonly logs?: boolean;
  readonly log?: (line: string) => void;
}

/** Another way to start brokers and other faults, as for an upgrade or for runs in a network of their own (`cuts.ts`). */
export interface ClusterRunParts {
  readonly scenario: Scenario | undefined;
  readonly start: (options: ClusterOptions) => Promise<Cluster>;
}

/** All partitions together keep about this much, so that a long run fits the disk. */
const retainedBytes = 4e9;

export async function runCluster(
  options: ClusterRunOptions,
  { scenario, start }: ClusterRunParts = {
    scenario: scenarios[options.scenario],
    start: (cluster) => startCluster(options.server, cluster),
  },
): Promise<ClusterRunResult> {
  if (scenario === undefined) throw new Error(`no scenario "${options.scenario}"; there is ${Object.keys(scenarios).join(", ")}`);
  const say = options.log ?? (() => {});
  using folder = new TemporaryFolder("cluster");
  const retention = { bytes: Math.round(retainedBytes / options.partitions), largestRecordBytes };
  const settings = {
    "log.retention.bytes": `${retention.bytes}`,
    "log.segment.bytes": `${Math.max(1 << 20, Math.round(retainedBytes / options.partitions / 4))}`,
    "log.retention.check.interval.ms": "5000",
  };
  say(
    `${scenario.about}: ${options.server}, ${options.brokers} brokers, ${options.partitions} partitions, ${options.rate} MB/s, seed ${options.seed}`,
  );
  const cluster = await start({ folder: folder.path, brokers: options.brokers, settings, store: options.store, wal: options.wal });
  let clients: LoadClients | undefined;
  try {
    const { partitions, seed, transactions } = options;
    const patient = scenario.forbidsClientErrors === true;
    clients = await LoadClients.start({ bootstrap: cluster.bootstrap, partitions, seed, transactions, patient, rate: options.rate * 1e6 });
    const stage = new Stage({ cluster, clients, partitions, say, restMs: options.seconds * 1000, random: seededRandom(seed) });
    const rounds: RoundFigures[] = [];
    try {
      await stage.waitFollowing();
      for (let round = 1; round <= options.rounds; round++) {
        await stage.waitWhole();
        await clients.begin();
        await stage.rest();
        const { pauseMs: calm } = await clients.figures();
        const figures = { ...(await scenario.round(stage, round)), calm };
        rounds.push(figures);
        say(`round ${round}/${options.rounds}: ${formatRound(figures)}`);
      }
      await stage.waitWhole();
    } catch (error) {
      // What was acknowledged until then is judged all the same.
      stage.findings.push(`the run broke off: ${error}`);
    }
    const { clientErrors, acknowledged, copied, epochRises, ...verdict } = await clients.finish(retention);
    say(`new epochs of producers: ${epochRises}`);
    say(`errors at clients: ${clientErrors.length === 0 ? "none" : clientErrors.slice(0, 20).join("; ")}`);
    const findings = [
      ...stage.findings,
      ...cluster.brokers.filter((broker) => broker.log().includes(" broker.crashed ")).map(({ nodeId }) => `broker ${nodeId} crashed`),
      ...verdict.findings,
      ...(scenario.forbidsClientErrors === true ? clientErrors : []),
    ];
    if (findings.length > 0 || options.logs === true) say(`logs of the brokers: ${keepLogs(cluster, clients, options.scenario)}`);
    return {
      scenario: options.scenario,
      server: options.server,
      rounds,
      acknowledged,
      copied,
      findings,
    };
  } finally {
    await clients?.end();
    await cluster.stop();
  }
}

/** Whole logs, for whoever looks into a finding. Answers their folder. */
function keepLogs(cluster: Cluster, clients: LoadClients, scenario: string): string {
  const folder = join(repositoryRoot, "build", "chaos", `logs-${scenario}`);
  mkdirSync(folder, { recursive: true });
  for (const broker of cluster.brokers) writeFileSync(join(folder, `broker-${broker.nodeId}.log`), broker.log());
  writeFileSync(join(folder, "clients.log"), clients.errors);
  return folder;
}

async function main(): Promise<number> {
  const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      server: text("weir"),
      rounds: text("10"),
      seconds: text("5"),
      seed: text("1"),
      partitions: text("200"),
      rate: text("20"),
      brokers: text("3"),
      store: text("file"),
      wal: { type: "string" },
      transactions: { type: "boolean", default: false },
      logs: { type: "boolean", default: false },
      json: { type: "string" },
      earlier: { type: "string" },
    },
  });
  const names = positionals.includes("all") ? Object.keys(scenarios) : positionals;
  if (names.length === 0) throw new Error(`name a scenario: ${Object.keys(scenarios).join(", ")} or all`);
  if (names.includes("upgrade") !== (values.earlier !== undefined))
    throw new Error("the scenario upgrade and --earlier FILE need each other");
  if (values.earlier !== undefined && values.server !== "weir") throw new Error("only Weir can be upgraded");
  const upgrade = values.earlier === undefined ? undefined : new Upgrade(values.earlier, Number(values.rounds));
  const run = (scenario: string): Promise<ClusterRunResult> => {
    const options: ClusterRunOptions = {
      scenario,
      server: parseServerKind(values.server),
      rounds: Number(values.rounds),
      seconds: Number(values.seconds),
      seed: Number(values.seed),
      partitions: Number(values.partitions),
      rate: Number(values.rate),
      brokers: Number(values.brokers),
      store: values.store,
      wal: values.wal,
      transactions: values.transactions,
      logs: values.logs,
      log: (line) => console.log(line),
    };
    return runCluster(options, scenario === "upgrade" ? upgrade : undefined);
  };
  return reportRuns(names, run, values.json);
}

if (import.meta.main) process.exit(await main());
