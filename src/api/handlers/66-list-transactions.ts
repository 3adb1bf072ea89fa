/**
 * ListTransactions (key 66), versions 0-2 (KIP-664).
 *
 * It lists the transactional ids that this broker coordinates. They can be filtered by state, by producer id, by the transaction's duration
 * (v1), and by a regular expression that the whole id must match (v2). Unknown state names in the filter are reported in the response.
 *
 * As in Kafka, expressions have RE2's syntax (`base/linear-pattern.ts`). One that would compile to a huge program gets
 * INVALID_REGULAR_EXPRESSION.
 */

import { type Lazy, lazyList } from "../../protocol/lists/lazy-list.ts";
import {
  type ListTransactionsRequest,
  type ListTransactionsResponse,
  listTransactionsApi,
  newListTransactionsResponse,
} from "../../protocol/messages/list-transactions.ts";
import { transactionErrorCode } from "../../transaction/transaction-errors.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";
import { toProducerId } from "../transaction-answers.ts";

type Services = Pick<ApiServices, "authorizer" | "transactions">;

export class ListTransactionsHandler extends BaseHandler<Services, ListTransactionsRequest, Lazy<ListTransactionsResponse>> {
  readonly api = listTransactionsApi;
  readonly minVersion = 0;
  readonly maxVersion = 2;

  async handle(request: ListTransactionsRequest, context: RequestContext): Promise<Lazy<ListTransactionsResponse>> {
    const listed = await this.services.transactions.list({
      producerIds: new Set(request.producerIdFilters.map(toProducerId)),
      stateNames: request.stateFilters,
      durationMs: Number(request.durationFilter),
      pattern: request.transactionalIdPattern ?? undefined,
      prefix: context.connection.namePrefix,
    });
    if (typeof listed === "string") return newListTransactionsResponse({ errorCode: transactionErrorCode(listed) });
    const transactionStates = lazyList(listed.transactions, ({ transactionalId, producerId, state }) => {
      if (!isAllowed(this.services, context, PERMISSIONS[66].transaction, transactionalId, true)) return undefined;
      return { transactionalId, producerId: BigInt(producerId), transactionState: state };
    });
    return { ...newListTransactionsResponse({ unknownStateFilters: [...listed.unknownStateNames] }), transactionStates };
  }
}
