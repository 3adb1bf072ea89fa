/**
 * What a client quota does. Needs a JDK and what test/support/kafka-peer/setup.sh fetches.
 *
 *   bun test/bench/limited-client.ts rate                      how fast a producer gets that sends as fast as it may, beside a steady one, over a minute
 *   bun test/bench/limited-client.ts neighbour [--pairs 4]     latency of the steady producer while the limited one is nowhere, at another server, and here, in alternating runs
 *
 * With `--quota BYTES` a second and `--rate RECORDS` a second of the steady producer. The limited producer is a process of its own with the least weight on the machine (nice 19),
 * because its own work is not the broker's. The other server discards what it gets and throttles alike, so the difference between there and here is the broker's part. The limited
 * producer's first seconds are not measured: after a quiet time a client may send a whole quota window's worth at once.
 */
import { parseArgs } from "node:util";
import { alterClientQuotasApi } from "../../src/protocol/messages/alter-client-quotas.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { WeirProcess } from "../support/weir-process.ts";
import { type Answer, LoadProgram, numberIn } from "./load-program.ts";
import { readCpuSeconds, setSessionNice } from "./process-usage.ts";
import { alternate } from "./row.ts";
import { startDiscardProcess, WEIR_WAL_LAP_BYTES, weirOptions } from "./servers.ts";
import { formatSpread, summarize } from "./statistics.ts";

const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
const { values, positionals } = parseArgs({
  options: { quota: text("5000000"), rate: text("2000"), pairs: text("4"), seconds: text("15") },
  allowPositionals: true,
});
const quota = Number(values.quota);
const CLIENT = "limited";

using folder = new TemporaryFolder("limited-client");
const options = weirOptions(folder.path);
/** A short window is over soon. The rate is measured with the default. */
const windows: Readonly<Record<string, string>> = positionals[0] === "rate" ? {} : { "quota.window.num": "2" };
await using weir = await WeirProcess.start({ ...options, settings: { ...options.settings, ...windows } });
const bootstrap = `127.0.0.1:${weir.kafkaPort}`;
const [neighbour, limited] = await Promise.all([LoadProgram.start(), LoadProgram.start()]);
await using _ = { [Symbol.asyncDispose]: async () => void (await Promise.all([neighbour.stop(), limited.stop()])) };
setSessionNice(limited.pid, 19);

for (const topic of ["steady", "greedy"]) await neighbour.command("create", { bootstrap, topic, partitions: 1 });
{
  using connection = await KafkaConnection.open(weir.kafkaPort);
  const entity = [{ entityType: "client-id", entityName: CLIENT }];
  const ops = [{ key: "producer_byte_rate", value: quota, remove: false }];
  await connection.request(alterClientQuotasApi, 1, { entries: [{ entity, ops }], validateOnly: false });
}

interface Measured {
  readonly p50: number;
  readonly p99: number;
  /** CPU time of the broker, of one core. */
  readonly cpu: number;
}

async function measureNeighbour(seconds: number): Promise<Measured> {
  const before = readCpuSeconds(weir.pid);
  const load = { bootstrap, topic: "steady", rate: values.rate, seconds, warmUp: 1, data: "letters" };
  const answer = await neighbour.command("rate", load);
  const cpu = ((readCpuSeconds(weir.pid) - before) / (seconds + 1)) * 100;
  return { p50: numberIn(answer, "ackMs", "p50"), p99: numberIn(answer, "ackMs", "p99"), cpu };
}

/** What it holds back is small, so that it ends in time. */
const produceLimited = (seconds: number, at = bootstrap): Promise<Answer> =>
  limited.command("produce", { bootstrap: at, topic: "greedy", client: CLIENT, seconds, data: "letters", buffer: 2_000_000 });

async function showRate(): Promise<void> {
  await produceLimited(30);
  const [produced] = await Promise.all([produceLimited(60), measureNeighbour(60)]);
  const megabytes = numberIn(produced, "megabytesPerSecond");
  console.log(`${megabytes.toFixed(2)} MB/s of ${(quota / 1e6).toFixed(2)} MB/s (${((megabytes / quota) * 1e8).toFixed(0)} %)`);
}

async function showNeighbour(): Promise<void> {
  const seconds = Number(values.seconds);
  const elsewhere = await startDiscardProcess(quota);
  const places = { nowhere: undefined, elsewhere: elsewhere.bootstrap, here: bootstrap };
  const runs: Record<keyof typeof places, Measured[]> = { nowhere: [], elsewhere: [], here: [] };
  try {
    await alternate(Number(values.pairs), ["nowhere", "elsewhere", "here"] as const, async (name) => {
      const place = places[name];
      // What it may send at once is behind it then.
      if (place !== undefined) await produceLimited(2, place);
      const [measured] = await Promise.all([
        measureNeighbour(seconds),
        place === undefined ? undefined : produceLimited(seconds + 1, place),
      ]);
      runs[name].push(measured);
    });
  } finally {
    await elsewhere.stop();
  }
  console.log("| The limited producer is | p50 ms | p99 ms | CPU of the broker, % |\n| --- | --- | --- | --- |");
  for (const [name, measured] of Object.entries(runs)) {
    const figures = (["p50", "p99", "cpu"] as const).map((figure) => formatSpread(summarize(measured.map((each) => each[figure]))));
    console.log(`| ${[name, ...figures].join(" | ")} |`);
  }
}

// A file system is slower at the first write into each block, which a running broker's WAL has long behind it.
const lap = { bootstrap, topic: "lap" };
await neighbour.command("create", { ...lap, partitions: 1 });
await neighbour.command("produce", { ...lap, seconds: 60, maxBytes: WEIR_WAL_LAP_BYTES, data: "letters", batch: 1_048_576, linger: 5 });
await neighbour.command("delete", lap);
// The client's code is slow at first.
await measureNeighbour(10);
await (positionals[0] === "rate" ? showRate() : showNeighbour());
