/**
 * AddPartitionsToTxn (key 24), versions 0-5.
 *
 * Up to v3, a client adds partitions to its transaction. From v4, brokers add or only verify partitions, for several transactions at once
 * (KIP-890). If one partition does not exist, none is added, and the others get OPERATION_NOT_ATTEMPTED. The response is sent when the
 * change is durable.
 *
 * The request waits while the producer's previous transaction is ending. If the coordinator has moved, a client's request is forwarded to
 * it. A topic that a link copies from another cluster accepts no transactions (POLICY_VIOLATION). If this broker cannot verify that the
 * topic is still a copy, the error is COORDINATOR_LOAD_IN_PROGRESS.
 */

import type { TopicPartition } from "../../coordinator/topic-partition.ts";
import { findCopy } from "../../metadata/topics/copied-topics.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type AddPartitionsToTxnRequest,
  type AddPartitionsToTxnResponse,
  type AddPartitionsToTxnTopic,
  type AddPartitionsToTxnTopicResult,
  addPartitionsToTxnApi,
  newAddPartitionsToTxnResponse,
  newAddPartitionsToTxnTopicResult,
} from "../../protocol/messages/add-partitions-to-txn.ts";
import type { AddPartitionsRequest } from "../../transaction/transaction-types.ts";
import type { ApiError } from "../answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { readBeforeRefusal } from "../topics/copy-check.ts";
import { addForClient, codeForVersion, toProducerId } from "../transaction-answers.ts";

type Services = Pick<ApiServices, "authorizer" | "clock" | "gate" | "metadata" | "transactions">;

const FIRST_OF_BROKERS = 4;
const KNOWS_FENCED_FROM = 2;

interface Addition {
  readonly transactionalId: string;
  readonly producerId: bigint;
  readonly producerEpoch: number;
  readonly topics: readonly AddPartitionsToTxnTopic[];
  readonly verifyOnly: boolean;
}

export class AddPartitionsToTxnHandler extends BaseHandler<Services, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse> {
  readonly api = addPartitionsToTxnApi;
  readonly minVersion = 0;
  readonly maxVersion = 5;
  /**
   * This request may start before the connection's earlier Produce requests are durable. Later requests still wait for its response,
   * because they may depend on the added partitions.
   */
  readonly mayOverlap = true;

  async handle(request: AddPartitionsToTxnRequest, context: RequestContext): Promise<AddPartitionsToTxnResponse> {
    const { apiVersion } = context;
    if (apiVersion < FIRST_OF_BROKERS) {
      const addition = {
        transactionalId: request.v3AndBelowTransactionalId,
        producerId: request.v3AndBelowProducerId,
        producerEpoch: request.v3AndBelowProducerEpoch,
        topics: request.v3AndBelowTopics,
        verifyOnly: false,
      };
      return newAddPartitionsToTxnResponse({ resultsByTopicV3AndBelow: await this.#add(addition, context) });
    }
    const resultsByTransaction = await Promise.all(
      request.transactions.map(async (addition) => ({
        transactionalId: addition.transactionalId,
        topicResults: await this.#add(addition, context),
      })),
    );
    return newAddPartitionsToTxnResponse({ resultsByTransaction });
  }

  override refuse(_request: AddPartitionsToTxnRequest, { code }: ApiError): AddPartitionsToTxnResponse {
    return newAddPartitionsToTxnResponse({ errorCode: code });
  }

  async #add(addition: Addition, context: RequestContext): Promise<AddPartitionsToTxnTopicResult[]> {
    const { apiVersion } = context;
    const { transactions } = this.services;
    const partitions = listPartitions(addition.topics);
    const { transaction } = PERMISSIONS[24];
    if (apiVersion < FIRST_OF_BROKERS && !isAllowed(this.services, context, transaction, addition.transactionalId))
      return answer(partitions, () => transaction.refusal);
    const findErrors = (): number[] => partitions.map((partition) => this.#findError(partition, context));
    let codes = findErrors();
    if (codes.includes(ErrorCodes.POLICY_VIOLATION)) {
      if ((await readBeforeRefusal(this.services)) === false) return answer(partitions, () => ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS);
      codes = findErrors();
    }
    if (codes.some((code) => code !== ErrorCodes.NONE))
      return answer(partitions, (index) => codes[index] || ErrorCodes.OPERATION_NOT_ATTEMPTED);
    const request: AddPartitionsRequest = {
      transactionalId: addition.transactionalId,
      producerId: toProducerId(addition.producerId),
      producerEpoch: addition.producerEpoch,
      partitions,
      transactionVersion: 2,
    };
    const result =
      apiVersion < FIRST_OF_BROKERS
        ? await addForClient(this.services, request)
        : await (addition.verifyOnly ? transactions.verifyPartitions(request) : transactions.addPartitions(request));
    return answer(partitions, (index) => codeForVersion(Array.isArray(result) ? result[index] : result, apiVersion, KNOWS_FENCED_FROM));
  }

  #findError({ topic, partition }: TopicPartition, context: RequestContext): number {
    const right = PERMISSIONS[24].topic;
    if (context.apiVersion < FIRST_OF_BROKERS && !isAllowed(this.services, context, right, topic)) return right.refusal;
    const { image } = this.services.metadata;
    const topicId = image.getTopic(topic)?.topicId;
    const isKnown = topicId !== undefined && image.getPartition(topicId, partition) !== undefined;
    if (isKnown && findCopy(image, topicId) !== undefined) return ErrorCodes.POLICY_VIOLATION;
    return isKnown ? ErrorCodes.NONE : ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION;
  }
}

export function refuseAdditions(request: AddPartitionsToTxnRequest, apiVersion: number, errorCode: number): AddPartitionsToTxnResponse {
  const refuse = (topics: readonly AddPartitionsToTxnTopic[]) => answer(listPartitions(topics), () => errorCode);
  if (apiVersion < FIRST_OF_BROKERS) return newAddPartitionsToTxnResponse({ resultsByTopicV3AndBelow: refuse(request.v3AndBelowTopics) });
  const resultsByTransaction = request.transactions.map(({ transactionalId, topics }) => ({
    transactionalId,
    topicResults: refuse(topics),
  }));
  return newAddPartitionsToTxnResponse({ resultsByTransaction });
}

function listPartitions(topics: readonly AddPartitionsToTxnTopic[]): TopicPartition[] {
  return topics.flatMap(({ name, partitions }) => partitions.map((partition) => ({ topic: name, partition })));
}

function answer(partitions: readonly TopicPartition[], codeOf: (index: number) => number): AddPartitionsToTxnTopicResult[] {
  const topics = new Map<string, AddPartitionsToTxnTopicResult>();
  partitions.forEach(({ topic, partition }, index) => {
    const result = topics.getOrInsertComputed(topic, () => newAddPartitionsToTxnTopicResult({ name: topic }));
    result.resultsByPartition.push({ partitionIndex: partition, partitionErrorCode: codeOf(index) });
  });
  return [...topics.values()];
}
