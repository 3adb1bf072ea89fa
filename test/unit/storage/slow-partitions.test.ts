// Slow: `npm test` leaves this file to CI.
/** Slow partitions have a tiny block in each upload. What reads them on a broker with empty caches must not work block by block. */
import { expect, test } from "bun:test";
import { fetchApi, newFetchPartition, newFetchRequest, newFetchTopic } from "../../../src/protocol/messages/fetch.ts";
import { newPartitionProduceData, newProduceRequest, newTopicProduceData, produceApi } from "../../../src/protocol/messages/produce.ts";
import { isMergedKey } from "../../../src/storage/upload/object-keys.ts";
import { AgingBroker, MINUTE_MS } from "../../bench/storage-cost/aging-broker.ts";
import { initProducerId, listOffset } from "../../support/raw-client.ts";
import { decodeBatches, encodeBatch } from "../../support/record-batch.ts";
import { NO_METRICS } from "../support/recording-telemetry.ts";

const PARTITIONS = Array.from({ length: 120 }, (_, partition) => partition);
const PRODUCERS = 20;
/** As much cache for each partition as 2 GiB of memory give to 1,000. */
const SETTINGS = [`num.partitions=${PARTITIONS.length}`, "block.cache.bytes=16MiB", "log.cleaner.enable=false"];
const NO_MERGES = [...SETTINGS, "merge.interval.ms=-1"];

class SlowTopic {
  readonly #broker: AgingBroker;
  readonly #producerIds: number[] = [];
  #lastBatch: Buffer = Buffer.alloc(0);
  rounds = 0;
  recordBytes = 0;

  constructor(broker: AgingBroker) {
    this.#broker = broker;
  }

  /** Each round gives each partition a record, and becomes one upload. */
  async write(rounds: number, valueBytes = 300): Promise<void> {
    const broker = this.#broker;
    while (this.#producerIds.length < PRODUCERS) this.#producerIds.push((await initProducerId(broker.connection)).producerId);
    for (const end = this.rounds + rounds; this.rounds < end; this.rounds++) {
      this.#lastBatch = encodeBatch({
        keys: [`key-${this.rounds % 5}`],
        values: [broker.makeValue(`${this.rounds}`, valueBytes)],
        timestampMs: Math.floor(broker.clock.wallMs()),
        producerId: this.#producerIds[this.rounds % PRODUCERS]!,
        producerEpoch: 0,
        baseSequence: Math.floor(this.rounds / PRODUCERS),
      });
      this.recordBytes += PARTITIONS.length * valueBytes;
      expect(await this.sendLast()).toEqual([this.rounds]);
      await broker.clock.sleep(10_100);
    }
  }

  /** Returns the offsets that the partitions have given to the newest batch, each once. */
  async sendLast(): Promise<number[]> {
    const partitionData = PARTITIONS.map((index) => newPartitionProduceData({ index, records: this.#lastBatch }));
    const request = newProduceRequest({ acks: -1, timeoutMs: 30_000, topicData: [newTopicProduceData({ name: "slow", partitionData })] });
    const { responses } = await this.#broker.running.client.request(produceApi, 12, request);
    return [...new Set(responses[0]!.partitionResponses.map(({ baseOffset }) => Number(baseOffset)))];
  }

  async replay(): Promise<void> {
    const positions = PARTITIONS.map(() => 0);
    while (positions.some((position) => position < this.rounds)) {
      const partitions = PARTITIONS.map((partition) =>
        newFetchPartition({ partition, fetchOffset: BigInt(positions[partition]!), partitionMaxBytes: 1 << 20 }),
      );
      const topics = [newFetchTopic({ topic: "slow", partitions })];
      const request = newFetchRequest({ replicaId: -1, maxWaitMs: 500, minBytes: 1, maxBytes: 50 << 20, topics });
      for (const { partitionIndex, records } of (await this.#broker.running.client.request(fetchApi, 12, request)).responses[0]!.partitions)
        for (const { offset } of decodeBatches((records as Uint8Array | null) ?? new Uint8Array(0)))
          expect(offset).toBe(positions[partitionIndex]!++);
    }
  }
}

/** Counts the GETs of segment objects from now on. */
function watchReads({ store }: AgingBroker): { gets: number; bytes: number } {
  const seen = { gets: 0, bytes: 0 };
  const [get, getTail] = [store.get.bind(store), store.getTail.bind(store)];
  const note = <Result>(key: string, result: Result, bytes: Uint8Array | undefined): Result => {
    if (key.includes("/data/")) Object.assign(seen, { gets: seen.gets + 1, bytes: seen.bytes + (bytes?.length ?? 0) });
    return result;
  };
  store.get = (key, ...rest) => get(key, ...rest).then((bytes) => note(key, bytes, bytes));
  store.getTail = (key, ...rest) => getTail(key, ...rest).then((tail) => note(key, tail, tail?.bytes));
  return seen;
}

function withTopic(settings: readonly string[], work: (broker: AgingBroker, topic: SlowTopic) => Promise<void>): Promise<void> {
  return AgingBroker.run(settings, async (broker) => {
    await broker.createTopic("slow", { "cleanup.policy": "compact,delete", "segment.ms": "60000" });
    await work(broker, new SlowTopic(broker));
  });
}

test("opening reads only the last few uploads, and knows the producers' last batches", () =>
  AgingBroker.run(NO_MERGES, async (broker) => {
    await broker.createTopic("slow");
    const topic = new SlowTopic(broker);
    await topic.write(95);
    await broker.restart(NO_MERGES);
    const seen = watchReads(broker);
    expect(await topic.sendLast()).toEqual([94]);
    expect(seen.gets).toBeLessThanOrEqual(20);
  }));

test("a replay, a search by time and log compaction share their reads among the partitions", () =>
  withTopic(SETTINGS, async (broker, topic) => {
    const beganMs = Math.floor(broker.clock.wallMs());
    await topic.write(140);
    const seen = watchReads(broker);
    const measure = async (settings: readonly string[], work: () => Promise<unknown>) => {
      await broker.restart(settings);
      await topic.sendLast();
      Object.assign(seen, { gets: 0, bytes: 0 });
      await work();
      expect(seen.gets).toBeLessThan(2 * PARTITIONS.length);
      expect(seen.bytes).toBeLessThan(3 * topic.recordBytes);
    };

    await measure(NO_MERGES, () => topic.replay());
    await measure(NO_MERGES, async () => {
      for (const partition of PARTITIONS)
        expect((await listOffset(broker.connection, "slow", partition, BigInt(beganMs + 125 * 10_100 - 5_000))).offset).toBe(125n);
    });
    const counts = new Map<string, number>();
    const counter = (name: string) => ({ add: (amount: number) => void counts.set(name, (counts.get(name) ?? 0) + amount) });
    broker.world = { metrics: { ...NO_METRICS, counter } };
    await measure([...NO_MERGES, "log.cleaner.enable=true"], () => broker.clock.sleep(MINUTE_MS));
    expect(counts.get("weir_compaction_runs_total")).toBe(PARTITIONS.length);
    expect(counts.get("weir_compaction_read_bytes_total")).toBe(seen.bytes);
  }));

test.each([
  { valueBytes: 300, isEarly: true },
  { valueBytes: 33_000, isEarly: false },
])("ranges of $valueBytes bytes are merged before their hour: $isEarly", ({ valueBytes, isEarly }) =>
  withTopic(SETTINGS, async (broker, topic) => {
    const hasMerged = async (): Promise<boolean> => (await broker.listObjects()).some(({ key }) => isMergedKey(key));
    await topic.write(30, valueBytes);
    expect(await hasMerged()).toBe(false);
    await topic.write(15, valueBytes);
    expect(await hasMerged()).toBe(isEarly);
  }),
);
