/**
 * DescribeProducers (key 61), version 0 (KIP-664).
 *
 * It lists the idempotent and transactional producers for which a partition has state, in no particular order. For an open transaction, it
 * gives the transaction's first offset. An invalid topic name gets INVALID_TOPIC_EXCEPTION. The request waits only if the partition's log
 * must be opened first.
 */

import { whenDone } from "../../base/work/steps.ts";
import { findTopicNameError } from "../../config/topics/topic-names.ts";
import type { ImageView, TopicView } from "../../metadata/cluster-metadata.ts";
import { PartitionLog } from "../../partition/partition-log.ts";
import { NO_SEQUENCE, type ProducerSnapshot } from "../../partition/producer-state.ts";
import { ErrorCodes, errorInfo } from "../../protocol/error-codes.ts";
import { indexedList, type Lazy, lazyList, type Made } from "../../protocol/lists/lazy-list.ts";
import { nestedList } from "../../protocol/lists/nested-list.ts";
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
import { findLogToRead, type NotServed } from "../served-log.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "logger" | "metadata" | "partitions">;

export class DescribeProducersHandler extends BaseHandler<Services, DescribeProducersRequest, Lazy<DescribeProducersResponse>> {
  readonly api = describeProducersApi;
  readonly minVersion = 0;
  readonly maxVersion = 0;

  handle(request: DescribeProducersRequest, context: RequestContext): Lazy<DescribeProducersResponse> {
    const { image } = this.services.metadata;
    const topics = nestedList(request.topics, {
      listInner: ({ partitionIndexes }) => partitionIndexes,
      makerOf: ({ name }) => this.#describerOf(name, image, context),
      // A partition's producers are a lazy list, whose entries are built while the response is encoded. The encoder does not allow a lazy
      // list inside a plain array, so the array of partitions is converted to a lazy list too.
      wrap: ({ name }, partitions) => ({ name, partitions: Array.isArray(partitions) ? lazyList(partitions, (each) => each) : partitions }),
    });
    return { ...newDescribeProducersResponse(), topics };
  }

  #describerOf(topicName: string, image: ImageView, context: RequestContext): (partitionIndex: number) => Made<Lazy<PartitionResponse>> {
    const problem = findTopicNameError(topicName);
    if (problem !== undefined) {
      return (partitionIndex) =>
        newPartitionResponse({ partitionIndex, errorCode: ErrorCodes.INVALID_TOPIC_EXCEPTION, errorMessage: problem });
    }
    const right = PERMISSIONS[61].topic;
    if (!isAllowed(this.services, context, right, topicName))
      return (partitionIndex) => newPartitionResponse({ partitionIndex, ...errorFieldsOf(refusalOf(right)) });
    const topic = image.getTopic(topicName);
    return (partitionIndex) =>
      whenDone(findLogToRead(this.services, topic, partitionIndex), (found) => describePartition(topic, partitionIndex, found));
  }
}

function describePartition(topic: TopicView | undefined, partitionIndex: number, found: PartitionLog | NotServed): Lazy<PartitionResponse> {
  if (!(found instanceof PartitionLog)) {
    // As in Kafka, an unknown topic has an error message, but an unknown partition of an existing topic has none.
    const errorMessage = topic === undefined ? (errorInfo(found.errorCode)?.message ?? null) : null;
    return newPartitionResponse({ partitionIndex, errorCode: found.errorCode, errorMessage });
  }
  // The response is encoded over several event-loop iterations, during which the partition's producers can change. So the list is copied
  // now.
  const producers = found.listProducers();
  const activeProducers = indexedList(producers.length, (index) => describeProducer(producers.get(index)));
  return { partitionIndex, errorCode: ErrorCodes.NONE, errorMessage: null, activeProducers };
}

function describeProducer(entry: ProducerSnapshot): ProducerState {
  return {
    producerId: BigInt(entry.producerId),
    producerEpoch: entry.epoch,
    lastSequence: entry.batches.at(-1)?.lastSequence ?? NO_SEQUENCE,
    lastTimestamp: BigInt(entry.lastTimestampMs),
    coordinatorEpoch: entry.coordinatorEpoch,
    currentTxnStartOffset: BigInt(entry.transactionFirstOffset),
  };
}
