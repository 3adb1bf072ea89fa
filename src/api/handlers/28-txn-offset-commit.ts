/**
 * TxnOffsetCommit (key 28), versions 0-6.
 *
 * It stores offsets that take effect when the producer's transaction commits, and responds when they are durable. From v3, the member id
 * and the generation or member epoch (KIP-848) are checked (KIP-447). Up to v4, the group's partition must already be in the transaction
 * (AddOffsetsToTxn). From v5, the request adds it (KIP-890). Topics are named by id from v6.
 *
 * The request shares a durable write with the Produce requests and offset commits around it. The next request begins when the offsets are
 * appended.
 *
 * Tenants share the partitions of __consumer_offsets, and producer ids are easy to guess. So a request from a tenant's user is always
 * verified, and its producer id must be that of its transactional id. Otherwise it could fence another tenant's producer in that partition,
 * or write into its open transaction.
 */

import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { GROUPS_TOPIC } from "../../config/topics/topic-names.ts";
import type { OffsetToCommit, TransactionalCommitRequest } from "../../group/group-types.ts";
import type { TransactionalCommitResult } from "../../group/offsets/transactional-commits.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newTxnOffsetCommitResponse,
  type TxnOffsetCommitRequest,
  type TxnOffsetCommitResponse,
  txnOffsetCommitApi,
} from "../../protocol/messages/txn-offset-commit.ts";
import { isMember } from "../../security/authorizer.ts";
import { commitErrorCode, explainGroupError, groupErrorCode, identifyOwner } from "../group-answers.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { planCommit, refuseTopic } from "../offset-commits.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { toProducerId } from "../transaction-answers.ts";

type Services = Pick<ApiServices, "authorizer" | "clientState" | "config" | "gate" | "groups" | "metadata">;

const KNOWS_LOADING_FROM = 2;
const KNOWS_ABORTABLE_FROM = 4;
const ADDS_PARTITION_FROM = 5;
const FIRST_WITH_TOPIC_IDS = 6;
const MAX_PROVEN_PRODUCERS = 10_000;

export class TxnOffsetCommitHandler extends BaseHandler<Services, TxnOffsetCommitRequest, TxnOffsetCommitResponse> {
  readonly api = txnOffsetCommitApi;
  readonly minVersion = 0;
  readonly maxVersion = 6;
  readonly mayOverlap = true;
  /**
   * Maps the producer ids of tenants' users to the transactional ids that they were verified to belong to. An entry stays valid, because a
   * producer id is never assigned again.
   */
  readonly #proven = new BoundedMap<bigint, string>(MAX_PROVEN_PRODUCERS);

  async handle(request: TxnOffsetCommitRequest, context: RequestContext): Promise<TxnOffsetCommitResponse> {
    const { apiVersion } = context;
    const { transaction, group } = PERMISSIONS[28];
    if (!isAllowed(this.services, context, transaction, request.transactionalId)) return refuseTxnCommit(request, transaction.refusal);
    if (!isAllowed(this.services, context, group, request.groupId)) return refuseTxnCommit(request, group.refusal);
    const { topics, offsets, answers } = planCommit(
      this.services,
      context,
      PERMISSIONS[28].topic,
      request.topics,
      apiVersion >= FIRST_WITH_TOPIC_IDS,
    );
    if (offsets.length > 0) {
      const result = await this.#commit(request, context, offsets);
      answers.forEach((answer, index) => {
        answer.errorCode = codeOf(result, index, apiVersion);
        const error = typeof result === "string" ? result : "gateCode" in result ? undefined : result[index];
        if (error !== "record-too-large") explainGroupError(this.services, context, error, answer);
      });
    }
    return newTxnOffsetCommitResponse({ topics });
  }

  async #commit(
    request: TxnOffsetCommitRequest,
    context: RequestContext,
    offsets: readonly OffsetToCommit[],
  ): Promise<TransactionalCommitResult> {
    const { groups, config, authorizer } = this.services;
    const { apiVersion, connection, onApplied } = context;
    if (request.groupId === "") return { gateCode: ErrorCodes.INVALID_GROUP_ID };
    const addsPartition = apiVersion >= ADDS_PARTITION_FROM;
    const isOfMember = isMember(authorizer, connection);
    const gateCode = isOfMember ? await this.#proveProducer(request, addsPartition) : ErrorCodes.NONE;
    if (gateCode !== ErrorCodes.NONE) return { gateCode };
    const commit: TransactionalCommitRequest = {
      groupId: request.groupId,
      memberId: request.memberId,
      groupInstanceId: request.groupInstanceId ?? undefined,
      generation: request.generationIdOrMemberEpoch,
      transactionalId: request.transactionalId,
      producerId: toProducerId(request.producerId),
      producerEpoch: request.producerEpoch,
      addsPartition,
      isVerified: addsPartition || isOfMember || config.getBoolean("transaction.partition.verification.enable"),
      isNewClient: apiVersion >= FIRST_WITH_TOPIC_IDS,
      offsets,
      owner: identifyOwner(this.services, context),
    };
    return groups.commitTransactional(commit, onApplied);
  }

  /**
   * Verifies that the producer id belongs to the transactional id, and returns an error code. The transaction coordinator is asked only
   * once for each producer id.
   */
  async #proveProducer(
    { transactionalId, producerId, producerEpoch, groupId }: TxnOffsetCommitRequest,
    addsPartition: boolean,
  ): Promise<number> {
    if (this.#proven.get(producerId) === transactionalId) return ErrorCodes.NONE;
    const { gate, groups, metadata } = this.services;
    const [topicId, partition] = [metadata.image.getTopic(GROUPS_TOPIC)?.topicId, groups.partitionOf(groupId)];
    if (topicId === undefined || partition === undefined) return ErrorCodes.NOT_COORDINATOR;
    const [code = ErrorCodes.COORDINATOR_NOT_AVAILABLE] = await gate.verify({
      transactionalId,
      producerId: toProducerId(producerId),
      producerEpoch,
      partitions: [{ topicName: GROUPS_TOPIC, topicId, partition }],
      mode: addsPartition ? "add" : "verify",
    });
    if (code === ErrorCodes.NONE) this.#proven.set(producerId, transactionalId);
    return code;
  }
}

export function refuseTxnCommit({ topics }: TxnOffsetCommitRequest, errorCode: number): TxnOffsetCommitResponse {
  return newTxnOffsetCommitResponse({ topics: topics.map((topic) => refuseTopic(topic, errorCode)) });
}

function codeOf(result: TransactionalCommitResult, index: number, apiVersion: number): number {
  const code = rawCodeOf(result, index);
  if (code === ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS && apiVersion < KNOWS_LOADING_FROM) return ErrorCodes.COORDINATOR_NOT_AVAILABLE;
  return code === ErrorCodes.TRANSACTION_ABORTABLE && apiVersion < KNOWS_ABORTABLE_FROM ? ErrorCodes.INVALID_TXN_STATE : code;
}

function rawCodeOf(result: TransactionalCommitResult, index: number): number {
  if (typeof result === "string") return commitErrorCode(result);
  if (!("gateCode" in result)) return groupErrorCode(result[index]);
  // Maps the transaction coordinator's errors to those that group clients know (AddPartitionsToTxnManager,
  // CoordinatorOperationExceptionHelper).
  switch (result.gateCode) {
    case ErrorCodes.PRODUCER_FENCED:
      return ErrorCodes.INVALID_PRODUCER_EPOCH;
    case ErrorCodes.NETWORK_EXCEPTION:
      return ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS;
    case ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION:
    case ErrorCodes.NOT_ENOUGH_REPLICAS:
    case ErrorCodes.REQUEST_TIMED_OUT:
      return ErrorCodes.COORDINATOR_NOT_AVAILABLE;
    default:
      return result.gateCode;
  }
}
