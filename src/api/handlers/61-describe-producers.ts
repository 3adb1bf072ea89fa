/**
 * DescribeProducers (key 61), version 0 (KIP-664).
 *
 * Behaviour: the producers that a partition remembers, idempotent and transactional, in no promised order; where a transaction is open, the
 * offset it began at. A name that no topic can have is INVALID_TOPIC_EXCEPTION. Waits for nothing but the partition's opening.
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
      // An array may hold only plain entries, and a partition's producers may be a lazy list.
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
  // The producers can change between event-loop iterations, so the list is copied now.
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
