/**
 * Does log compaction keep up with producers, and what do they notice of it?
 *
 *   bun test/bench/compaction-rate.ts [--partitions 200] [--rate 20] [--keys 4000] [--phases 60,20,20,20] [--override NAME=VALUE ...]
 *
 * A client sends `--rate` MB/s of records of 1,000 bytes to all partitions of a topic, each on time whatever the broker does, as a producer with `linger.ms=200` would. Keys are
 * random ones of `--keys` for each partition. In every second phase (seconds) the topic's `cleanup.policy` is `delete`, so that nothing is compacted. What gathers meanwhile is compacted in the
 * next one. Every 5 s the broker's metrics say how much no run has seen yet: it keeps up when that stays bounded.
 *
 * `segment.ms=30000` makes partitions due after half a minute, so that a short run shows what takes hours otherwise: runs are more and smaller than usual.
 */
import { parseArgs } from "node:util";
import { newPartitionProduceData, newProduceRequest, newTopicProduceData, produceApi } from "../../src/protocol/messages/produce.ts";
import { setConfigs } from "../conformance/kafka/admin/config-requests.ts";
import { KafkaConnection } from "../support/kafka-connection.ts";
import { createTopicRaw, listOffset, produceVersion } from "../support/raw-client.ts";
import { TemporaryFolder } from "../support/temporary.ts";
import { WeirProcess } from "../support/weir-process.ts";
import { KeyedBatches } from "./keyed-batches.ts";
import { readPeakResidentBytes } from "./process-usage.ts";

const TOPIC = "tables";
const TOPIC_RESOURCE = 2;
const RECORD_BYTES = 1_000;
const LINGER_MS = 200;
const TICK_MS = 10;
const PRINT_MS = 5_000;
const megabyte = 1_000_000;

const { values } = parseArgs({
  options: {
    partitions: { type: "string", default: "200" },
    rate: { type: "string", default: "20" },
    keys: { type: "string", default: "4000" },
    phases: { type: "string", default: "60,20,20,20" },
    override: { type: "string", multiple: true, default: [] },
  },
});
const partitions = Number(values.partitions);
const keys = Number(values.keys);
const partitionsPerTick = Math.ceil((partitions * TICK_MS) / LINGER_MS);
const recordCount = Math.round((Number(values.rate) * megabyte * TICK_MS) / 1000 / partitionsPerTick / RECORD_BYTES);
const batches = new KeyedBatches({ recordCount, valueBytes: RECORD_BYTES, timestampMs: Date.now() });

/** Sends on time until stopped. `waits`: ms from when a request was due until its answer. */
class Load {
  readonly waits: number[] = [];
  sentBytes = 0;
  readonly #connection: KafkaConnection;
  readonly #running: Promise<void>;
  readonly #answers = new Set<Promise<void>>();
  #isStopped = false;
  #next = 0;

  constructor(connection: KafkaConnection) {
    this.#connection = connection;
    this.#running = this.#run();
  }

  async #run(): Promise<void> {
    for (let dueMs = performance.now(); !this.#isStopped; dueMs += TICK_MS) {
      const early = dueMs - performance.now();
      if (early > 0) await Bun.sleep(early);
      const answer = this.#send(dueMs).finally(() => this.#answers.delete(answer));
      this.#answers.add(answer);
    }
    await Promise.all(this.#answers);
  }

  async #send(dueMs: number): Promise<void> {
    const partitionData = Array.from({ length: partitionsPerTick }, () => {
      const records = batches.make(() => Math.floor(Math.random() * keys));
      this.sentBytes += records.length;
      return newPartitionProduceData({ index: this.#next++ % partitions, records });
    });
    const request = newProduceRequest({ acks: -1, timeoutMs: 30_000, topicData: [newTopicProduceData({ name: TOPIC, partitionData })] });
    const { responses } = await this.#connection.request(produceApi, produceVersion, request);
    const failed = responses[0]?.partitionResponses.find(({ errorCode }) => errorCode !== 0);
    if (failed !== undefined) throw new Error(`Produce answered error ${failed.errorCode}`);
    this.waits.push(performance.now() - dueMs);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }
}

async function readCounters(weir: WeirProcess) {
  const text = await weir.metrics();
  const read = (name: string): number => Number(new RegExp(`^${name} (\\S+)`, "m").exec(text)?.[1] ?? 0);
  return {
    dirty: read("weir_compaction_dirty_bytes"),
    runs: read("weir_compaction_runs_total"),
    read: read("weir_compaction_read_bytes_total"),
    written: read("weir_compaction_written_bytes_total"),
  };
}

const inMegabytes = (bytes: number): string => (bytes / megabyte).toFixed(0);

async function runPhase(weir: WeirProcess, connection: KafkaConnection, policy: string, seconds: number): Promise<void> {
  const errorCode = await setConfigs(connection, TOPIC_RESOURCE, TOPIC, { "cleanup.policy": policy });
  if (errorCode !== 0) throw new Error(`IncrementalAlterConfigs answered error ${errorCode}`);
  const load = new Load(connection);
  const cpuBefore = weir.cpuSeconds();
  const begin = performance.now();
  const before = await readCounters(weir);
  for (let at = PRINT_MS; at <= seconds * 1000; at += PRINT_MS) {
    await Bun.sleep(begin + at - performance.now());
    const { dirty, runs, read, written } = await readCounters(weir);
    const moved = `${runs - before.runs} runs read ${inMegabytes(read - before.read)} MB and wrote ${inMegabytes(written - before.written)} MB`;
    console.log(`  ${at / 1000} s: ${inMegabytes(load.sentBytes)} MB sent, ${inMegabytes(dirty)} MB not compacted yet; ${moved}`);
  }
  const took = (performance.now() - begin) / 1000;
  await load.stop();
  const sorted = load.waits.toSorted((left, right) => left - right);
  const at = (share: number): string => (sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))] ?? Number.NaN).toFixed(1);
  const cores = (weir.cpuSeconds() - cpuBefore) / took;
  console.log(
    `${policy}: ${(load.sentBytes / megabyte / took).toFixed(1)} MB/s; acknowledged after p50 ${at(0.5)} ms, p99 ${at(0.99)} ms, p99.9 ${at(0.999)} ms; ${cores.toFixed(2)} cores`,
  );
}

using temporary = new TemporaryFolder("compaction-rate");
const overrides = Object.fromEntries(values.override.map((pair) => pair.split(/=(.*)/s).slice(0, 2)));
const settings = { wal: `file:${temporary.path}/wal?size=1GiB`, "log.cleaner.backoff.ms": "1000", "replaced.object.retention.ms": "30000" };
await using weir = await WeirProcess.start({ folder: temporary.path, settings: { ...settings, ...overrides } });
using connection = await KafkaConnection.open(weir.kafkaPort);
const configs = { "cleanup.policy": "compact", "segment.ms": "30000", "retention.ms": "-1" };
const created = await createTopicRaw(connection, TOPIC, { partitions, configs });
if (created.errorCode !== 0) throw new Error(`CreateTopics answered error ${created.errorCode}`);
while ((await listOffset(connection, TOPIC, partitions - 1, -1n)).errorCode !== 0) await Bun.sleep(10);
for (const [index, seconds] of values.phases.split(",").entries()) {
  await runPhase(weir, connection, index % 2 === 0 ? "compact" : "delete", Number(seconds));
}
console.log(`memory of the broker: ${inMegabytes(readPeakResidentBytes(weir.pid))} MB at most`);
const failures = [...weir.log().matchAll(/^.* (?:WARN|ERROR) .*$/gm)];
for (const [line] of failures.slice(0, 10)) console.log(line);
