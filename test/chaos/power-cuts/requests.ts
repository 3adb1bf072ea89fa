/** The requests of the load and of its check. Each one is retried while the broker gives an error that Kafka's clients retry. */
import { addOffsetsToTxnApi, newAddOffsetsToTxnRequest } from "../../../src/protocol/messages/add-offsets-to-txn.ts";
import { addPartitionsToTxnApi, newAddPartitionsToTxnRequest } from "../../../src/protocol/messages/add-partitions-to-txn.ts";
import { endTxnApi, newEndTxnRequest } from "../../../src/protocol/messages/end-txn.ts";
import { fetchApi } from "../../../src/protocol/messages/fetch.ts";
import { findCoordinatorApi, newFindCoordinatorRequest } from "../../../src/protocol/messages/find-coordinator.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../../src/protocol/messages/init-producer-id.ts";
import {
  newOffsetCommitRequest,
  newOffsetCommitRequestPartition,
  newOffsetCommitRequestTopic,
  offsetCommitApi,
} from "../../../src/protocol/messages/offset-commit.ts";
import { newOffsetFetchRequest, offsetFetchApi } from "../../../src/protocol/messages/offset-fetch.ts";
import { produceApi } from "../../../src/protocol/messages/produce.ts";
import {
  newTxnOffsetCommitRequest,
  newTxnOffsetCommitRequestPartition,
  newTxnOffsetCommitRequestTopic,
  txnOffsetCommitApi,
} from "../../../src/protocol/messages/txn-offset-commit.ts";
import type { KafkaConnection } from "../../support/kafka-connection.ts";
import * as raw from "../../support/raw-client.ts";
import { encodeBatch } from "../../support/record-batch.ts";
import { type Place, RETRIABLE, selectCommitted } from "../raise-pages/client.ts";

const RETRY_FOR_MS = 900_000;
const UNSTABLE_OFFSET_COMMIT = 88;
const OFFSET_OUT_OF_RANGE = 1;
const TOPIC_ALREADY_EXISTS = 36;
/** The last version with which a producer adds its partitions to a transaction. */
const PRODUCE_VERSION = 11;
/** The groups commit their offsets for partition 0 of this topic. */
export const TOPIC = "cuts";

export interface Transactor {
  readonly transactionalId: string;
  readonly producerId: bigint;
  readonly producerEpoch: number;
}

async function retry<Answer extends { errorCode: number }>(what: string, send: () => Promise<Answer>): Promise<Answer> {
  for (const deadline = Date.now() + RETRY_FOR_MS; ; await Bun.sleep(200)) {
    const answer = await send();
    if (answer.errorCode === 0) return answer;
    const isRetriable = RETRIABLE.has(answer.errorCode) || answer.errorCode === UNSTABLE_OFFSET_COMMIT;
    if (!isRetriable || Date.now() > deadline) throw new Error(`${what} answered error ${answer.errorCode}`);
  }
}

export async function createTopic(to: KafkaConnection, name: string, partitions: number): Promise<void> {
  await retry("CreateTopics", async () => {
    const { errorCode } = await raw.createTopicRaw(to, name, { partitions });
    // An attempt that has timed out may have succeeded.
    return { errorCode: errorCode === TOPIC_ALREADY_EXISTS ? 0 : errorCode };
  });
}

/** The first call creates the topics of both coordinators. */
export async function findCoordinators(to: KafkaConnection): Promise<void> {
  for (const keyType of [0, 1]) {
    await retry("FindCoordinator", () => to.request(findCoordinatorApi, 3, newFindCoordinatorRequest({ key: TOPIC, keyType })));
  }
}

/** Returns the record's offset. */
export async function produce(to: KafkaConnection, place: Place, value: string, by?: Transactor & { sequence: number }): Promise<number> {
  const transactional =
    by === undefined
      ? {}
      : { attributes: 0x10, producerId: Number(by.producerId), producerEpoch: by.producerEpoch, baseSequence: by.sequence };
  const batch = encodeBatch({ values: [value], timestampMs: Date.now(), ...transactional });
  const request = { ...raw.produceRequest(place.topic, place.partition, batch), transactionalId: by?.transactionalId ?? null };
  const send = async () => (await to.request(produceApi, PRODUCE_VERSION, request)).responses[0]!.partitionResponses[0]!;
  return Number((await retry("Produce", send)).baseOffset);
}

export async function commitOffset(to: KafkaConnection, groupId: string, offset: number): Promise<void> {
  const partitions = [newOffsetCommitRequestPartition({ committedOffset: BigInt(offset) })];
  const request = newOffsetCommitRequest({ groupId, topics: [newOffsetCommitRequestTopic({ name: TOPIC, partitions })] });
  await retry("OffsetCommit", async () => (await to.request(offsetCommitApi, 8, request)).topics[0]!.partitions[0]!);
}

/** Returns -1 if the group has no offset. */
export async function fetchOffset(to: KafkaConnection, groupId: string): Promise<number> {
  const request = newOffsetFetchRequest({ groupId, topics: [{ name: TOPIC, partitionIndexes: [0] }], requireStable: true });
  const { partition } = await retry("OffsetFetch", async () => {
    const { errorCode, topics } = await to.request(offsetFetchApi, 7, request);
    const partition = topics[0]?.partitions[0];
    return { errorCode: errorCode || partition!.errorCode, partition };
  });
  return Number(partition!.committedOffset);
}

/** It also ends the transaction that a cut has left open. */
export async function initTransactor(to: KafkaConnection, transactionalId: string): Promise<Transactor> {
  const request = newInitProducerIdRequest({ transactionalId, transactionTimeoutMs: 900_000, producerId: -1n, producerEpoch: -1 });
  const { producerId, producerEpoch } = await retry("InitProducerId", () => to.request(initProducerIdApi, 4, request));
  return { transactionalId, producerId, producerEpoch };
}

export async function addPartitions(to: KafkaConnection, by: Transactor, partitions: readonly number[]): Promise<void> {
  const request = newAddPartitionsToTxnRequest({
    v3AndBelowTransactionalId: by.transactionalId,
    v3AndBelowProducerId: by.producerId,
    v3AndBelowProducerEpoch: by.producerEpoch,
    v3AndBelowTopics: [{ name: TOPIC, partitions: [...partitions] }],
  });
  await retry("AddPartitionsToTxn", async () => {
    const answer = await to.request(addPartitionsToTxnApi, 3, request);
    return { errorCode: answer.resultsByTopicV3AndBelow[0]!.resultsByPartition[0]!.partitionErrorCode };
  });
}

export async function addOffset(to: KafkaConnection, by: Transactor, groupId: string, offset: number): Promise<void> {
  await retry("AddOffsetsToTxn", () => to.request(addOffsetsToTxnApi, 3, newAddOffsetsToTxnRequest({ ...by, groupId })));
  const partitions = [newTxnOffsetCommitRequestPartition({ committedOffset: BigInt(offset) })];
  const request = newTxnOffsetCommitRequest({ ...by, groupId, topics: [newTxnOffsetCommitRequestTopic({ name: TOPIC, partitions })] });
  await retry("TxnOffsetCommit", async () => (await to.request(txnOffsetCommitApi, 3, request)).topics[0]!.partitions[0]!);
}

export async function endTransaction(to: KafkaConnection, by: Transactor, committed: boolean): Promise<void> {
  await retry("EndTxn", () => to.request(endTxnApi, 3, newEndTxnRequest({ ...by, committed })));
}

/** Reads with read_committed from an offset to the end, and returns the values by offset. It waits until no transaction is open. */
export async function readCommitted(to: KafkaConnection, partition: number, from: number): Promise<Map<number, string>> {
  const values = new Map<number, string>();
  for (let offset = from; ;) {
    const request = { ...raw.fetchRequest(TOPIC, partition, offset, { maxWaitMs: 0 }), isolationLevel: 1 };
    const { part } = await retry("Fetch", async () => {
      const part = (await to.request(fetchApi, raw.fetchVersion, request)).responses[0]!.partitions[0]!;
      // A log that has become shorter is for the check to report.
      if (part.errorCode === OFFSET_OUT_OF_RANGE) return { errorCode: 0, part: undefined };
      return { errorCode: part.errorCode || (part.lastStableOffset < part.highWatermark ? UNSTABLE_OFFSET_COMMIT : 0), part };
    });
    if (part === undefined) return values;
    const bytes = part.records instanceof Uint8Array ? Buffer.from(part.records) : Buffer.alloc(0);
    const { records, nextOffset } = selectCommitted(bytes, offset, part.abortedTransactions ?? []);
    for (const record of records) values.set(record.offset, `${record.value}`);
    if (nextOffset >= part.highWatermark) return values;
    offset = nextOffset;
  }
}
