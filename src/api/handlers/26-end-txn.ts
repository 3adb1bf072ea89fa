/**
 * EndTxn (key 26), versions 0-5.
 *
 * The response is sent when the decision to commit or abort is durable. The transaction markers are written afterwards. From v5
 * (transaction.version 2), the response has the producer id and epoch for the next transaction, and an empty transaction can be aborted
 * too. A retried request gets the same response as the first.
 */

import { type EndTxnRequest, type EndTxnResponse, endTxnApi, newEndTxnResponse } from "../../protocol/messages/end-txn.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { codeForVersion, toProducerId } from "../transaction-answers.ts";

type Services = Pick<ApiServices, "authorizer" | "transactions">;

const KNOWS_FENCED_FROM = 2;
const FIRST_WITH_EPOCH_BUMP = 5;

export class EndTxnHandler extends BaseHandler<Services, EndTxnRequest, EndTxnResponse> {
  readonly api = endTxnApi;
  readonly minVersion = 0;
  readonly maxVersion = 5;

  async handle(request: EndTxnRequest, context: RequestContext): Promise<EndTxnResponse> {
    const { apiVersion } = context;
    const { transaction } = PERMISSIONS[26];
    if (!isAllowed(this.services, context, transaction, request.transactionalId))
      return newEndTxnResponse({ errorCode: transaction.refusal, producerId: -1n, producerEpoch: -1 });
    const answer = await this.services.transactions.end({
      transactionalId: request.transactionalId,
      producerId: toProducerId(request.producerId),
      producerEpoch: request.producerEpoch,
      isCommit: request.committed,
      transactionVersion: apiVersion >= FIRST_WITH_EPOCH_BUMP ? 2 : 0,
    });
    if (typeof answer === "string") {
      return newEndTxnResponse({ errorCode: codeForVersion(answer, apiVersion, KNOWS_FENCED_FROM), producerId: -1n, producerEpoch: -1 });
    }
    return newEndTxnResponse({ producerId: BigInt(answer.producerId), producerEpoch: answer.producerEpoch });
  }
}
