/**
 * How long a Kafka Streams application takes to read a table of a million keys again, after its state folder was deleted: Weir and Apache Kafka in alternating pairs.
 * Both compact the changelog while it is written, and all that they can of it before the first restore.
 *
 *   bun test/bench/streams-restore.ts [--keys 1250000] [--rounds 3] [--pairs 3] [--only weir|kafka] [--guarantee at_least_once|exactly_once_v2]
 *       [--folder FOLDER]
 *
 * One key in five ends deleted. FOLDER keeps the data of both brokers, so that a later run only restores: filling takes minutes. `--pairs 0` only fills. Weir starts
 * again before each restore, with empty caches.
 */
import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { buildStreams } from "../conformance/kafka/applications/streams-program.ts";
import {
  fillTable,
  type Guarantee,
  getChangelog,
  INPUT_TOPIC,
  produceInputs,
  restoreTable,
} from "../conformance/kafka/applications/streams-restore.ts";
import { readKafkaCompactedEnd } from "../support/compacted-ends.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { type KafkaPeer, startKafkaPeer } from "../support/kafka-peer.ts";
import { createTopicRaw } from "../support/raw-client.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { WeirProcess } from "../support/weir-process.ts";
import { readCpuSeconds } from "./process-usage.ts";
import { alternate } from "./row.ts";
import { weirOptions } from "./servers.ts";
import { formatSpread, summarize } from "./statistics.ts";

const PARTITIONS = 4;
const BROKER_SETTINGS = { "log.cleaner.backoff.ms": "1000", "group.initial.rebalance.delay.ms": "0" };
const SEGMENT_MS = 30_000;
/** What Streams does not set by itself. Kafka leaves a partition's last segment alone, Weir what is younger than `segment.ms`. */
const CHANGELOG_CONFIGS = {
  "min.cleanable.dirty.ratio": "0.01",
  "delete.retention.ms": "0",
  "segment.ms": String(SEGMENT_MS),
  "segment.bytes": String(4 * 2 ** 20),
};
const POLL_MS = 200;

const { values } = parseArgs({
  options: {
    keys: { type: "string", default: "1250000" },
    rounds: { type: "string", default: "3" },
    pairs: { type: "string", default: "3" },
    only: { type: "string" },
    guarantee: { type: "string" },
    folder: { type: "string" },
  },
});
const guarantees: readonly Guarantee[] = ["at_least_once", "exactly_once_v2"];
const updates = { keys: Number(values.keys), rounds: Number(values.rounds) };

interface Server {
  readonly name: string;
  readonly port: number;
  readonly pid: number;
  /** Resolves when it has compacted all that it can of the topic. */
  untilCompacted(topic: string): Promise<void>;
  emptyCaches(): Promise<void>;
  stop(): Promise<unknown>;
}

class WeirUnderTest implements Server {
  readonly name = "Weir";
  readonly #folder: string;
  #weir: WeirProcess;

  private constructor(folder: string, weir: WeirProcess) {
    this.#folder = folder;
    this.#weir = weir;
  }

  static async start(folder: string): Promise<WeirUnderTest> {
    return new WeirUnderTest(folder, await WeirUnderTest.#start(folder));
  }

  static #start(folder: string): Promise<WeirProcess> {
    const { settings, ...options } = weirOptions(folder);
    return WeirProcess.start({ ...options, settings: { ...settings, ...BROKER_SETTINGS } });
  }

  get port(): number {
    return this.#weir.kafkaPort;
  }

  get pid(): number {
    return this.#weir.pid;
  }

  /** No run for longer than the newest records take to be worth one. */
  async untilCompacted(): Promise<void> {
    const countRuns = () => this.#weir.readMetric("weir_compaction_runs_total");
    for (let before: number | undefined = -1, count = await countRuns(); count !== before; count = await countRuns()) {
      before = count;
      await Bun.sleep(SEGMENT_MS * 1.2);
    }
  }

  async emptyCaches(): Promise<void> {
    await this.#weir.stop();
    this.#weir = await WeirUnderTest.#start(this.#folder);
  }

  stop(): Promise<unknown> {
    return this.#weir.stop();
  }
}

class KafkaUnderTest implements Server {
  readonly name = "Kafka";
  readonly #folder: string;
  readonly #kafka: KafkaPeer;

  private constructor(folder: string, kafka: KafkaPeer) {
    this.#folder = folder;
    this.#kafka = kafka;
  }

  static async start(folder: string): Promise<KafkaUnderTest> {
    return new KafkaUnderTest(folder, await startKafkaPeer(folder, BROKER_SETTINGS, 1024));
  }

  get port(): number {
    return this.#kafka.port;
  }

  get pid(): number {
    return this.#kafka.pid;
  }

  /** Up to its last segment. */
  async untilCompacted(topic: string): Promise<void> {
    for (let partition = 0; partition < PARTITIONS; partition++) {
      const files = readdirSync(join(this.#folder, "data", `${topic}-${partition}`));
      const end = Math.max(...files.filter((file) => /^\d+\.log$/.test(file)).map((file) => Number.parseInt(file, 10)));
      while (readKafkaCompactedEnd(this.#folder, topic, partition) < end) await Bun.sleep(POLL_MS);
    }
  }

  async emptyCaches(): Promise<void> {}

  stop(): Promise<unknown> {
    return this.#kafka.shutDown();
  }
}

function applicationOptions(server: Server, folder: string, guarantee: Guarantee) {
  const stateFolder = join(folder, `state-${server.name}-${guarantee}`);
  return {
    bootstrap: `127.0.0.1:${server.port}`,
    guarantee,
    stateFolder,
    topicConfigs: CHANGELOG_CONFIGS,
    updates,
    jvmOptions: ["-Xmx768m"],
  };
}

/** Does nothing when an earlier run has. */
async function once(file: string, action: () => Promise<unknown>): Promise<void> {
  if (existsSync(file)) return;
  const begin = performance.now();
  await action();
  writeFileSync(file, "");
  console.log(`${file}: ${((performance.now() - begin) / 1000).toFixed(0)} s`);
}

async function fill(server: Server, folder: string): Promise<void> {
  await once(join(folder, `produced-${server.name}`), async () => {
    using connection = await KafkaConnection.open(server.port);
    await createTopicRaw(connection, INPUT_TOPIC, { partitions: PARTITIONS });
    await produceInputs(`127.0.0.1:${server.port}`, updates);
  });
  const filling = guarantees.map((guarantee) =>
    once(join(folder, `filled-${server.name}-${guarantee}`), async () => {
      console.log(await fillTable(applicationOptions(server, folder, guarantee)));
      await server.untilCompacted(getChangelog(guarantee));
    }),
  );
  await Promise.all(filling);
}

interface Figures {
  readonly seconds: number;
  readonly records: number;
  readonly megabytes: number;
  readonly applicationCpuSeconds: number;
  readonly serverCpuSeconds: number;
}

async function restore(server: Server, folder: string, guarantee: Guarantee): Promise<Figures> {
  await server.emptyCaches();
  const before = readCpuSeconds(server.pid);
  const { ms, records, readBytes, cpuMs, table } = await restoreTable(applicationOptions(server, folder, guarantee));
  const { right, wrong, returned, missing } = table;
  const serverCpuSeconds = readCpuSeconds(server.pid) - before;
  console.log(
    `${server.name}, ${guarantee}: ${ms} ms, ${records} records, ${readBytes} bytes, CPU ${cpuMs} ms, of the server ${serverCpuSeconds.toFixed(2)} s;`,
  );
  console.log(`  ${right} keys right, ${wrong} wrong, ${returned} deleted ones returned, ${missing} missing`);
  if (wrong + returned + missing > 0) process.exitCode = 1;
  return { seconds: ms / 1000, records, megabytes: readBytes / 1e6, applicationCpuSeconds: cpuMs / 1000, serverCpuSeconds };
}

using temporary = new TemporaryFolder("streams-restore-bench");
const folder = values.folder ?? temporary.path;
const weirFolder = join(folder, "weir");
mkdirSync(weirFolder, { recursive: true });
await buildStreams("StreamsRestore");
const servers: Server[] = [];
try {
  if (values.only !== "kafka") servers.push(await WeirUnderTest.start(weirFolder));
  if (values.only !== "weir") servers.push(await KafkaUnderTest.start(join(folder, "kafka")));
  for (const server of servers) await fill(server, folder);
  const runs = guarantees.flatMap((guarantee) => servers.map((server) => ({ guarantee, server, figures: [] as Figures[] })));
  const pairs = Number(values.pairs);
  // The first restore of each kind warms up.
  await alternate(pairs === 0 ? 0 : pairs + 1, runs, async ({ guarantee, server, figures }, pair) => {
    const restored = await restore(server, folder, guarantee);
    if (pair > 0) figures.push(restored);
  });
  console.log(
    "| Guarantee | Broker | s until RUNNING | records | MB received | application CPU s | server CPU s |\n| --- | --- | --- | --- | --- | --- | --- |",
  );
  for (const { guarantee, server, figures } of runs) {
    const columns = (["seconds", "records", "megabytes", "applicationCpuSeconds", "serverCpuSeconds"] as const).map((name) =>
      formatSpread(summarize(figures.map((each) => each[name]))),
    );
    console.log(`| ${guarantee} | ${server.name} | ${columns.join(" | ")} |`);
  }
} finally {
  await Promise.all(servers.map((server) => server.stop()));
}
