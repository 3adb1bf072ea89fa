/**
 * Log compaction beside Apache Kafka's cleaner. Both brokers are sent the same batches: keys that come again, tombstones, all codecs, plain, idempotent and transactional
 * producers, headers, odd timestamps. Both clean them, and then both must have the same records at the same offsets, for both isolation levels.
 *
 *   bun test/conformance/kafka/compaction.ts [--batches 1000] [--seeds 10] [--first 1]
 *
 * Kafka leaves its active segment alone, and Weir what is not in objects and checkpoints yet. So records with keys of their own follow, until both have cleaned everything before them.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Codec, compress, decompress } from "../../../src/protocol/compression.ts";
import { buildBatch, iterateRecords, type RecordInput } from "../../../src/protocol/records.ts";
import { readKafkaCompactedEnd, readWeirCompactedEnd } from "../../support/compacted-ends.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import { type KafkaPeer, startKafkaPeer } from "../../support/kafka-peer.ts";
import { createTopicRaw, initProducerId, listOffset, produceBatch } from "../../support/raw-client.ts";
import { TemporaryFolder } from "../../support/temporary.ts";
import { WeirProcess } from "../../support/weir-process.ts";
import { blockCodecs } from "../../unit/protocol/block-codecs.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import { tableCrc32c as crc32c } from "../../unit/support/table-crc32c.ts";
import { setConfigs } from "./admin/config-requests.ts";
import { warmUpBoth } from "./differential/peers.ts";
import { RawTransactionalProducer, readBatches, type Sender, waitSettled } from "./transactions-raw.ts";

interface Scenario {
  readonly name: string;
  readonly configs: Readonly<Record<string, string>>;
  /** How often all is cleaned. */
  readonly rounds: number;
  /** The topic is not compacted at first, and takes records without a key. */
  readonly isCompactedLater?: boolean;
}

const SCENARIOS: readonly Scenario[] = [
  { name: "tombstones-stay", configs: { "delete.retention.ms": "86400000" }, rounds: 1 },
  { name: "tombstones-go", configs: { "delete.retention.ms": "0" }, rounds: 2 },
  { name: "compacted-later", configs: { "delete.retention.ms": "86400000" }, rounds: 1, isCompactedLater: true },
];

const SEGMENT_MS = 5_000;
/** The least that Kafka takes. */
const SEGMENT_BYTES = 1024 * 1024;
const STEP_MS = 100;
/** Both look often, and clean whatever is new. Weir logs twenty runs of a partition in an hour. */
const BROKER_SETTINGS = { "log.cleaner.backoff.ms": "1000" };
/** Kafka creates its internal topics sooner. */
const FEW_PARTITIONS = { "offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1" };
const TOPIC_CONFIGS = {
  "min.cleanable.dirty.ratio": "0",
  "segment.ms": String(SEGMENT_MS),
  "segment.bytes": String(SEGMENT_BYTES),
  "retention.ms": "-1",
};
const KEYS = 300;
const FILLER_BATCHES = 6;
const FILLER_BYTES = SEGMENT_BYTES * 0.6;
const COMPACTED_WITHIN_MS = 60_000;
const POLL_MS = 50;
const TOPIC_RESOURCE = 2;

/** By turns: nobody in particular, an idempotent producer, and two of each generation of transactions. */
const PRODUCERS = ["plain", "idempotent", "first-1", "first-2", "second-1", "second-2"] as const;
type Producer = (typeof PRODUCERS)[number];

type Step =
  | { readonly kind: "write"; readonly producer: Producer; readonly codec: number; readonly records: readonly RecordInput[] }
  | { readonly kind: "end"; readonly producer: Producer; readonly isCommit: boolean };

const encoder = new TextEncoder();

function makeRecord(random: SeededRandom, nowMs: number, mayLackKey: boolean): RecordInput {
  const number = random.nextInt(KEYS);
  const valueBytes = random.pick([0, 10, 10, 10, 300, 3_000]);
  return {
    timestamp: random.nextInt(50) === 0 ? -1n : BigInt(nowMs - random.nextInt(2_000)),
    // One key is empty.
    key: mayLackKey && random.nextInt(4) === 0 ? null : encoder.encode(number === 0 ? "" : `key-${number}`),
    value: random.nextInt(5) === 0 ? null : encoder.encode(`${random.nextInt(1_000_000)}`.padEnd(valueBytes, "x").slice(0, valueBytes)),
    headers: Array.from({ length: random.pick([0, 0, 1, 3]) }, (_, index) => ({
      key: `h${index}`,
      value: random.nextInt(3) === 0 ? null : encoder.encode(`${number}`),
    })),
  };
}

/** The same for both brokers. */
function makeSteps(seed: number, batches: number, startMs: number, mayLackKey: boolean): readonly Step[] {
  const random = new SeededRandom(seed);
  const open = new Set<Producer>();
  const steps: Step[] = [];
  for (let count = 0; count < batches; count++) {
    const producer = random.pick(PRODUCERS);
    if (open.has(producer) && random.nextInt(3) === 0) {
      steps.push({ kind: "end", producer, isCommit: random.nextInt(2) === 0 });
      open.delete(producer);
      continue;
    }
    if (producer !== "plain" && producer !== "idempotent") open.add(producer);
    const records = Array.from({ length: 1 + random.nextInt(20) }, () => makeRecord(random, startMs + count * STEP_MS, mayLackKey));
    steps.push({ kind: "write", producer, codec: random.pick(Object.values(Codec)), records });
  }
  for (const producer of open) steps.push({ kind: "end", producer, isCommit: random.nextInt(2) === 0 });
  return steps;
}

function encode(records: readonly RecordInput[], codec: number, sender: Sender | undefined, transactional: boolean): Uint8Array {
  return buildBatch(
    {
      records,
      codec: { id: codec, compress: (content) => compress(codec, content, blockCodecs) },
      ...(sender && { ...sender, producerId: BigInt(sender.producerId) }),
      transactional,
    },
    crc32c,
  );
}

/** One broker, and how far its cleaner says that it has come. */
interface Side {
  readonly port: number;
  readonly getCompactedEnd: (topic: string) => number;
}

class Writer {
  readonly #connection: KafkaConnection;
  readonly #topic: string;
  readonly #transactional = new Map<Producer, RawTransactionalProducer>();
  #idempotent: Sender | undefined;

  constructor(connection: KafkaConnection, topic: string) {
    this.#connection = connection;
    this.#topic = topic;
  }

  async take(step: Step): Promise<void> {
    if (step.kind === "write") return this.#write(step.producer, step.codec, step.records);
    const producer = await this.#getTransactional(step.producer);
    expectNoError("EndTxn", await producer.end(step.isCommit));
    // The marker has an offset too.
    await waitSettled(this.#connection, producer.transactionalId);
  }

  /** Answers the offset of the first record. */
  async append(batch: Uint8Array): Promise<number> {
    const { errorCode, baseOffset } = await produceBatch(this.#connection, this.#topic, 0, batch);
    expectNoError("Produce", errorCode);
    return baseOffset;
  }

  async #write(producer: Producer, codec: number, records: readonly RecordInput[]): Promise<void> {
    if (producer === "plain") {
      await this.append(encode(records, codec, undefined, false));
    } else if (producer === "idempotent") {
      this.#idempotent ??= { ...(await initProducerId(this.#connection)), baseSequence: 0 };
      await this.append(encode(records, codec, this.#idempotent, false));
      this.#idempotent = { ...this.#idempotent, baseSequence: this.#idempotent.baseSequence + records.length };
    } else {
      const transactional = await this.#getTransactional(producer);
      const code = await transactional.produceBatch(this.#topic, records.length, (sender) => encode(records, codec, sender, true));
      expectNoError("Produce in a transaction", code);
    }
  }

  async #getTransactional(name: Producer): Promise<RawTransactionalProducer> {
    const known = this.#transactional.get(name);
    if (known !== undefined) return known;
    const producer = new RawTransactionalProducer(this.#connection, `${this.#topic}-${name}`, name.startsWith("first") ? 1 : 2);
    expectNoError("InitProducerId", await producer.init());
    this.#transactional.set(name, producer);
    return producer;
  }
}

function expectNoError(what: string, errorCode: number | undefined): void {
  if (errorCode !== 0) throw new Error(`${what} answered error ${errorCode}`);
}

/** Lines of all records below `end`. */
async function readRecords(connection: KafkaConnection, topic: string, end: number, isCommittedOnly: boolean): Promise<string[]> {
  const lines: string[] = [];
  const text = (bytes: Uint8Array | null): string | null => bytes && Buffer.from(bytes).toString("latin1");
  await readBatches(connection, topic, isCommittedOnly, (batch) => {
    const unpack = (codec: number, payload: Uint8Array) => decompress(codec, payload, 1 << 27, blockCodecs);
    for (const { offset, timestamp, key, value, headers } of iterateRecords(batch, 0, unpack)) {
      if (Number(offset) >= end) continue;
      const shownHeaders = headers.map((header) => [header.key, text(header.value)]);
      lines.push(JSON.stringify([Number(offset), Number(timestamp), text(key), text(value), shownHeaders]));
    }
  });
  return lines;
}

interface Outcome {
  /** Where what was written for the comparison ends. */
  readonly end: number;
  readonly uncommitted: readonly string[];
  readonly committed: readonly string[];
}

async function compactAndRead(side: Side, scenario: Scenario, topic: string, steps: readonly Step[], startMs: number): Promise<Outcome> {
  using connection = await KafkaConnection.open(side.port);
  const policy = { "cleanup.policy": scenario.isCompactedLater === true ? "delete" : "compact" };
  const { errorCode } = await createTopicRaw(connection, topic, { configs: { ...TOPIC_CONFIGS, ...scenario.configs, ...policy } });
  expectNoError("CreateTopics", errorCode);
  // Kafka names a topic a moment before it takes records for it.
  while ((await listOffset(connection, topic, 0, -1n)).errorCode !== 0) await Bun.sleep(POLL_MS);
  const writer = new Writer(connection, topic);
  for (const step of steps) await writer.take(step);
  if (scenario.isCompactedLater === true)
    expectNoError("AlterConfigs", await setConfigs(connection, TOPIC_RESOURCE, topic, { "cleanup.policy": "compact" }));
  const ends: number[] = [];
  for (let round = 1; round <= scenario.rounds; round++) {
    const first = await fill(writer, startMs + (steps.length + round) * STEP_MS);
    ends.push(first);
    await untilCompactedBeyond(side, topic, first);
  }
  const [end = 0] = ends;
  return {
    end,
    uncommitted: await readRecords(connection, topic, end, false),
    committed: await readRecords(connection, topic, end, true),
  };
}

/** Enough for a new checkpoint at Weir, and for a new segment at Kafka before the last two batches. Answers the first offset. */
async function fill(writer: Writer, startMs: number): Promise<number> {
  const offsets: number[] = [];
  for (let part = 0; part < FILLER_BATCHES; part++) {
    const record = {
      timestamp: BigInt(startMs + part),
      key: encoder.encode(`filler-${startMs}-${part}`),
      value: new Uint8Array(FILLER_BYTES),
    };
    offsets.push(await writer.append(encode([record], Codec.none, undefined, false)));
  }
  return offsets[0] ?? 0;
}

async function untilCompactedBeyond({ getCompactedEnd }: Side, topic: string, offset: number): Promise<void> {
  const deadline = performance.now() + COMPACTED_WITHIN_MS;
  while (getCompactedEnd(topic) <= offset) {
    if (performance.now() > deadline) throw new Error(`${topic} was cleaned up to ${getCompactedEnd(topic)}, not beyond ${offset}`);
    await Bun.sleep(POLL_MS);
  }
}

export class CompactionComparison {
  readonly #folder: TemporaryFolder;
  readonly #weir: WeirProcess;
  readonly #kafka: KafkaPeer;

  private constructor(folder: TemporaryFolder, weir: WeirProcess, kafka: KafkaPeer) {
    this.#folder = folder;
    this.#weir = weir;
    this.#kafka = kafka;
  }

  static async start(): Promise<CompactionComparison> {
    const folder = new TemporaryFolder("compaction");
    const kafka = await startKafkaPeer(join(folder.path, "kafka"), { ...BROKER_SETTINGS, ...FEW_PARTITIONS }, 512);
    const weir = await WeirProcess.start({ folder: folder.path, settings: { ...BROKER_SETTINGS, "upload.interval.ms": "200" } });
    await warmUpBoth({ kafkaPort: kafka.port, weirPort: weir.kafkaPort });
    return new CompactionComparison(folder, weir, kafka);
  }

  /** What differs; and how much there was to compare. */
  async compare(seed: number, batches: number): Promise<{ readonly differences: readonly string[]; readonly summary: string }> {
    const results = await Promise.all(SCENARIOS.map((scenario) => this.#compareScenario(scenario, seed, batches)));
    return { differences: results.flatMap(({ differences }) => differences), summary: results.map(({ summary }) => summary).join("; ") };
  }

  async #compareScenario(scenario: Scenario, seed: number, batches: number) {
    const topic = `${scenario.name}-${seed}`;
    const startMs = Date.now() - 3_600_000 - batches * STEP_MS;
    const steps = makeSteps(seed, batches, startMs, scenario.isCompactedLater === true);
    const kafkaFolder = join(this.#folder.path, "kafka");
    const sides: readonly Side[] = [
      { port: this.#weir.kafkaPort, getCompactedEnd: (name) => readWeirCompactedEnd(this.#weir, name) },
      { port: this.#kafka.port, getCompactedEnd: (name) => readKafkaCompactedEnd(kafkaFolder, name) },
    ];
    const [weir, kafka] = await Promise.all(sides.map((side) => compactAndRead(side, scenario, topic, steps, startMs)));
    if (weir === undefined || kafka === undefined) throw new Error("two brokers are compared");
    const written = steps.reduce((sum, step) => sum + (step.kind === "write" ? step.records.length : 0), 0);
    const differences = [
      ...(weir.end === kafka.end ? [] : [`the log ends at ${weir.end}, Kafka's at ${kafka.end}`]),
      ...listDifferences(weir.uncommitted, kafka.uncommitted),
      ...listDifferences(weir.committed, kafka.committed).map((line) => `read_committed: ${line}`),
    ];
    return {
      differences: differences.map((line) => `${topic}: ${line}`),
      summary: `${topic}: ${kafka.uncommitted.length} of ${written} records stay`,
    };
  }

  get weirLog(): string {
    return this.#weir.log();
  }

  async stop(): Promise<void> {
    await this.#weir.kill();
    await this.#kafka.stop();
    this.#folder[Symbol.dispose]();
  }
}

function listDifferences(weir: readonly string[], kafka: readonly string[]): string[] {
  const ours = new Set(weir);
  const theirs = new Set(kafka);
  return [
    ...weir.filter((line) => !theirs.has(line)).map((line) => `only Weir has ${line}`),
    ...kafka.filter((line) => !ours.has(line)).map((line) => `only Kafka has ${line}`),
  ];
}

if (import.meta.main) {
  const { values } = parseArgs({
    options: {
      batches: { type: "string", default: "1000" },
      seeds: { type: "string", default: "10" },
      first: { type: "string", default: "1" },
    },
  });
  const comparison = await CompactionComparison.start();
  let found = 0;
  try {
    for (let seed = Number(values.first); seed < Number(values.first) + Number(values.seeds); seed++) {
      const { differences, summary } = await comparison.compare(seed, Number(values.batches));
      console.log(summary);
      for (const line of differences.slice(0, 20)) console.log(line);
      found += differences.length;
    }
  } finally {
    await comparison.stop();
  }
  console.log(found === 0 ? "Weir and Kafka keep the same records" : `${found} differences`);
  process.exit(found === 0 ? 0 : 1);
}
