/**
 * How fast one consumer reads a topic from the bucket, with and without the latency of S3. Needs Go.
 *
 *   bun test/bench/cold-read.ts [--partitions 1,200] [--megabytes 3000] [--runs 3] [--set KEY=VALUE] [--executable PATH] [--kcat]
 *
 * The bucket is a stand-in in this process. With latency, a GET takes 25 ms (p50) and 120 ms (p99), plus its bytes at 90 MB/s.
 * Every read starts on a new broker, whose caches are empty. The objects are not merged. Several executables read the same objects.
 * The consumer has a fetch session, which moves served partitions to the end. With --kcat it is librdkafka, which rotates them by one.
 */
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { BUCKET_ENVIRONMENT } from "../chaos/hosts/bucket.ts";
import { FakeS3, type SeenRequest } from "../support/fake-s3.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { mustRunTool } from "../support/tools.ts";
import { WeirProcess, weirExecutable } from "../support/weir-process.ts";
import { buildRawLoad, type RawFlags, type RawResult, rawArguments } from "./raw-load.ts";
import { formatSpread, summarize } from "./statistics.ts";

const GET_P50_MS = 25;
const GET_P99_MS = 120;
const GET_BYTES_PER_MS = 90_000;
/** Of the standard normal distribution. */
const P99_DEVIATIONS = 2.326;

const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
const { values } = parseArgs({
  options: {
    partitions: text("1,200"),
    megabytes: text("3000"),
    runs: text("3"),
    kcat: { type: "boolean", default: false },
    set: { type: "string", multiple: true, default: [] },
    executable: { type: "string", multiple: true, default: [weirExecutable] },
  },
});

const rawLoad = await buildRawLoad();

function countBytes({ headers }: SeenRequest): number {
  const [, first, last] = /(\d*)-(\d+)/.exec(headers.get("range") ?? "") ?? [];
  return first === "" ? Number(last) : Number(last ?? -1) - Number(first ?? 0) + 1;
}

/** Log-normal. */
function drawLatencyMs(): number {
  const normal = Math.sqrt(-2 * Math.log(1 - Math.random())) * Math.cos(2 * Math.PI * Math.random());
  return GET_P50_MS * (GET_P99_MS / GET_P50_MS) ** (normal / P99_DEVIATIONS);
}

async function readWithKcat({ bootstrap }: WeirProcess): Promise<Pick<RawResult, "bytes" | "MB/s">> {
  const startMs = performance.now();
  const sizes = await mustRunTool(["kcat", "-C", "-b", bootstrap, "-t", "load", "-e", "-q", "-f", "%S\n"], { timeoutMs: 600_000 });
  const tookMs = performance.now() - startMs;
  const bytes = sizes.split("\n").reduce((sum, size) => sum + Number(size), 0);
  return { bytes, "MB/s": bytes / 1e3 / tookMs };
}

async function measure(partitions: number): Promise<void> {
  using folder = new TemporaryFolder("cold-read");
  await using bucket = new FakeS3();
  const settings = {
    "object.store": `s3://bucket/weir?region=us-east-1&endpoint=${bucket.endpoint}&pathStyle=true`,
    "merge.interval.ms": "-1",
    ...Object.fromEntries(values.set.map((pair) => pair.split("="))),
  };
  const start = (executable: string) => WeirProcess.start({ folder: folder.path, settings, environment: BUCKET_ENVIRONMENT, executable });
  const load = async (weir: WeirProcess, flags: RawFlags): Promise<string> =>
    await mustRunTool([rawLoad, ...rawArguments({ addr: weir.bootstrap, partitions, ...flags })]);

  async function read(executable: string, hasLatency: boolean) {
    await using weir = await start(executable);
    let [gets, bytes] = [0, 0];
    bucket.delayMs = (request) => {
      if (request.method !== "GET" || !request.headers.has("range")) return 0;
      gets += 1;
      bytes += countBytes(request);
      return hasLatency ? drawLatencyMs() + countBytes(request) / GET_BYTES_PER_MS : 0;
    };
    const result = values.kcat ? await readWithKcat(weir) : (JSON.parse(await load(weir, { mode: "catch-up", seconds: 0 })) as RawResult);
    bucket.delayMs = () => 0;
    await weir.stop();
    const gigabytes = result.bytes! / 1e9;
    return { speed: result["MB/s"]!, gets: gets / gigabytes, megabytes: bytes / 1e6 / gigabytes };
  }

  {
    await using weir = await start(values.executable[0]!);
    await load(weir, { mode: "create", replicas: 1 });
    await load(weir, { conns: 4, records: 16, "per-request": partitions, megabytes: values.megabytes });
    await weir.stop();
  }
  const results = new Map(values.executable.map((executable) => [executable, [] as number[][]]));
  for (let run = 0; run < Number(values.runs); run++) {
    for (const [executable, rows] of run % 2 === 0 ? results : [...results].toReversed()) {
      const [quick, slow] = [await read(executable, false), await read(executable, true)];
      rows.push([quick.speed, slow.speed, (100 * slow.speed) / quick.speed, slow.gets, slow.megabytes]);
    }
  }
  for (const [executable, rows] of results) {
    const cells = rows[0]!.map((_, column) => formatSpread(summarize(rows.map((row) => row[column]!))));
    console.log(`| ${executable} | ${partitions} | ${cells.join(" | ")} |`);
  }
}

console.log(`${availableParallelism()} cores; median, lowest and highest of ${values.runs} reads of ${values.megabytes} MB\n`);
console.log("| Executable | Partitions | MB/s without latency | MB/s with latency | % | GETs per GB | MB from the bucket per GB |");
console.log("|---|---|---|---|---|---|---|");
for (const partitions of values.partitions.split(",")) await measure(Number(partitions));
