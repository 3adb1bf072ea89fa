/**
 * Acknowledgement latency and full speed on volumes with limits, under the light load program `rawload/`. Needs root and Go.
 *
 *   bun test/bench/volume.ts [--rows REGEX] [--runs 3] [--seconds 10] [--warm-up 10] [--against EXECUTABLE] [--override KEY=VALUE]...
 *
 * Every run has a new broker with default settings, which knows nothing of its volume. Its bucket has S3's latency. It first warms up under the same load, so that its code is
 * compiled. With --against, the two executables alternate. Run it on a quiet machine.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { BUCKET_ENVIRONMENT } from "../chaos/hosts/bucket.ts";
import { GP3, LimitedVolume, UNLIMITED, type VolumeLimits } from "../support/limited-volume.ts";
import { startSlowBucket } from "../support/slow-bucket.ts";
import { mustRunTool } from "../support/tools.ts";
import { WeirProcess, weirExecutable } from "../support/weir-process.ts";
import { buildRawLoad } from "./raw-load.ts";
import { alternate } from "./row.ts";
import { formatSpread, summarize } from "./statistics.ts";
import { ON_IDLE_CORES } from "./steady/stage.ts";

const SMALL = "-conns 4 -rate 10000";
const BATCHES = "-conns 4 -records 16 -rate 3125";

/** Undefined limits: the default WAL file, on the disk of the temporary folder. */
const ROWS: readonly (readonly [name: string, limits: VolumeLimits | undefined, load: string])[] = [
  ["gp3, 10,000 requests/s of 1 kB", GP3, SMALL],
  ["gp3, 50 MB/s in batches of 16 kB", GP3, BATCHES],
  ["1,000 IOPS, 10,000 requests/s of 1 kB", { ...GP3, iops: 1000 }, SMALL],
  ["1,000 IOPS, 50 MB/s in batches of 16 kB", { ...GP3, iops: 1000 }, BATCHES],
  ["6,000 IOPS, 10,000 requests/s of 1 kB", { ...GP3, iops: 6000 }, SMALL],
  ["6,000 IOPS, 50 MB/s in batches of 16 kB", { ...GP3, iops: 6000 }, BATCHES],
  ["500 IOPS, 10,000 requests/s of 1 kB", { ...GP3, iops: 500 }, SMALL],
  ["gp3, one request of 1 kB at a time", GP3, "-conns 1 -in-flight 1"],
  ["file, 5,000 requests/s of 1 kB", undefined, "-conns 4 -rate 5000"],
  ["file, 100 requests/s of 1 kB", undefined, "-conns 4 -rate 100"],
  ["file, full speed, batches of 16 kB", undefined, "-conns 8 -records 16"],
  ["file, full speed, batches of 1 MB", undefined, "-conns 2 -records 1000"],
  ["no limit, 10,000 requests/s of 1 kB", UNLIMITED, SMALL],
  ["no limit, 50 MB/s in batches of 16 kB", UNLIMITED, BATCHES],
  ["no limit, 100 requests/s of 1 kB", UNLIMITED, "-conns 4 -rate 100"],
  ["no limit, one request of 1 kB at a time", UNLIMITED, "-conns 1 -in-flight 1"],
  ["no limit, full speed, one connection, batches of 16 kB", UNLIMITED, "-conns 1 -records 16"],
  ["no limit, full speed, 100 connections, records of 100 bytes", UNLIMITED, "-conns 100 -size 100"],
  ["no limit, full speed, batches of 16 kB", UNLIMITED, "-conns 8 -records 16"],
  ["no limit, full speed, batches of 1 MB", UNLIMITED, "-conns 2 -records 1000"],
];
const COLUMNS = ["p50", "p99", "batches/s", "MB/s", "us/batch", "writes/s"] as const;

type Figures = Readonly<Record<(typeof COLUMNS)[number], number>>;

const { values } = parseArgs({
  options: {
    rows: { type: "string", default: "." },
    runs: { type: "string", default: "3" },
    seconds: { type: "string", default: "10" },
    "warm-up": { type: "string", default: "10" },
    against: { type: "string" },
    override: { type: "string", multiple: true, default: [] },
  },
});
const rawload = await buildRawLoad();

async function measure(executable: string, limits: VolumeLimits | undefined, load: string): Promise<Figures> {
  const folder = mkdtempSync(join(limits === undefined ? tmpdir() : "/dev/shm", "weir-bench-"));
  using _ = { [Symbol.dispose]: () => rmSync(folder, { recursive: true }) };
  using volume = limits === undefined ? undefined : new LimitedVolume(2 ** 29);
  if (volume !== undefined) await mustRunTool([executable, "wal", "format", volume.path]);
  volume?.limit(limits ?? UNLIMITED);
  const args = values.override.flatMap((setting) => ["--override", setting]);
  const place =
    volume === undefined
      ? { settings: { wal: "file:wal?size=4GiB" } }
      : { settings: { wal: `block:${volume.path}` }, wrapper: volume.wrapper };
  await using bucket = await startSlowBucket("standard", { wrapper: ON_IDLE_CORES });
  const settings = { ...place.settings, "object.store": bucket.urlOf("weir") };
  await using weir = await WeirProcess.start({ folder, executable, args, ...place, settings, environment: BUCKET_ENVIRONMENT });
  await mustRunTool([executable, "topic", "create", "load", "--partitions", "6", "--bootstrap-server", weir.bootstrap]);
  const run = (seconds: string): Promise<string> =>
    mustRunTool([rawload, "-addr", weir.bootstrap, "-pid", String(weir.pid), "-partitions", "6", "-seconds", seconds, ...load.split(" ")]);
  const countWrites = async (): Promise<number> => (await weir.readMetric("weir_wal_write_seconds_count")) ?? 0;
  await run(values["warm-up"]);
  const before = await countWrites();
  const figures = JSON.parse(await run(values.seconds)) as Figures;
  for (const line of weir.log().split("\n")) if (line.includes("wal.volume")) console.error(line);
  return { ...figures, "writes/s": ((await countWrites()) - before) / Number(values.seconds) };
}

const executables = values.against === undefined ? [weirExecutable] : [weirExecutable, values.against];
console.log("| Volume and load | ack p50 ms | ack p99 ms | requests/s | MB/s | CPU us a request | writes/s |");
console.log(`|${" --- |".repeat(COLUMNS.length + 1)}`);
for (const [name, limits, load] of ROWS.filter(([name]) => new RegExp(values.rows).test(name))) {
  const results = new Map(executables.map((executable) => [executable, [] as Figures[]]));
  await alternate(Number(values.runs), executables, async (executable) => {
    results.get(executable)?.push(await measure(executable, limits, load));
  });
  for (const [executable, runs] of results) {
    const cells = COLUMNS.map((column) => formatSpread(summarize(runs.map((figures) => figures[column]))));
    console.log(`| ${[executable === weirExecutable ? name : "the other executable", ...cells].join(" | ")} |`);
  }
}
