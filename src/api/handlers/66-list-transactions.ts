/**
 * ListTransactions (key 66), versions 0-2 (KIP-664).
 *
 * Behaviour: the transactional ids that this broker coordinates; filters by state and producer id, by how long the transaction has been
 * going on (v1), and by a regular expression that the whole id must match (v2). States that nobody knows are named in the response.
 *
 * Expressions are RE2's (`base/linear-pattern.ts`), as Kafka's are; one whose program would be huge is INVALID_REGULAR_EXPRESSION.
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
