/** The topic "slow" of a simulated broker. Its partitions have a tiny block in each upload. */
import assert from "node:assert/strict";
import { fetchApi, newFetchPartition, newFetchRequest, newFetchTopic } from "../../../src/protocol/messages/fetch.ts";
import { newPartitionProduceData, newProduceRequest, newTopicProduceData, produceApi } from "../../../src/protocol/messages/produce.ts";
import type { AgingBroker } from "../../bench/storage-cost/aging-broker.ts";
import { initProducerId } from "../../support/raw-client.ts";
import { decodeBatches, encodeBatch } from "../../support/record-batch.ts";

const PRODUCERS = 20;

export class SlowTopic {
  readonly #broker: AgingBroker;
  readonly #producerIds: number[] = [];
  readonly #getPeriod: (partition: number) => number;
  /** By partition. */
  readonly #endOffsets: number[];
  #lastBatches: { readonly index: number; readonly records: Buffer }[] = [];
  rounds = 0;
  recordBytes = 0;

  /** A partition with the period 3 gets a record in every third round. */
  constructor(broker: AgingBroker, partitionCount: number, getPeriod = (_partition: number) => 1) {
    this.#broker = broker;
    this.#endOffsets = Array.from({ length: partitionCount }, () => 0);
    this.#getPeriod = getPeriod;
  }

  /** Each round becomes one upload. */
  async write(rounds: number, valueBytes = 300): Promise<void> {
    const broker = this.#broker;
    while (this.#producerIds.length < PRODUCERS) this.#producerIds.push((await initProducerId(broker.connection)).producerId);
    for (const end = this.rounds + rounds; this.rounds < end; this.rounds++) {
      const batches = new Map<number, Buffer>();
      const makeBatch = (offset: number): Buffer =>
        encodeBatch({
          keys: [`key-${offset % 5}`],
          values: [broker.makeValue(`${offset}`, valueBytes)],
          timestampMs: Math.floor(broker.clock.wallMs()),
          producerId: this.#producerIds[offset % PRODUCERS]!,
          producerEpoch: 0,
          baseSequence: Math.floor(offset / PRODUCERS),
        });
      const due = [...this.#endOffsets.keys()].filter((index) => (this.rounds + Math.floor(index / 10)) % this.#getPeriod(index) === 0);
      const offsets = due.map((index) => this.#endOffsets[index]!++);
      this.#lastBatches = due.map((index, at) => ({ index, records: batches.getOrInsertComputed(offsets[at]!, makeBatch) }));
      this.recordBytes += due.length * valueBytes;
      assert.deepEqual(await this.sendLast(), [...new Set(offsets)]);
      await broker.clock.sleep(10_100);
    }
  }

  /** Returns the offsets that the partitions have given to the newest batches, each once. */
  async sendLast(): Promise<number[]> {
    const partitionData = this.#lastBatches.map((batch) => newPartitionProduceData(batch));
    const request = newProduceRequest({ acks: -1, timeoutMs: 30_000, topicData: [newTopicProduceData({ name: "slow", partitionData })] });
    const { responses } = await this.#broker.running.client.request(produceApi, 12, request);
    return [...new Set(responses[0]!.partitionResponses.map(({ baseOffset }) => Number(baseOffset)))];
  }

  /** Reads all records, and checks their offsets. If it `rotates`, partitions with records move to the end of the request, as in Java. */
  async replay({ rotates = false, mustStop = (): boolean => false } = {}): Promise<{ readonly share: number; readonly fetches: number }> {
    const positions = new Map(this.#endOffsets.map((_, partition) => [partition, 0]));
    const allCount = this.#endOffsets.reduce((sum, offset) => sum + offset);
    let [readCount, fetches] = [0, 0];
    for (; readCount < allCount && !mustStop(); fetches++) {
      const partitions = Array.from(positions, ([partition, offset]) =>
        newFetchPartition({ partition, fetchOffset: BigInt(offset), partitionMaxBytes: 1 << 20 }),
      );
      const topics = [newFetchTopic({ topic: "slow", partitions })];
      const request = newFetchRequest({ replicaId: -1, maxWaitMs: 500, minBytes: 1, maxBytes: 50 << 20, topics });
      const { responses } = await this.#broker.running.client.request(fetchApi, 12, request);
      for (const { partitionIndex, records } of responses[0]!.partitions)
        for (const { offset } of decodeBatches((records as Uint8Array | null) ?? new Uint8Array(0))) {
          assert.equal(offset, positions.get(partitionIndex));
          if (rotates) positions.delete(partitionIndex);
          positions.set(partitionIndex, offset + 1);
          readCount++;
        }
    }
    return { share: readCount / allCount, fetches };
  }
}

/** Counts the GETs of segment objects from now on, and delays each by `latencyMs`. */
export function watchReads({ store, clock }: AgingBroker, latencyMs = 0): { gets: number; bytes: number } {
  const seen = { gets: 0, bytes: 0 };
  const [get, getTail] = [store.get.bind(store), store.getTail.bind(store)];
  const note = async <Result>(key: string, result: Result, bytes: Uint8Array | undefined): Promise<Result> => {
    if (!key.includes("/data/")) return result;
    Object.assign(seen, { gets: seen.gets + 1, bytes: seen.bytes + (bytes?.length ?? 0) });
    if (latencyMs > 0) await clock.sleep(latencyMs);
    return result;
  };
  store.get = (key, ...rest) => get(key, ...rest).then((bytes) => note(key, bytes, bytes));
  store.getTail = (key, ...rest) => getTail(key, ...rest).then((tail) => note(key, tail, tail?.bytes));
  return seen;
}
