/** The steps of applications that never reuse a producer or a transactional id. Each returns an error code. */
import { ErrorCodes } from "../../../src/protocol/error-codes.ts";
import { initProducerIdApi, newInitProducerIdRequest } from "../../../src/protocol/messages/init-producer-id.ts";
import { newPartitionProduceData, newProduceRequest, newTopicProduceData, produceApi } from "../../../src/protocol/messages/produce.ts";
import type { KafkaConnection } from "../../support/kafka-connection.ts";
import { initProducerId } from "../../support/raw-client.ts";
import { makeBatch } from "../../unit/support/record-batches.ts";

/** The partitions that each connection's broker leads. One producer in 16 tries all, and so follows moves. */
const led = new WeakMap<KafkaConnection, readonly number[]>();

/** Writes one record with a new producer to each partition that the broker leads. */
export async function writeWithNewProducer(connection: KafkaConnection, topic: { name: string; partitions: number }): Promise<number> {
  const { producerId } = await initProducerId(connection);
  const records = makeBatch({ producerId: BigInt(producerId), producerEpoch: 0, baseSequence: 0, baseTimestamp: BigInt(Date.now()) });
  const known = producerId % 16 === 0 ? undefined : led.get(connection);
  const indexes = known?.length ? known : Array.from({ length: topic.partitions }, (_, index) => index);
  const partitionData = indexes.map((index) => newPartitionProduceData({ index, records }));
  const request = newProduceRequest({ acks: -1, timeoutMs: 30_000, topicData: [newTopicProduceData({ name: topic.name, partitionData })] });
  const answers = (await connection.request(produceApi, 7, request)).responses[0]!.partitionResponses;
  const own = answers.filter(({ errorCode }) => errorCode !== ErrorCodes.NOT_LEADER_OR_FOLLOWER);
  led.set(
    connection,
    own.map(({ index }) => index),
  );
  return (own[0] ?? answers[0]!).errorCode;
}

export async function takeTransactionalId(connection: KafkaConnection, transactionalId: string): Promise<number> {
  const request = newInitProducerIdRequest({ transactionalId, transactionTimeoutMs: 60_000 });
  const { errorCode, throttleTimeMs } = await connection.request(initProducerIdApi, 4, request);
  // A rejection for lack of memory has the same code as a coordinator that is loading. Only its throttle time differs.
  return throttleTimeMs > 0 ? ErrorCodes.THROTTLING_QUOTA_EXCEEDED : errorCode;
}
