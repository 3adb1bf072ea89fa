/**
 * AddOffsetsToTxn (key 25), versions 0-4.
 *
 * Behaviour: the partition of __consumer_offsets that a group lives in becomes part of the transaction; responds when durable. Clients of
 * transaction.version 2 send none: TxnOffsetCommit v5 does it for them. It waits and follows its coordinator as AddPartitionsToTxn does.
 */

import { GROUPS_TOPIC } from "../../config/topics/topic-names.ts";
import {
  type AddOffsetsToTxnRequest,
  type AddOffsetsToTxnResponse,
  addOffsetsToTxnApi,
  newAddOffsetsToTxnResponse,
} from "../../protocol/messages/add-offsets-to-txn.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { addForClient, codeForVersion, toProducerId } from "../transaction-answers.ts";

type Services = Pick<ApiServices, "authorizer" | "gate" | "groups" | "metadata" | "transactions">;

const KNOWS_FENCED_FROM = 2;

export class AddOffsetsToTxnHandler extends BaseHandler<Services, AddOffsetsToTxnRequest, AddOffsetsToTxnResponse> {
  readonly api = addOffsetsToTxnApi;
  readonly minVersion = 0;
  readonly maxVersion = 4;
  /** Producers send it behind their Produce requests. Later requests wait for its answer, because they may depend on the addition. */
  readonly mayOverlap = true;

  async handle(request: AddOffsetsToTxnRequest, context: RequestContext): Promise<AddOffsetsToTxnResponse> {
    const { apiVersion } = context;
    const { groups } = this.services;
    const { transactionalId, producerId, producerEpoch, groupId } = request;
    const { transaction, group } = PERMISSIONS[25];
    if (!isAllowed(this.services, context, transaction, transactionalId))
      return newAddOffsetsToTxnResponse({ errorCode: transaction.refusal });
    if (!isAllowed(this.services, context, group, groupId)) return newAddOffsetsToTxnResponse({ errorCode: group.refusal });
    // The topic is created by the first FindCoordinator for a group. A client that has not sent one may arrive before that.
    if (groups.partitionOf(groupId) === undefined) await groups.findCoordinator(groupId);
    const partition = groups.partitionOf(groupId);
    const error =
      partition === undefined
        ? ("not-available" as const)
        : await addForClient(this.services, {
            transactionalId,
            producerId: toProducerId(producerId),
            producerEpoch,
            partitions: [{ topic: GROUPS_TOPIC, partition }],
          });
    return newAddOffsetsToTxnResponse({ errorCode: codeForVersion(error, apiVersion, KNOWS_FENCED_FROM) });
  }
}
