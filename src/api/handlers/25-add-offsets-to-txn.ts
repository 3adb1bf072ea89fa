/**
 * AddOffsetsToTxn (key 25), versions 0-4.
 *
 * It adds the group's partition of __consumer_offsets to the transaction, and responds when that is durable. With transaction.version 2,
 * clients do not send it, because TxnOffsetCommit v5 adds the partition. Like AddPartitionsToTxn, it waits while the previous transaction
 * is ending, and is forwarded to a coordinator that has moved.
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
  /**
   * The request may begin before the connection's earlier Produce requests are durable. Later requests still wait for its response, because
   * they may depend on the added partition.
   */
  readonly mayOverlap = true;

  async handle(request: AddOffsetsToTxnRequest, context: RequestContext): Promise<AddOffsetsToTxnResponse> {
    const { apiVersion } = context;
    const { groups } = this.services;
    const { transactionalId, producerId, producerEpoch, groupId } = request;
    const { transaction, group } = PERMISSIONS[25];
    if (!isAllowed(this.services, context, transaction, transactionalId))
      return newAddOffsetsToTxnResponse({ errorCode: transaction.refusal });
    if (!isAllowed(this.services, context, group, groupId)) return newAddOffsetsToTxnResponse({ errorCode: group.refusal });
    // __consumer_offsets is created by the first FindCoordinator for a group. If no client has sent one yet, it is created now.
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
