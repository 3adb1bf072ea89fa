/**
 * The time from a send of Kafka's Java producer until its consumer has the record. Needs root and a JDK.
 *
 *   bun test/bench/end-to-end.ts [--server EXECUTABLE|kafka]... [--seconds 300] [--megabytes 20] [--partitions 100] [--linger 5]
 *
 * The stage is that of `steady.ts`. The records have 1 kB. The time counts from the moment for which a send was planned.
 */
import { parseArgs } from "node:util";
import { weirExecutable } from "../support/weir-process.ts";
import { LoadProgram, numberIn } from "./load-program.ts";
import { openStage, readCpu } from "./steady/stage.ts";

const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
const { values } = parseArgs({
  options: {
    server: { type: "string", multiple: true, default: [weirExecutable] },
    seconds: text("300"),
    megabytes: text("20"),
    partitions: text("100"),
    // Kafka's default.
    linger: text("5"),
  },
});
const WARM_UP_SECONDS = 30;

async function measure(name: string): Promise<void> {
  await using stage = await openStage({
    server: name,
    speed: "standard",
    isTls: true,
    isExpress: false,
    overrides: [],
    logFile: undefined,
  });
  await using server = await stage.start();
  const load = await LoadProgram.start();
  await using _ = { [Symbol.asyncDispose]: () => load.stop() };
  const place = { bootstrap: server.bootstrap, topic: "load" };
  await load.command("create", { ...place, partitions: values.partitions });
  const before = readCpu(server);
  const { seconds, linger } = values;
  const rate = 1_000 * Number(values.megabytes);
  const answer = await load.command("rate", { ...place, rate, seconds, linger, warmUp: WARM_UP_SECONDS, consume: true });
  const percent = (100 * (readCpu(server).all - before.all)) / (Number(seconds) + WARM_UP_SECONDS);
  if (answer.received !== answer.records) throw new Error(`${answer.received} of ${answer.records} records have arrived`);
  const figures = [...["p50", "p99", "p999"].map((rank) => numberIn(answer, "arrivalMs", rank)), numberIn(answer, "ackMs", "p99"), percent];
  console.log(`| ${name} | ${figures.map((value) => value.toFixed(1)).join(" | ")} |`);
}

console.log("| Server | p50, ms | p99, ms | p99.9, ms | Acknowledgement p99, ms | Broker, % of a core |\n|---|---|---|---|---|---|");
for (const name of values.server) await measure(name);
