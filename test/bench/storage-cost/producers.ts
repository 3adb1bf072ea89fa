/** Clients that write at a constant rate to all partitions of a topic. */
import {
  createTopicsApi,
  newCreatableTopic,
  newCreatableTopicConfig,
  newCreateTopicsRequest,
} from "../../../src/protocol/messages/create-topics.ts";
import {
  newPartitionProduceData,
  newProduceRequest,
  newTopicProduceData,
  type PartitionProduceData,
  produceApi,
} from "../../../src/protocol/messages/produce.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import { KeyedBatches } from "../keyed-batches.ts";
import type { Client, SimulatedTime } from "./simulated-broker.ts";

export interface Load {
  readonly topic?: string;
  /** Default: what a partition gets in half of `uploadIntervalMs`, within limits. */
  readonly batchBytes?: number;
  readonly partitionCount: number;
  /** Before the producers' compression, which finds nothing to gain. */
  readonly bytesPerSecond: number;
  readonly isCompressed: boolean;
  /** Different keys in all; 0: the topic is not compacted. */
  readonly keyCount: number;
  /** How long records wait for their upload. */
  readonly uploadIntervalMs: number;
}

const TOPIC = "records";
const RECORD_BYTES = 1_000;
/** What zstd leaves of records that are not compressed yet. */
const PLAIN_SHARE = 1 / 4;
const BATCH_BYTES = 10_000;
const LARGEST_BATCH_BYTES = 900_000;
const REQUEST_BYTES = 1_000_000;

export async function createTopic(client: Client, { topic: name = TOPIC, partitionCount, keyCount }: Load): Promise<void> {
  const configs = [newCreatableTopicConfig({ name: "cleanup.policy", value: keyCount > 0 ? "compact" : "delete" })];
  const topic = newCreatableTopic({ name, numPartitions: partitionCount, replicationFactor: 1, configs });
  const { topics } = await client.request(createTopicsApi, 7, newCreateTopicsRequest({ topics: [topic], timeoutMs: 30_000 }));
  if (topics[0]?.errorCode !== 0) throw new Error(`CreateTopics answered error ${topics[0]?.errorCode}`);
}

export class Producers {
  readonly #client: Client;
  readonly #clock: SimulatedTime["process"]["clock"];
  readonly #load: Load;
  readonly #random = new SeededRandom(7);
  readonly #batches: KeyedBatches;
  readonly #batchBytes: number;
  readonly #turnMs: number;
  readonly #turnBytes: number;
  #dueBytes = 0;
  #count = 0;

  constructor(client: Client, time: SimulatedTime, load: Load) {
    this.#client = client;
    this.#clock = time.process.clock;
    this.#load = load;
    // Two turns last a moment longer than records wait for their upload: as if records came all the time.
    this.#turnMs = load.uploadIntervalMs / 2 + 1;
    this.#turnBytes = (load.bytesPerSecond * this.#turnMs) / 1_000;
    const recordCount = Math.round(
      (load.batchBytes ?? Math.min(Math.max(BATCH_BYTES, this.#turnBytes / load.partitionCount), LARGEST_BATCH_BYTES)) / RECORD_BYTES,
    );
    this.#batchBytes = recordCount * RECORD_BYTES;
    this.#batches = new KeyedBatches({
      recordCount,
      valueBytes: RECORD_BYTES,
      timestampMs: 0,
      makeValue: () => this.#makeValue(),
      isCompressed: load.isCompressed,
    });
  }

  #makeValue(): Uint8Array {
    const value = new Uint8Array(RECORD_BYTES).fill(97);
    this.#random.fillBytes(value.subarray(0, RECORD_BYTES * (this.#load.isCompressed ? 1 : PLAIN_SHARE)));
    return value;
  }

  async run(forMs: number): Promise<void> {
    const endMs = this.#clock.monotonicMs() + forMs;
    for (let turnMs = this.#clock.monotonicMs(); turnMs < endMs;) {
      this.#dueBytes += this.#turnBytes;
      while (this.#dueBytes >= this.#batchBytes) await this.#send(this.#takeBatches());
      turnMs += this.#turnMs;
      await this.#clock.sleep(turnMs - this.#clock.monotonicMs());
    }
  }

  /** At most one of each partition, in turn. */
  #takeBatches(): PartitionProduceData[] {
    const { partitionCount, keyCount } = this.#load;
    const keysOfPartition = Math.ceil(keyCount / partitionCount);
    const chooseKey = keyCount > 0 ? () => this.#random.nextInt(keysOfPartition) : undefined;
    const most = Math.min(partitionCount, Math.ceil(REQUEST_BYTES / this.#batchBytes), Math.floor(this.#dueBytes / this.#batchBytes));
    this.#dueBytes -= most * this.#batchBytes;
    return Array.from({ length: most }, () =>
      newPartitionProduceData({ index: this.#count++ % partitionCount, records: this.#batches.make(chooseKey, this.#clock.wallMs()) }),
    );
  }

  async #send(partitionData: PartitionProduceData[]): Promise<void> {
    const request = newProduceRequest({
      acks: -1,
      timeoutMs: 30_000,
      topicData: [newTopicProduceData({ name: this.#load.topic ?? TOPIC, partitionData })],
    });
    const { responses } = await this.#client.request(produceApi, 12, request);
    const refused = responses[0]?.partitionResponses.find(({ errorCode }) => errorCode !== 0);
    if (refused !== undefined) throw new Error(`Produce answered error ${refused.errorCode}`);
  }
}
