/**
 * Latency, crossing bytes and cost of each choice of docs/scaling.md, in three zones. hosts/README.md describes them. Needs root and Go.
 *
 *   bun test/chaos/zones.ts [CHOICE...] [--wal device,s3,peer] [--rate 15] (MB a second) [--warm-up 8] [--seconds 10]
 *                           [--override KEY=VALUE]...
 *
 * Without a choice, it runs none, zone and all. The choices local, local-share, all-fast and all-fast-hashed have fast
 * buckets, and their defaults are `--wal mirror-express --rate 10`.
 *
 * The brokers get a high `zone.price`, so that relayed records take parcels. For lanes, add `--override zone.price=0.02`.
 *
 * The exit code is 1 if records are lost, if more cross than the choice allows, if the group rebalances or falls behind while it is measured,
 * or if Weir's counters are off by more than 5 %. Times are printed, and are never a finding. Faults are in `hosts.ts --relay`.
 */
import { parseArgs } from "node:util";
import { hasLoadClients, noLoadClients } from "./cluster/load-clients.ts";
import type { RequestCounts } from "./hosts/bucket.ts";
import { parseWalKind, whyNoHosts, ZONES } from "./hosts/hosts.ts";
import { measure, type TopicLoad } from "./zones/measure.ts";
import { formatRow, type Goals, listFindings, listWarnings, type Row, TABLE_HEAD } from "./zones/report.ts";

interface Choice {
  readonly topic: TopicLoad;
  readonly goals?: Goals;
  readonly hasFastBuckets?: boolean;
}

const plain: TopicLoad = { configs: {}, clients: "everywhere" };
const all: TopicLoad = { ...plain, isRelayed: true };

const NONE_CROSS: Goals = { crossing: 0.005 };
const FAST_RELAYS: Goals = { crossing: 0.02, ackP50Ms: 25, ackP99Ms: 45, readP99Ms: 70 };
const fast = (topic: TopicLoad, goals: Goals): Choice => ({ topic, goals, hasFastBuckets: true });

const choices: Readonly<Record<string, Choice>> = {
  none: { topic: plain },
  zone: { topic: { ...plain, configs: { "weir.zone": ZONES[0] }, clients: "own zone" }, goals: NONE_CROSS },
  all: { topic: all, goals: NONE_CROSS },
  // Rack-aware producers, and groups that the server assigns. Nothing is relayed.
  local: fast({ ...plain, application: { protocol: "consumer", hasKeys: false } }, { crossing: 0.01, readP99Ms: 25 }),
  "local-share": fast({ ...plain, application: { protocol: "share", hasKeys: false } }, { crossing: 0.02 }),
  "all-fast": fast(all, FAST_RELAYS),
  // Every producer spreads its keys over all partitions, so batches are small. The group uses the protocol of KIP-848.
  "all-fast-hashed": fast({ ...all, application: { protocol: "consumer", hasKeys: true } }, FAST_RELAYS),
};

const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    ...{ "warm-up": text("8"), seconds: text("10") },
    wal: { type: "string" },
    rate: { type: "string" },
    override: { type: "string", multiple: true, default: [] },
  },
});

function getNumber(name: "rate" | "warm-up" | "seconds", fallback?: number): number {
  const value = Number(values[name] ?? fallback);
  if (!(value > 0)) throw new Error(`--${name} needs a positive number, not "${values[name]}"`);
  return value;
}

function plan(name: string) {
  const choice = choices[name];
  if (choice === undefined) throw new Error(`no choice "${name}"; there is ${Object.keys(choices).join(", ")}`);
  return { name, choice };
}

async function main(): Promise<number> {
  const whyNot = whyNoHosts() ?? (hasLoadClients ? undefined : noLoadClients);
  if (whyNot !== undefined) throw new Error(whyNot);
  const plans = (positionals.length > 0 ? positionals : ["none", "zone", "all"]).map(plan);
  const settings = { "zone.price": "1", ...Object.fromEntries(values.override.map((pair) => pair.split(/=(.*)/, 2))) };
  const options = { warmUpSeconds: getNumber("warm-up"), seconds: getNumber("seconds"), settings };
  const runs = plans.flatMap(({ name, choice }) => {
    const { hasFastBuckets = false } = choice;
    const wals = (values.wal ?? (hasFastBuckets ? "mirror-express" : "device,s3,peer")).split(",").map(parseWalKind);
    const own = {
      ...(hasFastBuckets && { fastBuckets: true }),
      bytesPerSecond: getNumber("rate", hasFastBuckets ? 10 : 15) * 1e6,
    };
    return wals.map((wal) => ({ name, choice, wal, own }));
  });
  const rows: Row[] = [];
  console.log(TABLE_HEAD);
  for (const ofWal of Map.groupBy(runs, ({ wal }) => wal).values()) {
    for (const { name, choice, wal, own } of ofWal) {
      const measurement = await measure(choice.topic, { ...options, ...own, wal });
      const row = { choice: name, wal, goals: choice.goals ?? {}, measurement };
      rows.push(row);
      console.log(formatRow(row));
    }
  }
  for (const row of rows) {
    const { requests, fastRequests, seconds } = row.measurement;
    const rates = (counts: RequestCounts) =>
      Object.entries(counts)
        .map(([kind, count]) => `${kind} ${(count / seconds).toFixed(1)}`)
        .join(", ");
    console.log(`${row.choice} with ${row.wal}: requests a second: ${rates(requests)}`);
    if (fastRequests !== undefined) console.log(`  at the fast buckets: ${rates(fastRequests)}`);
    for (const warning of listWarnings(row)) console.log(`  warning: ${warning}`);
    for (const finding of listFindings(row)) console.log(`  FINDING: ${finding}`);
  }
  return rows.every((row) => listFindings(row).length === 0) ? 0 : 1;
}

process.exit(await main());
