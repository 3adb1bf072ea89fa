/**
 * The dual write: one broker with a WAL on a device and in a fast bucket of another zone. Needs Go and `dist/weir`.
 *
 *   bun test/bench/dual-write.ts [--rows defaults,interval-1,cpu] [--runs 3] [--seconds 6] [--warm-up 25] [--rate 2000] [--folder DIR]
 *
 * The load is open: `--rate` requests a second of one record of 1,000 bytes, timed from when each was due. The buckets are stand-ins
 * without TLS, with the latencies of `../support/s3-latency.ts`. The device is a file in `--folder`. All share the machine's cores.
 * The row `cpu` runs `put-cpu.ts`, which has no broker.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { BUCKET_ENVIRONMENT } from "../chaos/hosts/bucket.ts";
import { startSlowBucket } from "../support/slow-bucket.ts";
import { mustRunTool } from "../support/tools.ts";
import { WeirProcess } from "../support/weir-process.ts";
import { readCpuSeconds, readMachineBusySeconds } from "./process-usage.ts";
import { buildRawLoad, type RawFlags, rawArguments } from "./raw-load.ts";
import { formatSpread, summarize } from "./statistics.ts";

const CPU_SECONDS = 1.5;
const BROKER_ROWS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  defaults: {},
  "interval-1": { "wal.s3.interval.ms": "1" },
};

const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
const { values } = parseArgs({
  options: {
    rows: text("defaults,interval-1,cpu"),
    runs: text("3"),
    seconds: text("6"),
    "warm-up": text("25"),
    rate: text("2000"),
    folder: text(tmpdir()),
  },
});
const [runs, seconds, rows] = [Number(values.runs), Number(values.seconds), values.rows.split(",")];
const unknown = rows.find((row) => row !== "cpu" && !(row in BROKER_ROWS));
if (unknown !== undefined) throw new Error(`there is no row ${unknown}`);

type Figures = Readonly<Record<string, number>>;

async function repeat(measure: () => Promise<Figures>): Promise<Figures[]> {
  const results: Figures[] = [];
  while (results.length < runs) results.push(await measure());
  return results;
}

async function measureBroker(settings: Readonly<Record<string, string>>): Promise<Figures[]> {
  const rawLoad = await buildRawLoad();
  const folder = mkdtempSync(join(values.folder, "weir-dual-write-"));
  using _folder = { [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }) };
  await using cluster = await startSlowBucket("cluster");
  await using fast = await startSlowBucket("fast");
  await using weir = await WeirProcess.start({
    folder,
    environment: BUCKET_ENVIRONMENT,
    settings: {
      wal: `mirror:file:${join(folder, "wal")}?size=1GiB,express:`,
      "object.store": cluster.urlOf("weir"),
      "broker.rack": "zone-a",
      "zone.buckets": `zone-a=${fast.urlOf("a")},zone-b=${fast.urlOf("b")}`,
      cloud: "none",
      ...settings,
    },
  });
  const load = (flags: RawFlags) => mustRunTool([rawLoad, ...rawArguments({ addr: weir.bootstrap, partitions: 60, ...flags })]);
  const countPuts = async () => (await fast.readCounts()).PUT ?? 0;
  await load({ mode: "create" });
  await load({ conns: 10, rate: values.rate, seconds: values["warm-up"] });
  return await repeat(async () => {
    const [putsBefore, cpuBefore, busyBefore] = [await countPuts(), readCpuSeconds(weir.pid), readMachineBusySeconds()];
    const began = performance.now();
    const { p50, p99 } = JSON.parse(await load({ conns: 10, rate: values.rate, seconds }));
    const tookSeconds = (performance.now() - began) / 1000;
    const puts = (await countPuts()) - putsBefore;
    if (puts === 0) throw new Error(`the broker did not write to the fast bucket:\n${weir.logTail()}`);
    return {
      "ack p50, ms": p50,
      "ack p99, ms": p99,
      "PUTs a second": puts / seconds,
      "broker, % of a core": (100 * (readCpuSeconds(weir.pid) - cpuBefore)) / tookSeconds,
      "machine busy, %": (100 * (readMachineBusySeconds() - busyBefore)) / tookSeconds / availableParallelism(),
    };
  });
}

async function measureCpu(way: "sdk" | "direct"): Promise<Figures[]> {
  await using fast = await startSlowBucket("fast");
  const variables = Object.entries(BUCKET_ENVIRONMENT).map((entry) => entry.join("="));
  const command = ["env", ...variables, process.execPath, join(import.meta.dir, "put-cpu.ts"), way, fast.endpoint, `${CPU_SECONDS}`];
  return await repeat(async () => ({ "CPU for one PUT, µs": JSON.parse(await mustRunTool(command)).micros }));
}

function printTable(results: ReadonlyMap<string, readonly Figures[]>): void {
  const labels = Object.keys([...results.values()][0]?.[0] ?? {});
  if (labels.length > 0) console.log(`\n| Row | ${labels.join(" | ")} |\n|---|${"---|".repeat(labels.length)}`);
  for (const [row, all] of results) {
    const cells = labels.map((label) => formatSpread(summarize(all.flatMap((figures) => figures[label] ?? []))));
    console.log(`| ${row} | ${cells.join(" | ")} |`);
  }
}

console.log(`${availableParallelism()} cores; ${values.rate} requests a second; median, lowest and highest of ${runs} runs`);
const brokers = new Map<string, Figures[]>();
for (const [row, settings] of Object.entries(BROKER_ROWS)) if (rows.includes(row)) brokers.set(row, await measureBroker(settings));
printTable(brokers);
const ways = new Map<string, Figures[]>();
if (rows.includes("cpu")) for (const way of ["sdk", "direct"] as const) ways.set(way, await measureCpu(way));
printTable(ways);
