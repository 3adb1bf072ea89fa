/**
 * What log compaction costs, beside Apache Kafka's cleaner for the same log: memory, passes, time and CPU per GB.
 *
 *   bun test/bench/compaction.ts [--keys 2000000] [--versions 2] [--value-bytes 100] [--only weir|kafka] [--override NAME=VALUE ...]
 *
 * The log is written while the topic is not compacted. Then `cleanup.policy` becomes `compact`, and what follows is the cleaner's work alone. While Weir works, a client
 * asks for API versions again and again: its longest waits say how long the event loop stands still.
 * `--keys 50000000 --value-bytes 20 --override log.cleaner.dedupe.buffer.size=1610612736` takes five minutes, 3 GB of memory and 6 GB in TMPDIR.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { apiVersionsApi, newApiVersionsRequest } from "../../src/protocol/messages/api-versions.ts";
import { setConfigs } from "../conformance/kafka/admin/config-requests.ts";
import { listWeirRuns, readKafkaCompactedEnd } from "../support/compacted-ends.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { startKafkaPeer } from "../support/kafka-peer.ts";
import { createTopicRaw, listOffset, produceBatch } from "../support/raw-client.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { WeirProcess } from "../support/weir-process.ts";
import { KeyedBatches } from "./keyed-batches.ts";
import { readCpuSeconds, readPeakResidentBytes, readResidentBytes, resetPeakResident } from "./process-usage.ts";

const TOPIC = "keyed";
const TOPIC_RESOURCE = 2;
const RECORDS_PER_BATCH = 1_000;
const PRODUCES_IN_FLIGHT = 4;
const POLL_MS = 100;
/** An hour ago, so that neither cleaner waits for the log to grow older. */
const startMs = Date.now() - 3_600_000;
const mebibyte = 2 ** 20;

const { values } = parseArgs({
  options: {
    keys: { type: "string", default: "2000000" },
    versions: { type: "string", default: "2" },
    "value-bytes": { type: "string", default: "100" },
    only: { type: "string" },
    override: { type: "string", multiple: true, default: [] },
  },
});
const keys = Number(values.keys);
const versions = Number(values.versions);
const valueBytes = Number(values["value-bytes"]);

const batches = new KeyedBatches({ recordCount: RECORDS_PER_BATCH, valueBytes, timestampMs: startMs });

/** Every key comes once in `keys` records, in no order that a hash table would like. */
const makeBatch = (first: number): Uint8Array => batches.make((index) => ((first + index) * 7_368_787) % keys);

async function writeLog(port: number): Promise<number> {
  using connection = await KafkaConnection.open(port);
  const configs = {
    "cleanup.policy": "delete",
    "retention.ms": "-1",
    "min.cleanable.dirty.ratio": "0",
    "segment.bytes": String(64 * mebibyte),
  };
  const { errorCode } = await createTopicRaw(connection, TOPIC, { configs });
  if (errorCode !== 0) throw new Error(`CreateTopics answered error ${errorCode}`);
  // Kafka names a topic a moment before it takes records for it.
  while ((await listOffset(connection, TOPIC, 0, -1n)).errorCode !== 0) await Bun.sleep(POLL_MS);
  let sizeBytes = 0;
  let next = 0;
  const send = async (): Promise<void> => {
    while (next < keys * versions) {
      const batch = makeBatch(next);
      next += RECORDS_PER_BATCH;
      sizeBytes += batch.length;
      const produced = await produceBatch(connection, TOPIC, 0, batch);
      if (produced.errorCode !== 0) throw new Error(`Produce answered error ${produced.errorCode}`);
    }
  };
  await Promise.all(Array.from({ length: PRODUCES_IN_FLIGHT }, send));
  return sizeBytes;
}

async function startCompaction(port: number): Promise<void> {
  using connection = await KafkaConnection.open(port);
  const errorCode = await setConfigs(connection, TOPIC_RESOURCE, TOPIC, { "cleanup.policy": "compact" });
  if (errorCode !== 0) throw new Error(`IncrementalAlterConfigs answered error ${errorCode}`);
}

/** CPU, time and memory from the change of the policy until `isDone`. */
async function measure(pid: number, port: number, isDone: () => boolean | Promise<boolean>) {
  resetPeakResident(pid);
  const residentBefore = readResidentBytes(pid);
  const cpuBefore = readCpuSeconds(pid);
  const begin = performance.now();
  await startCompaction(port);
  while (!(await isDone())) await Bun.sleep(POLL_MS);
  return {
    cpuSeconds: readCpuSeconds(pid) - cpuBefore,
    seconds: (performance.now() - begin) / 1000,
    residentBefore,
    residentPeak: readPeakResidentBytes(pid),
  };
}

const inMebibytes = (bytes: number): string => `${(bytes / mebibyte).toFixed(0)} MiB`;

function print(who: string, sizeBytes: number, used: Awaited<ReturnType<typeof measure>>): void {
  console.log(
    `${who}: ${used.seconds.toFixed(1)} s, CPU ${used.cpuSeconds.toFixed(1)} s (${((used.cpuSeconds * 1e9) / sizeBytes).toFixed(1)} s per GB)`,
  );
  console.log(`  memory ${inMebibytes(used.residentBefore)} before, ${inMebibytes(used.residentPeak)} at most`);
}

/** Waits of a client that asks without a pause, in ms. */
class Asker {
  readonly waits: number[] = [];
  #isStopped = false;
  #running: Promise<void>;

  constructor(port: number) {
    this.#running = this.#ask(port);
  }

  async #ask(port: number): Promise<void> {
    using connection = await KafkaConnection.open(port);
    while (!this.#isStopped) {
      const begin = performance.now();
      await connection.request(apiVersionsApi, 0, newApiVersionsRequest());
      this.waits.push(performance.now() - begin);
      await Bun.sleep(1);
    }
  }

  async stop(): Promise<string> {
    this.#isStopped = true;
    await this.#running;
    const sorted = this.waits.toSorted((left, right) => left - right);
    const at = (share: number): string => (sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))] ?? 0).toFixed(1);
    return `median ${at(0.5)} ms, p99 ${at(0.99)} ms, p99.9 ${at(0.999)} ms, longest ${at(1)} ms of ${sorted.length}`;
  }
}

async function measureWeir(folder: string): Promise<void> {
  const overrides = Object.fromEntries(values.override.map((pair) => pair.split(/=(.*)/s).slice(0, 2)));
  const settings = {
    "log.cleaner.backoff.ms": "200",
    "upload.interval.ms": "500",
    "merge.interval.ms": "-1",
    "log.cleaner.dedupe.buffer.size": String(128 * mebibyte),
    "replaced.object.retention.ms": "10000",
    ...overrides,
  };
  const weir = await WeirProcess.start({ folder, settings });
  try {
    const sizeBytes = await writeLog(weir.kafkaPort);
    // The last upload.
    await Bun.sleep(2_000);
    const asker = new Asker(weir.kafkaPort);
    const countRuns = async (): Promise<number> => (await weir.readMetric("weir_compaction_runs_total")) ?? 0;
    const isDone = async () => (await countRuns()) > 0 && (await weir.readMetric("weir_compaction_dirty_bytes")) === 0;
    const used = await measure(weir.pid, weir.kafkaPort, isDone);
    const waits = await asker.stop();
    print(`Weir, ${keys} keys in ${inMebibytes(sizeBytes)}`, sizeBytes, used);
    console.log(`  a client beside it waits ${waits}`);
    console.log(`  passes: ${await countRuns()}, of which the log has the first ones`);
    for (const run of listWeirRuns(weir, TOPIC)) {
      const { keyCount = 0, mapBytes = 0, bufferBytes = 0, readBytes = 0, writtenBytes = 0, tookMs = 0 } = run;
      const moved = `read ${inMebibytes(readBytes)}, wrote ${inMebibytes(writtenBytes)}`;
      console.log(`  pass: ${keyCount} keys in ${inMebibytes(mapBytes)}, buffers ${inMebibytes(bufferBytes)}, ${moved}, ${tookMs} ms`);
      if (mapBytes > Number(settings["log.cleaner.dedupe.buffer.size"])) throw new Error("the key map is larger than its limit");
    }
  } finally {
    await weir.kill();
  }
}

async function measureKafka(folder: string): Promise<void> {
  const kafka = await startKafkaPeer(folder, { "log.cleaner.backoff.ms": "200" }, 768);
  try {
    const sizeBytes = await writeLog(kafka.port);
    // The active segment stays as it is.
    const end = keys * versions * (1 - (65 * mebibyte) / sizeBytes);
    print("Kafka", sizeBytes, await measure(kafka.pid, kafka.port, () => readKafkaCompactedEnd(folder, TOPIC) >= end));
  } finally {
    await kafka.stop();
  }
}

using temporary = new TemporaryFolder("compaction-bench");
if (values.only !== "kafka") await measureWeir(temporary.path);
if (values.only !== "weir") await measureKafka(join(temporary.path, "kafka"));
