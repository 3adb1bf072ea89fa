/** The steps of applications that never reuse a producer or a transactional id. Each returns an error code. */
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../../src/protocol/messages/init-producer-id.ts";
import { newPartitionProduceData, newProduceRequest, newTopicProduceData, produceApi } from "../../../src/protocol/messages/produce.ts";
import type { KafkaConnection } from "../../support/kafka-connection.ts";
import { initProducerId } from "../../support/raw-client.ts";
import { makeBatch } from "../../unit/support/record-batches.ts";

/** Writes one record to each partition with a new producer. Partitions of other brokers reject theirs, which is ignored. */
export async function writeWithNewProducer(connection: KafkaConnection, topic: { name: string; partitions: number }): Promise<number> {
  const { producerId } = await initProducerId(connection);
  const records = makeBatch({ producerId: BigInt(producerId), producerEpoch: 0, baseSequence: 0, baseTimestamp: BigInt(Date.now()) });
  const partitionData = Array.from({ length: topic.partitions }, (_, index) => newPartitionProduceData({ index, records }));
  const request = newProduceRequest({ acks: -1, timeoutMs: 30_000, topicData: [newTopicProduceData({ name: topic.name, partitionData })] });
  const answers = (await connection.request(produceApi, 7, request)).responses[0]!.partitionResponses;
  return (answers.find(({ errorCode }) => errorCode !== ErrorCodes.NOT_LEADER_OR_FOLLOWER) ?? answers[0]!).errorCode;
}

export async function takeTransactionalId(connection: KafkaConnection, transactionalId: string): Promise<number> {
  const request = newInitProducerIdRequest({ transactionalId, transactionTimeoutMs: 60_000 });
  return (await connection.request(initProducerIdApi, 4, request)).errorCode;
}
