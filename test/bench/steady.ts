/**
 * The latency of one steady producer, alone and beside a broker's other work. Needs root, Go and kcat.
 *
 *   bun test/bench/steady.ts [--server EXECUTABLE|kafka] [--rows first,alone,json,...] [--runs 3] [--windows 2] [--seconds 12]
 *                            [--express] [--plain] [--rate N] [--override NAME=VALUE]... [--log FILE]
 *
 * The producer sends 5,000 requests of 1 kB a second, or 2,000 with --express, which mirrors the WAL to a fast bucket. The device is in memory.
 * The bucket has S3's latency, and TLS unless --plain is given. The bucket and the other work's clients run only on idle cores, and the
 * producer has a high priority, so that what remains is the broker's own. Every run has a new broker, which also has 3,000 idle partitions.
 * The row "first" is the first window after its start. The row "console" has its first request to the console, so list it before "search".
 * Each window is printed, and then the worst figures of each row.
 */
import { parseArgs } from "node:util";
import { SystemProcessor } from "../../src/machine/processor.ts";
import { weirExecutable } from "../support/weir-process.ts";
import { readStolenSeconds } from "./process-usage.ts";
import { holdRawLoad } from "./raw-load.ts";
import { openStage, readCpu, type Server } from "./steady/stage.ts";
import { BULK, createTopic, listWork, MEASURED, OLD, runLoad, toCommand, type Work } from "./steady/work.ts";

const { values } = parseArgs({
  options: {
    server: { type: "string", default: weirExecutable },
    rows: {
      type: "string",
      default: "first,alone,scrapes,json,lz4,reader,fast-reader,compaction,console,search,merging,table,100000-partitions,snapshot",
    },
    runs: { type: "string", default: "3" },
    windows: { type: "string", default: "2" },
    seconds: { type: "string", default: "12" },
    express: { type: "boolean", default: false },
    plain: { type: "boolean", default: false },
    rate: { type: "string" },
    override: { type: "string", multiple: true, default: [] },
    log: { type: "string" },
  },
});
const [seconds, windows] = [Number(values.seconds), Number(values.windows)];
const producer = { ...MEASURED, rate: values.rate ?? (values.express ? 2_000 : 5_000) };
const allWork: Readonly<Record<string, Work>> = { first: { isOnce: true }, ...listWork(windows) };
const rows = values.rows.split(",").map((name) => {
  const work = allWork[name];
  if (work === undefined) throw new Error(`--rows is a list of ${Object.keys(allWork).join(", ")}, not ${JSON.stringify(name)}`);
  return { name, work };
});
/** A hypervisor that takes back the memory of an ended process stops the whole machine for up to 30 ms at a time. */
const SETTLE_MS = 6_000;
const processor = new SystemProcessor();
const COLUMNS = [
  "p50, ms",
  "p99, ms",
  "p99.9, ms",
  "First thread, %",
  "All threads, %",
  "Machine busy, %",
  "Stolen, ms",
  "Other work, MB/s",
];
const results = new Map(rows.map(({ name }) => [name, [] as (readonly number[])[]]));

function printRow(name: string, figures: readonly number[]): void {
  console.log(`| ${[name, ...figures.map((value, at) => value.toFixed(at < 3 ? 1 : 0))].join(" | ")} |`);
}

/** In the order of `COLUMNS`. */
async function measureWindow(server: Server, { run, proof }: Work, window: number): Promise<readonly number[]> {
  const readProof = async () => (proof === undefined ? undefined : await server.weir?.readMetric(proof));
  await using load = await holdRawLoad(["nice", "-n", "-10", ...toCommand(server, { ...producer, seconds })]);
  const before = {
    proof: await readProof(),
    cpu: readCpu(server),
    idleMs: processor.readIdleMs(),
    stolen: readStolenSeconds(),
    atMs: performance.now(),
  };
  const measure = async (): Promise<number[]> => {
    const result = await load.run();
    const [cpu, tookMs] = [readCpu(server), performance.now() - before.atMs];
    const idleShare = (processor.readIdleMs() - before.idleMs) / tookMs / processor.readCores();
    const percents = [cpu.first - before.cpu.first, cpu.all - before.cpu.all].map((used) => (1e5 * used) / tookMs);
    return [result.p50!, result.p99!, result["p99.9"]!, ...percents, 100 * (1 - idleShare), 1_000 * (readStolenSeconds() - before.stolen)];
  };
  const [figures, speed = 0] = await Promise.all([measure(), run?.(server, seconds, window)]);
  if (before.proof !== undefined && (await readProof()) === before.proof)
    throw new Error(`${proof} has not risen:\n${server.weir?.logTail()}`);
  return [...figures, speed];
}

async function serveRows(server: Server, served: typeof rows): Promise<void> {
  let isWarm = false;
  for (const { name, work } of served) {
    if (name !== "first" && !isWarm) await runLoad(server, { ...producer, seconds: served[0]?.name === "first" ? seconds : 2 * seconds });
    isWarm = name !== "first";
    await work.prepare?.(server);
    for (let window = 0; window < (work.isOnce ? 1 : windows); window++) {
      const figures = await measureWindow(server, work, window);
      results.get(name)!.push(figures);
      printRow(name, figures);
    }
    await work.end?.(server);
  }
}

async function measureRun(): Promise<void> {
  const { server, express: isExpress, plain, override: overrides, log: logFile } = values;
  await using stage = await openStage({ server, speed: "standard", isTls: !plain, isExpress, overrides, logFile });
  {
    await using first = await stage.start();
    for (const { topic, partitions } of [MEASURED, OLD, BULK, { topic: "idle", partitions: 3_000 }])
      await createTopic(first, topic, partitions);
    for (const fill of new Set(rows.map(({ work }) => work.fill))) await fill?.(first);
  }
  // After the restart only the bucket has the input of the work.
  for (const [settings, served] of Map.groupBy(rows, ({ work }) => work.settings)) {
    await Bun.sleep(SETTLE_MS);
    await using started = await stage.start({ "log.cleaner.backoff.ms": "500", ...settings });
    await serveRows(started, served);
  }
}

const header = `| Row | ${COLUMNS.join(" | ")} |\n|${"---|".repeat(COLUMNS.length + 1)}`;
console.log(header);
for (let run = 0; run < Number(values.runs); run++) await measureRun();
console.log(`\nThe worst of each column:\n\n${header}`);
for (const [name, all] of results) {
  const worst = (_: string, at: number): number => (at === COLUMNS.length - 1 ? Math.min : Math.max)(...all.map((figures) => figures[at]!));
  printRow(name, COLUMNS.map(worst));
}
