/**
 * The time of a transaction, in ms and in durable writes. Needs Kafka's jars and the Python clients.
 *
 *   bun test/bench/transactions.ts [--server EXECUTABLE] [--wal device,express,s3] [--brokers 1,3] [--rows java,librdkafka,streams,aborts] [--seconds 8]
 *                                  [--override NAME=VALUE]... [--streams NAME=VALUE]...
 *
 * A producer commits one transaction after the other, each with a record for six partitions and a group's offset. A durable write is the
 * median of plain acknowledgements, also one after the other. With three brokers, the first has only the transaction's coordinator. The row
 * `streams` is the time from input to committed output in Kafka Streams with exactly-once, which commits every 100 ms.
 * The row `aborts` counts the errors of 1,000 aborts right after a commit. With several brokers the coordinator moves once a second.
 */
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { javaProgram, kafkaPeerHome, SHORT_LIVED } from "../conformance/support/clients.ts";
import { compileJava } from "../support/compile-java.ts";
import { python } from "../support/installed-tools.ts";
import { mustRunTool, repositoryRoot } from "../support/tools.ts";
import { weirExecutable } from "../support/weir-process.ts";
import { openStage, type Stage, TOPICS, WALS } from "./transactions/stage.ts";

const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
const { values } = parseArgs({
  options: {
    ...{ server: text(weirExecutable), wal: text(WALS.join()), brokers: text("1"), rows: text("java,librdkafka"), seconds: text("8") },
    override: { type: "string", multiple: true, default: [] },
    streams: { type: "string", multiple: true, default: [] },
  },
});
const CLASSES = join(repositoryRoot, "build", "bench", "transactions");
const SOURCES = join(import.meta.dir, "transactions");

/** Sorted. */
async function readTimes(row: string, { bootstrap }: Stage, seconds = values.seconds): Promise<number[]> {
  const java = [...javaProgram("streams", CLASSES, "Transactions", SHORT_LIVED), bootstrap, row === "java" ? "loop" : row];
  const command = row === "librdkafka" ? [python, join(SOURCES, "producers.py"), bootstrap, "loop"] : java;
  const times: number[] = JSON.parse(
    (await mustRunTool([...command, seconds, ...(row === "streams" ? values.streams : [])])).trim().split("\n").at(-1)!,
  );
  return times.sort((left, right) => left - right);
}

async function spread(stage: Stage): Promise<void> {
  // The first transaction creates the internal topics.
  await readTimes("librdkafka", stage, "0");
  await stage.move("__transaction_state", 1);
  await stage.move("__consumer_offsets", 2);
  for (const name of TOPICS) await Promise.all([stage.move(`${name}:0,1,2`, 2), stage.move(`${name}:3,4,5`, 3)]);
}

async function countAbortErrors(stage: Stage, brokerCount: number): Promise<string> {
  const running = mustRunTool([python, join(SOURCES, "producers.py"), stage.bootstrap, "aborts", "1000"]);
  let moveCount = 0;
  while (brokerCount > 1 && (await Promise.race([running, Bun.sleep(1_000)])) === undefined)
    await stage.move("__transaction_state", 1 + (++moveCount % brokerCount));
  return `1,000 aborts beside ${moveCount} moves: ${(await running).trim()}`;
}

const findShare = (times: readonly number[], share: number): number => times[Math.floor(share * times.length)] ?? Number.NaN;

await compileJava(CLASSES, join(kafkaPeerHome, "streams-lib", "*"), join(SOURCES, "Transactions.java"));
console.log(
  "| WAL | Brokers | One write, ms | Client | Count | p50, ms | p99, ms | p50, writes | p99, writes |\n|---|---|---|---|---|---|---|---|---|",
);
for (const name of values.wal.split(",")) {
  const wal = WALS.find((each) => each === name);
  if (wal === undefined) throw new Error(`--wal is a list of ${WALS.join(", ")}`);
  for (const brokerCount of values.brokers.split(",").map(Number)) {
    await using parts = new AsyncDisposableStack();
    const stage = await openStage(parts, resolve(values.server), wal, brokerCount, values.override);
    if (brokerCount >= 3) await spread(stage);
    const writeMs = findShare(await readTimes("write", stage, String(Number(values.seconds) / 2)), 0.5);
    for (const row of values.rows.split(",")) {
      if (row === "aborts") {
        console.log(await countAbortErrors(stage, brokerCount));
        continue;
      }
      const times = await readTimes(row, stage);
      const shares = [0.5, 0.99].map((share) => findShare(times, share));
      const figures = [...shares, ...shares.map((ms) => ms / writeMs)].map((figure) => figure.toFixed(1));
      console.log(`| ${[wal, brokerCount, writeMs.toFixed(1), row, times.length, ...figures].join(" | ")} |`);
    }
  }
}
