/**
 * DescribeTransactions (key 65), version 0 (KIP-664).
 *
 * It describes transactional ids that this broker coordinates. While a transaction is committing or aborting, only the partitions that
 * still lack their marker are listed.
 */

import type { TopicPartition } from "../../coordinator/topic-partition.ts";
import { type Lazy, lazyList } from "../../protocol/lists/lazy-list.ts";
import {
  type DescribeTransactionsRequest,
  type DescribeTransactionsResponse,
  describeTransactionsApi,
  newDescribeTransactionsResponse,
  newTransactionState,
  type TopicData,
  type TransactionState,
} from "../../protocol/messages/describe-transactions.ts";
import { transactionErrorCode } from "../../transaction/transaction-errors.ts";
import { BaseHandler, type RequestContext } from "../handler.ts";
import { isAllowed, PERMISSIONS } from "../permissions.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "authorizer" | "transactions">;

export class DescribeTransactionsHandler extends BaseHandler<Services, DescribeTransactionsRequest, Lazy<DescribeTransactionsResponse>> {
  readonly api = describeTransactionsApi;
  readonly minVersion = 0;
  readonly maxVersion = 0;

  handle(request: DescribeTransactionsRequest, context: RequestContext): Lazy<DescribeTransactionsResponse> {
    const transactionStates = lazyList(request.transactionalIds, (transactionalId) => this.#describe(transactionalId, context), String);
    return { ...newDescribeTransactionsResponse(), transactionStates };
  }

  async #describe(transactionalId: string, context: RequestContext): Promise<TransactionState> {
    const { transaction, topic } = PERMISSIONS[65];
    if (!isAllowed(this.services, context, transaction, transactionalId))
      return newTransactionState({ transactionalId, errorCode: transaction.refusal });
    const found = await this.services.transactions.describe(transactionalId);
    if (typeof found === "string") return newTransactionState({ transactionalId, errorCode: transactionErrorCode(found) });
    return newTransactionState({
      transactionalId,
      transactionState: found.state,
      transactionTimeoutMs: found.timeoutMs,
      transactionStartTimeMs: BigInt(found.startTimestampMs),
      producerId: BigInt(found.producerId),
      producerEpoch: found.producerEpoch,
      topics: byTopic(found.partitions).filter((data) => isAllowed(this.services, context, topic, data.topic, true)),
    });
  }
}

function byTopic(partitions: readonly TopicPartition[]): TopicData[] {
  const topics = Map.groupBy(partitions, ({ topic }) => topic);
  return Array.from(topics, ([topic, own]) => ({ topic, partitions: own.map(({ partition }) => partition) }));
}
