/**
 * One seed of ordinary days: a light load, and one hiccup after the other. It ends with the first hiccup that has a finding.
 *
 *   bun test/sim/ordinary/ordinary-simulation.ts SEED [--minutes M] [--hiccup KIND]... [--log]
 */
import { parseArgs } from "node:util";
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import type { SimOptions } from "../simulation.ts";
import { drawHiccups, HICCUP_KINDS } from "./hiccups.ts";
import { type Day, drawDay, LONGEST_LAG_MS, OrdinaryCluster } from "./ordinary-cluster.ts";
import { Rounds } from "./round.ts";

const FIRST_CALM_MS = 20_000;

export interface OrdinaryOptions extends Pick<SimOptions, "seed" | "minutes"> {
  /** Replaces what the seed has drawn. */
  readonly day?: Partial<Day>;
  /** Of HICCUP_KINDS. Default: all. */
  readonly kinds?: readonly string[] | undefined;
  /** Called with each line of an account of the run. */
  readonly tell?: (line: string) => void;
  /** The account has all that brokers log. */
  readonly tellsLog?: boolean;
}

function describeClients(cluster: OrdinaryCluster, { during, after, needing }: ReturnType<Rounds["run"]>): string {
  const { scheduler, brokers } = cluster;
  const rows = cluster.clients.map((client) => {
    const { name, meter } = client;
    const cells = [{ fromMs: during.fromMs - 15_000, toMs: during.fromMs }, during, after].map((span) => {
      const bytesPerSecond = (1_000 * meter.countDone(span)) / (span.toMs - span.fromMs);
      return `${bytesPerSecond.toFixed(1).padStart(10)} B/s ${meter.findLatencyMs(0.99, [span], scheduler.nowMs).toFixed(0).padStart(6)} ms`;
    });
    const owners = client.listUses().map(({ target }) => brokers.tryFindOwner(target)?.nodeId);
    return `  ${name.padEnd(24)}${cells.join("")}  at ${owners.join(",")}${needing.has(client) ? ", needs the slow part" : ""}`;
  });
  return [
    `${"rate and p99".padEnd(26)}${["before", "during", "5 to 15 s after"].map((title) => title.padStart(24)).join("")}`,
    ...rows,
  ].join("\n");
}

export function runOrdinarySimulation({ seed, minutes = 4, day: given, kinds, tell, tellsLog = false }: OrdinaryOptions) {
  const random = new SeededRandom(seed);
  const day = { ...drawDay(seed, random), ...given };
  const cluster = new OrdinaryCluster(day, seed);
  const { history, scheduler, faults, brokers } = cluster;
  const say = (line: string): void => tell?.(`${(scheduler.nowMs / 1_000).toFixed(3).padStart(9)} s  ${line}`);
  const beganMs = scheduler.nowMs;
  let hiccupCount = 0;
  say(JSON.stringify(day));
  if (tellsLog)
    brokers.launcher.eventListeners.add(({ name }, event, message, fields) =>
      say(`${name} ${event}: ${message} ${JSON.stringify(fields)}`),
    );
  try {
    const rounds = new Rounds(cluster);
    cluster.startClients(random);
    cluster.run(LONGEST_LAG_MS + 5_000);
    rounds.runCalm(FIRST_CALM_MS);
    do {
      const hiccups = drawHiccups(cluster, random, kinds);
      hiccupCount += hiccups.length;
      for (const { description } of hiccups) say(`HICCUP: ${description}`);
      const round = rounds.run(hiccups);
      if (tell !== undefined) say(`it has ended at ${(round.during.toMs / 1_000).toFixed(3)} s\n${describeClients(cluster, round)}`);
    } while (scheduler.nowMs < minutes * 60_000 && history.findings.length === 0);
    cluster.readEverything();
    if (day.relay !== "none" && brokers.launcher.relayedBytes.size === 0) history.find("nothing-relayed", "no record has passed a relay");
  } catch (error) {
    history.find("stuck", error instanceof Error ? error.message : String(error));
  }
  const operations = cluster.ledgers.reduce((sum, { entries }) => sum + entries.length, 0);
  const relayedBytes = Object.fromEntries(brokers.launcher.relayedBytes);
  const counts = { faults: hiccupCount, moves: brokers.moves, takeovers: brokers.takeovers };
  return {
    ...{ virtualMs: scheduler.nowMs, operations, tallies: history.tallies, findings: history.findings },
    ...{ strikes: faults.strikes.counts, crashPoints: faults.crashPoints.counts },
    load: { windowMs: scheduler.nowMs - beganMs, clients: 1, leastOperations: operations, ...counts, relayedBytes },
  };
}

if (import.meta.main) {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      minutes: { type: "string", default: "10" },
      hiccup: { type: "string", multiple: true },
      log: { type: "boolean", default: false },
    },
  });
  const unknown = values.hiccup?.find((kind) => !HICCUP_KINDS.includes(kind));
  if (unknown !== undefined) throw new Error(`the hiccups are ${HICCUP_KINDS.join(", ")}, not "${unknown}"`);
  const options = { seed: Number(positionals[0] ?? 1), minutes: Number(values.minutes), kinds: values.hiccup, tellsLog: values.log };
  const { findings } = runOrdinarySimulation({ ...options, tell: console.log });
  for (const { anomaly, detail } of findings) console.log(`FINDING ${anomaly} ${detail}`);
  console.log(findings.length === 0 ? "nothing found" : `${findings.length} findings`);
  process.exit(findings.length === 0 ? 0 : 1);
}
