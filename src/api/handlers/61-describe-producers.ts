/**
 * DescribeProducers (key 61), version 0 (KIP-664).
 *
 * Behaviour: the producers that a partition remembers, idempotent and transactional, in no promised order; where a transaction is open, the offset it
 * began at. A name that no topic can have is INVALID_TOPIC_EXCEPTION. Waits for nothing but the partition's opening.
 */

import { PartitionLog } from "../../partition/partition-log.ts";
import { getLastSequence, type ProducerEntry } from "../../partition/producer-state.ts";
import { ErrorCodes, errorInfo } from "../../protocol/error-codes.ts";
import {
  type DescribeProducersRequest,
  type DescribeProducersResponse,
  describeProducersApi,
  newDescribeProducersResponse,
  newPartitionResponse,
  type PartitionResponse,
  type ProducerState,
} from "../../protocol/messages/describe-producers.ts";
import { errorFieldsOf } from "../answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS, refusalOf } from "../permissions.ts";
import { findServedLog } from "../served-log.ts";
import { findTopicNameError } from "../topics/topic-names.ts";

export class DescribeProducersHandler extends BaseHandler<DescribeProducersRequest, DescribeProducersResponse> {
  readonly api = describeProducersApi;
  readonly minVersion = 0;
  readonly maxVersion = 0;

  async handle(request: DescribeProducersRequest, context: RequestContext): Promise<DescribeProducersResponse> {
    const response = newDescribeProducersResponse();
    for (const { name, partitionIndexes } of request.topics) {
      const partitions: PartitionResponse[] = [];
      for (const partitionIndex of partitionIndexes) partitions.push(await this.#describe(name, partitionIndex, context));
      response.topics.push({ name, partitions });
    }
    return response;
  }

  async #describe(topicName: string, partitionIndex: number, context: RequestContext): Promise<PartitionResponse> {
    const problem = findTopicNameError(topicName);
    if (problem !== undefined) {
      return newPartitionResponse({ partitionIndex, errorCode: ErrorCodes.INVALID_TOPIC_EXCEPTION, errorMessage: problem });
    }
    const right = PERMISSIONS[61].topic;
    if (!isAllowed(this.services, context, right, topicName))
      return newPartitionResponse({ partitionIndex, ...errorFieldsOf(refusalOf(right)) });
    const topic = this.services.metadata.image.getTopic(topicName);
    const found = await findServedLog(this.services, topic, partitionIndex);
    if (!(found instanceof PartitionLog)) {
      // As Kafka: a topic that is not there has a message, a partition of one that is there has none.
      const errorMessage = topic === undefined ? (errorInfo(found.errorCode)?.message ?? null) : null;
      return newPartitionResponse({ partitionIndex, errorCode: found.errorCode, errorMessage });
    }
    return newPartitionResponse({ partitionIndex, activeProducers: Array.from(found.listProducers(), describeProducer) });
  }
}

function describeProducer(entry: ProducerEntry): ProducerState {
  return {
    producerId: BigInt(entry.producerId),
    producerEpoch: entry.epoch,
    lastSequence: getLastSequence(entry),
    lastTimestamp: BigInt(entry.lastTimestampMs),
    coordinatorEpoch: entry.coordinatorEpoch,
    currentTxnStartOffset: BigInt(entry.transactionFirstOffset),
  };
}
