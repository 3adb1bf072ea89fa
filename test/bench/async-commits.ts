/**
 * The time of asynchronous offset commits, beside that of acknowledgements. Needs Kafka's jars.
 *
 *   bun test/bench/async-commits.ts [--server EXECUTABLE] [--wal express,s3] [--protocol classic] [--rate 1000] [--seconds 45]
 *                                   [--override NAME=VALUE]...
 *
 * A Java producer sends records of 1 kB to six partitions. A Java consumer calls `commitAsync` after each poll that has records, as the
 * driver of the OpenMessaging Benchmark does. `--protocol` is a list of its `group.protocol`. The buckets are behind TLS, and have the
 * latencies of `support/s3-latency.ts`.
 *
 * A commit lasts until its callback, which Java runs in a later poll. A commit that is open at the end counts with its age, and so does
 * a record. A backlog shows as many open commits at the end.
 */
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { javaProgram, kafkaPeerHome, SHORT_LIVED } from "../conformance/support/clients.ts";
import { compileJava } from "../support/compile-java.ts";
import { mustRunTool, repositoryRoot } from "../support/tools.ts";
import { weirExecutable } from "../support/weir-process.ts";
import { openStage, WALS } from "./transactions/stage.ts";

/** As `AsyncCommits.java` prints it. */
interface Times {
  readonly count: number;
  readonly failed: number;
  readonly mostOpen: number;
  readonly openAtEnd: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
const { values } = parseArgs({
  options: {
    ...{ server: text(weirExecutable), wal: text("express,s3"), protocol: text("classic"), rate: text("1000"), seconds: text("45") },
    override: { type: "string", multiple: true, default: [] },
  },
});
const CLASSES = join(repositoryRoot, "build", "bench", "async-commits");
const COLUMNS = [
  ...["WAL", "Protocol", "Acknowledgement, p50 / p99 ms", "Commit, p50 / p99 ms", "Ratio of p99"],
  ...["Commits a second", "Most open", "Open at the end", "Failed records / commits"],
];

const showTimes = ({ p50Ms, p99Ms }: Times): string => `${p50Ms.toFixed(1)} / ${p99Ms.toFixed(1)}`;

await compileJava(CLASSES, join(kafkaPeerHome, "tools-lib", "*"), join(import.meta.dir, "async-commits", "AsyncCommits.java"));
console.log(`| ${COLUMNS.join(" | ")} |\n|${"---|".repeat(COLUMNS.length)}`);
for (const name of values.wal.split(",")) {
  const wal = WALS.find((each) => each === name);
  if (wal === undefined) throw new Error(`--wal is a list of ${WALS.join(", ")}`);
  for (const protocol of values.protocol.split(",")) {
    await using parts = new AsyncDisposableStack();
    const { bootstrap } = await openStage(parts, resolve(values.server), wal, 1, values.override);
    const command = [...javaProgram("tools", CLASSES, "AsyncCommits", SHORT_LIVED), bootstrap, protocol, values.rate, values.seconds];
    const output = await mustRunTool(command, { timeoutMs: (Number(values.seconds) + 120) * 1_000 });
    const { records, commits }: { records: Times; commits: Times } = JSON.parse(output.trim().split("\n").at(-1)!);
    const times = [showTimes(records), showTimes(commits), (commits.p99Ms / records.p99Ms).toFixed(2)];
    const counts = [Math.round(commits.count / Number(values.seconds)), commits.mostOpen, commits.openAtEnd];
    console.log(`| ${[wal, protocol, ...times, ...counts, `${records.failed} / ${commits.failed}`].join(" | ")} |`);
  }
}
