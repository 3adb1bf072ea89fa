/**
 * Throughput and CPU time with a bucket behind TLS, uploads included. Needs root and Go.
 *
 *   bun test/bench/throughput.ts [--server EXECUTABLE|kafka]... [--rows lz4-1m,cold-read,...] [--runs 3] [--seconds 5] [--override NAME=VALUE]...
 *
 * The stage is that of `steady.ts`, but the bucket has no latency. The first thread runs the event loop, so its time limits a broker on a
 * machine with many cores. A row is run once more than --runs says, to warm up. The figures are medians.
 */
import { parseArgs } from "node:util";
import { weirExecutable } from "../support/weir-process.ts";
import type { RawFlags } from "./raw-load.ts";
import { summarize } from "./statistics.ts";
import { openStage, readCpu, type Server, type Stage } from "./steady/stage.ts";
import { createTopic, fillOld, OLD, runLoad, waitForUploads } from "./steady/work.ts";

const { values } = parseArgs({
  options: {
    server: { type: "string", multiple: true, default: [weirExecutable] },
    rows: { type: "string" },
    runs: { type: "string", default: "3" },
    seconds: { type: "string", default: "5" },
    override: { type: "string", multiple: true, default: [] },
  },
});

const FEW = { topic: "few", partitions: 6 };
const MANY = { topic: "many", partitions: 1_000 };
/** Kafka keeps its segments in memory here, so a run at full speed is limited. */
const FULL = { ...FEW, megabytes: 800 };
const ROWS: Readonly<Record<string, RawFlags>> = {
  "cold-read": { ...OLD, mode: "catch-up" },
  "100-bytes": { ...FEW, conns: 100, size: 100 },
  "5000-requests": { ...FEW, conns: 4, rate: 5_000 },
  "1000-partitions": { ...MANY, conns: 50, "per-request": 40, rate: 500 },
  keyed: { ...MANY, conns: 50, "per-request": 10, keys: "true", megabytes: 300 },
  "50-mb": { ...FEW, conns: 4, records: 16, rate: 3_125 },
  "json-16k": { ...FULL, conns: 8, records: 16 },
  "json-1m": { ...FULL, conns: 2, records: 1_000 },
  "lz4-1m": { ...FULL, conns: 2, records: 1_000, codec: "lz4" },
};
const rows = (values.rows?.split(",") ?? Object.keys(ROWS)).map((name) => {
  const flags = ROWS[name];
  if (flags === undefined) throw new Error(`--rows is a list of ${Object.keys(ROWS).join(", ")}, not ${JSON.stringify(name)}`);
  return { name, flags };
});
const COLUMNS = ["MB/s", "Batches/s", "First thread, s/GB", "All threads, s/GB", "All threads, µs a batch", "Shrinks in uploads"];
const SETTINGS = { "upload.interval.ms": "2000", "merge.interval.ms": "-1" };
const RETENTION = "retention.bytes=100000000,segment.bytes=50000000,file.delete.delay.ms=100";

const readUploaded = async ({ weir }: Server): Promise<number> => (await weir?.readMetric("weir_upload_object_bytes_total")) ?? 0;

/** In the order of `COLUMNS`. */
async function measure(server: Server, flags: RawFlags): Promise<readonly number[]> {
  const [uploadedBefore, before] = [await readUploaded(server), readCpu(server)];
  const result = await runLoad(server, { seconds: values.seconds, ...flags });
  await waitForUploads(server);
  const after = readCpu(server);
  const [gigabytes, all] = [result.bytes! / 1e9, after.all - before.all];
  const uploadedBytes = (await readUploaded(server)) - uploadedBefore;
  const times = [(after.first - before.first) / gigabytes, all / gigabytes, (1e6 * all) / result.batches!];
  return [result["MB/s"]!, result["batches/s"]!, ...times, uploadedBytes === 0 ? Number.NaN : result.bytes! / uploadedBytes];
}

async function fill(stage: Stage): Promise<void> {
  await using server = await stage.start(SETTINGS);
  await createTopic(server, OLD.topic, OLD.partitions);
  await fillOld(server);
}

async function measureServer(name: string): Promise<void> {
  const options = {
    server: name,
    speed: "instant",
    isTls: true,
    isExpress: false,
    overrides: values.override,
    logFile: undefined,
  } as const;
  await using stage = await openStage(options);
  // After the restart only the bucket has the old records.
  if (rows.some(({ flags }) => flags.topic === OLD.topic)) await fill(stage);
  await using server = await stage.start({ ...SETTINGS, "log.retention.check.interval.ms": "5000" });
  await runLoad(server, { mode: "create", ...FEW, configs: RETENTION });
  await createTopic(server, MANY.topic, MANY.partitions);
  for (const row of rows) {
    const runs: (readonly number[])[] = [];
    for (let run = 0; run <= Number(values.runs); run++) runs.push(await measure(server, row.flags));
    const medians = COLUMNS.map((_, at) => summarize(runs.slice(1).map((figures) => figures[at]!))!.median);
    console.log(`| ${name} | ${row.name} | ${medians.map((value) => value.toFixed(value < 20 ? 2 : 0)).join(" | ")} |`);
  }
}

console.log(`| Server | Row | ${COLUMNS.join(" | ")} |\n|${"---|".repeat(COLUMNS.length + 2)}`);
for (const name of values.server) await measureServer(name);
