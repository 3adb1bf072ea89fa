/** Raw requests that find their leader or coordinator, and are retried while brokers come and go. */
import { addPartitionsToTxnApi, newAddPartitionsToTxnRequest } from "../../../src/protocol/messages/add-partitions-to-txn.ts";
import { endTxnApi, newEndTxnRequest } from "../../../src/protocol/messages/end-txn.ts";
import { fetchApi } from "../../../src/protocol/messages/fetch.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../../src/protocol/messages/init-producer-id.ts";
import { produceApi } from "../../../src/protocol/messages/produce.ts";
import { KafkaConnection } from "../../support/kafka-connection.ts";
import * as raw from "../../support/raw-client.ts";
import { decodeKeyedBatches, type KeyedRecord } from "../../support/record-batch.ts";

export interface Place {
  readonly topic: string;
  readonly partition: number;
}

export interface Producer extends raw.ProducerIdentity {
  readonly transactionalId: string | null;
}

/** What a consumer with read_committed gets from one Fetch. */
export interface Read {
  readonly errorCode: number;
  readonly records: readonly KeyedRecord[];
  readonly nextOffset: number;
  readonly stableOffset: number;
}

/** The codes that Kafka's clients retry. */
export const RETRIABLE = new Set([3, 5, 6, 7, 8, 9, 14, 15, 16, 19, 20, 41, 51, 56, 74, 75, 78]);
const RETRY_FOR_MS = 120_000;
/** The last version with which a producer adds its partitions to a transaction. */
const PRODUCE_VERSION = 11;

type Send<Answer> = (connection: KafkaConnection) => Promise<Answer>;

export class Client {
  readonly #ports: readonly number[];
  readonly #connections = new Map<number, Promise<KafkaConnection>>();
  /** Ports, by partition or transactional id. */
  readonly #routes = new Map<string, number>();
  #turn = 0;

  constructor(ports: readonly number[]) {
    this.#ports = ports;
  }

  async initProducer(transactionalId: string | null): Promise<Producer> {
    const request = newInitProducerIdRequest({ transactionalId, transactionTimeoutMs: 600_000, producerId: -1n, producerEpoch: -1 });
    const answer = await this.#askCoordinator(transactionalId, (to) => to.request(initProducerIdApi, 4, request));
    return { transactionalId, producerId: Number(answer.producerId), producerEpoch: answer.producerEpoch };
  }

  async beginTransaction({ transactionalId, producerId, producerEpoch }: Producer, { topic, partition }: Place): Promise<void> {
    const request = newAddPartitionsToTxnRequest({
      v3AndBelowTransactionalId: transactionalId!,
      v3AndBelowProducerId: BigInt(producerId),
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: [{ name: topic, partitions: [partition] }],
    });
    await this.#askCoordinator(transactionalId, async (to) => {
      const answer = await to.request(addPartitionsToTxnApi, 3, request);
      return { errorCode: answer.resultsByTopicV3AndBelow[0]!.resultsByPartition[0]!.partitionErrorCode };
    });
  }

  async endTransaction({ transactionalId, producerId, producerEpoch }: Producer, committed: boolean): Promise<void> {
    const request = newEndTxnRequest({ transactionalId: transactionalId!, producerId: BigInt(producerId), producerEpoch, committed });
    await this.#askCoordinator(transactionalId, (to) => to.request(endTxnApi, 3, request));
  }

  /** Answers the base offset. */
  async produce(place: Place, batch: Uint8Array, { transactionalId }: Producer): Promise<number> {
    const request = { ...raw.produceRequest(place.topic, place.partition, batch), transactionalId };
    const send = async (to: KafkaConnection) =>
      (await to.request(produceApi, PRODUCE_VERSION, request)).responses[0]!.partitionResponses[0]!;
    return Number(mustSucceed(`Produce to ${place.topic}`, await this.#askLeader(place, send)).baseOffset);
  }

  async findOffset(place: Place, timestampMs: number): Promise<number> {
    const answer = await this.#askLeader(place, (to) => raw.listOffset(to, place.topic, place.partition, BigInt(timestampMs)));
    return Number(mustSucceed(`ListOffsets of ${place.topic}`, answer).offset);
  }

  /** Of partition 0. */
  async deleteRecords(topic: string, offset: number): Promise<void> {
    const send = async (to: KafkaConnection) => (await raw.deleteRecordsRaw(to, topic, offset))!;
    mustSucceed(`DeleteRecords of ${topic}`, await this.#askLeader({ topic, partition: 0 }, send));
  }

  /** `wantedCode` is answered although it is retriable. */
  async read(place: Place, offset: number, maxBytes: number, wantedCode?: number): Promise<Read> {
    const request = { ...raw.fetchRequest(place.topic, place.partition, offset, { maxBytes }), isolationLevel: 1 };
    const send = async (to: KafkaConnection) => (await to.request(fetchApi, raw.fetchVersion, request)).responses[0]!.partitions[0]!;
    const { errorCode, records, abortedTransactions, lastStableOffset } = await this.#askLeader(place, send, wantedCode);
    const bytes = records instanceof Uint8Array ? Buffer.from(records) : Buffer.alloc(0);
    return { errorCode, stableOffset: Number(lastStableOffset), ...selectCommitted(bytes, offset, abortedTransactions ?? []) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const result of await Promise.allSettled(this.#connections.values())) if (result.status === "fulfilled") result.value.close();
  }

  #askLeader<Answer extends { errorCode: number }>({ topic, partition }: Place, send: Send<Answer>, wantedCode?: number): Promise<Answer> {
    const find = async (to: KafkaConnection): Promise<number | undefined> => {
      const { brokers, topics } = await raw.readMetadata(to, [topic]);
      const leaderId = topics[0]?.partitions.find(({ partitionIndex }) => partitionIndex === partition)?.leaderId;
      return brokers.find(({ nodeId }) => nodeId === leaderId)?.port;
    };
    return this.#ask(`${topic}-${partition}`, find, send, wantedCode);
  }

  async #askCoordinator<Answer extends { errorCode: number }>(key: string | null, send: Send<Answer>): Promise<Answer> {
    const find = async (to: KafkaConnection): Promise<number | undefined> => {
      if (key === null) return this.#ports[this.#turn % this.#ports.length];
      const { errorCode, port } = await to.request(findCoordinatorApi, 3, newFindCoordinatorRequest({ key, keyType: 1 }));
      return errorCode === 0 ? port : undefined;
    };
    return mustSucceed(`the coordinator of ${key}`, await this.#ask(`coordinator of ${key}`, find, send));
  }

  async #ask<Answer extends { errorCode: number }>(
    route: string,
    find: Send<number | undefined>,
    send: Send<Answer>,
    wantedCode?: number,
  ): Promise<Answer> {
    let last = "no leader";
    for (const endMs = performance.now() + RETRY_FOR_MS; performance.now() < endMs; await Bun.sleep(50)) {
      try {
        const port = this.#routes.get(route) ?? (await find(await this.#connect(this.#ports[++this.#turn % this.#ports.length]!)));
        if (port === undefined) continue;
        this.#routes.set(route, port);
        const answer = await send(await this.#connect(port));
        if (!RETRIABLE.has(answer.errorCode) || answer.errorCode === wantedCode) return answer;
        last = `error ${answer.errorCode}`;
      } catch (error) {
        last = String(error);
      }
      this.#routes.delete(route);
    }
    throw new Error(`${route} has not answered for ${RETRY_FOR_MS} ms: ${last}`);
  }

  async #connect(port: number): Promise<KafkaConnection> {
    const known = this.#connections.get(port);
    if ((await known?.catch(() => undefined))?.isOpen !== true && this.#connections.get(port) === known)
      this.#connections.set(port, KafkaConnection.open(port));
    return this.#connections.get(port)!;
  }
}

function mustSucceed<Answer extends { errorCode: number }>(what: string, answer: Answer): Answer {
  if (answer.errorCode !== 0) throw new Error(`${what}: error ${answer.errorCode}`);
  return answer;
}

/** As Kafka's consumer does it: a producer's batches are left out from the first offset of an aborted transaction to its marker. */
export function selectCommitted(bytes: Buffer, offset: number, aborted: readonly { producerId: bigint; firstOffset: bigint }[]) {
  const coming = aborted.toSorted((left, right) => Number(left.firstOffset - right.firstOffset));
  const aborting = new Set<bigint>();
  const records: KeyedRecord[] = [];
  let nextOffset = offset;
  for (let at = 0, end = 0; at + 61 <= bytes.length; at = end) {
    end = at + 12 + bytes.readInt32BE(at + 8);
    if (end > bytes.length) break;
    nextOffset = Number(bytes.readBigInt64BE(at)) + bytes.readInt32BE(at + 23) + 1;
    while (coming[0] !== undefined && coming[0].firstOffset < nextOffset) aborting.add(coming.shift()!.producerId);
    const producerId = bytes.readBigInt64BE(at + 43);
    const isMarker = (bytes.readInt16BE(at + 21) & 0x20) !== 0;
    if (isMarker) aborting.delete(producerId);
    else if (!aborting.has(producerId)) records.push(...decodeKeyedBatches(bytes.subarray(at, end)));
  }
  return { records: records.filter((record) => record.offset >= offset), nextOffset };
}
