/** Clients that write to one partition each, follow its leader, and remember the offset of each acknowledged record. */
import { newPartitionProduceData, newProduceRequest, newTopicProduceData, produceApi } from "../../../src/protocol/messages/produce.ts";
import type { KafkaConnection } from "../../support/kafka-connection.ts";
import { type FetchOptions, fetchRecords, produceBatch, produceVersion } from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { SeededRandom } from "../../unit/support/seeded-random.ts";
import { TOPIC } from "../machines/failure-scripts.ts";
import type { ScriptedHosts } from "../machines/scripted-hosts.ts";
import { ignoreLoss } from "../workloads/consumer-groups/consumer-requests.ts";
import { SimConnection } from "../workloads/sim-client.ts";
import { SimRoutes } from "../workloads/sim-routes.ts";
import type { SimProcess } from "../world/process.ts";

export const NAME_LENGTH = 16;
/** As in Java. */
const REQUEST_TIMEOUT_MS = 30_000;
const NOISE = ((random) => Buffer.from(Array.from({ length: 1024 * 1024 }, () => random.nextInt(256))))(new SeededRandom(1));

export interface Writing {
  readonly recordBytes: number;
  /** The requests that it keeps on their way. */
  readonly depth: number;
  readonly pauseMs: number;
}

export interface Spreading {
  readonly recordBytes: number;
  /** Of one request. Each has one record. */
  readonly batches: number;
  /** From one request to the next. */
  readonly pauseMs: number;
}

/** As in Java. */
const MAX_IN_FLIGHT = 5;

export class Loads {
  /** By partition, then by offset: the beginning of the record. */
  readonly acknowledged = new Map<number, Map<number, string>>();
  readonly #cluster: ScriptedHosts;
  readonly #processes: SimProcess[] = [];
  #count = 0;

  constructor(cluster: ScriptedHosts) {
    this.#cluster = cluster;
  }

  /** Kill the process to end it. */
  write(partition: number, { recordBytes, depth, pauseMs }: Writing, onAcknowledged: (tookMs: number) => void): SimProcess {
    const { scheduler } = this.#cluster;
    const send = async (connection: KafkaConnection, { clock, random }: SimProcess): Promise<void> => {
      for (;;) {
        const [{ name, records }, sentMs] = [this.#makeBatch(recordBytes, random), scheduler.nowMs];
        const { errorCode, baseOffset } = await produceBatch(connection, TOPIC, partition, records);
        if (errorCode !== 0) return;
        this.#noteAcknowledged(partition, baseOffset, name);
        onAcknowledged(scheduler.nowMs - sentMs);
        if (pauseMs > 0) await clock.sleep(pauseMs);
      }
    };
    return this.#follow(partition, (...parts) => Promise.race(Array.from({ length: depth }, () => send(...parts).catch(ignoreLoss))));
  }

  /** It writes to these partitions of one broker in turn. A request that is late is followed by the next one at once. */
  spread(
    partitions: readonly number[],
    { recordBytes, batches, pauseMs }: Spreading,
    onAcknowledged: (tookMs: number) => void,
  ): SimProcess {
    const { scheduler } = this.#cluster;
    let [next, dueMs] = [0, scheduler.nowMs];
    const send = async (connection: KafkaConnection, { clock, random }: SimProcess): Promise<void> => {
      for (;;) {
        dueMs += pauseMs;
        const plannedMs = dueMs;
        await clock.sleep(Math.max(0, plannedMs - scheduler.nowMs));
        const makePart = () => ({ index: partitions[next++ % partitions.length]!, ...this.#makeBatch(recordBytes, random) });
        const parts = Array.from({ length: batches }, makePart);
        const topicData = [newTopicProduceData({ name: TOPIC, partitionData: parts.map(newPartitionProduceData) })];
        const answer = await connection.request(produceApi, produceVersion, newProduceRequest({ acks: -1, timeoutMs: 30_000, topicData }));
        const results = answer.responses[0]!.partitionResponses;
        for (const { index, errorCode, baseOffset } of results)
          if (errorCode === 0) this.#noteAcknowledged(index, Number(baseOffset), parts.find((part) => part.index === index)!.name);
        if (results.some(({ errorCode }) => errorCode !== 0)) return;
        onAcknowledged(scheduler.nowMs - plannedMs);
      }
    };
    const talk = (...parts: Parameters<typeof send>) => Array.from({ length: MAX_IN_FLIGHT }, () => send(...parts).catch(ignoreLoss));
    return this.#follow(partitions[0]!, (...parts) => Promise.race(talk(...parts)));
  }

  /** It reads the partition from its start, again and again. */
  read(partition: number, onRead: (bytes: number) => void): SimProcess {
    return this.#follow(partition, async (connection) => {
      for (let offset = 0; ;) {
        const { errorCode, records, highWatermark } = await fetchRecords(connection, TOPIC, partition, offset, {
          maxWaitMs: 500,
          maxBytes: 256 * 1024,
        });
        if (errorCode !== 0) return;
        onRead(records.reduce((sum, { value }) => sum + value!.length, 0));
        offset = ((records.at(-1)?.offset ?? offset - 1) + 1) % Math.max(1, highWatermark);
      }
    });
  }

  /** It reads the partition from its start or from `fromOffset`, and then stays at its end. */
  catchUp(partition: number, onRead: (bytes: number) => void, options: FetchOptions = {}, fromOffset = 0): SimProcess {
    let offset = fromOffset;
    return this.#follow(partition, async (connection) => {
      for (;;) {
        const { errorCode, records } = await fetchRecords(connection, TOPIC, partition, offset, {
          maxWaitMs: 500,
          maxBytes: 1024 * 1024,
          ...options,
        });
        if (errorCode !== 0) return;
        onRead(records.reduce((sum, { value }) => sum + value!.length, 0));
        offset = (records.at(-1)?.offset ?? offset - 1) + 1;
      }
    });
  }

  end(): void {
    for (const process of this.#processes.splice(0)) if (!process.isDead) process.kill("the load ends");
  }

  #makeBatch(recordBytes: number, random: SeededRandom): { readonly name: string; readonly records: Uint8Array } {
    const [name, at] = [String(this.#count++).padEnd(NAME_LENGTH), random.nextInt(NOISE.length - recordBytes)];
    return { name, records: encodeBatch({ values: [Buffer.concat([Buffer.from(name), NOISE.subarray(at, at + recordBytes)])] }) };
  }

  #noteAcknowledged(partition: number, offset: number, name: string): void {
    const names = this.acknowledged.getOrInsert(partition, new Map());
    if (names.has(offset)) this.#cluster.history.find("offset-reused", `${offset} of partition ${partition}`);
    names.set(offset, name);
  }

  #follow(partition: number, talk: (connection: KafkaConnection, process: SimProcess) => Promise<unknown>): SimProcess {
    const { network, brokers } = this.#cluster;
    const process = brokers.makeProcess("load", "client");
    this.#processes.push(process);
    const routes = new SimRoutes(process, network, () => brokers.pickHost(process.random));
    process.post(0, "test.load", async () => {
      for (; ; await process.clock.sleep(100)) {
        const leader = await routes.find({ topic: TOPIC, partition });
        const connection = await SimConnection.open(process, network, leader, REQUEST_TIMEOUT_MS).catch(ignoreLoss);
        if (connection === false) continue;
        await talk(connection as unknown as KafkaConnection, process).catch(ignoreLoss);
        connection.close();
      }
    });
    return process;
  }
}
