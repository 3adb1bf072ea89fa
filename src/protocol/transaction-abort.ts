/** What Weir adds to Kafka's protocol, so that `weir transaction abort` ends only the transaction that it names, and learns the outcome. */
import { checked, json, ownCall, ownField } from "./own-tags.ts";

/**
 * A tagged field of InitProducerId that identifies one transaction by its producer id and start time. With this field, the request does
 * nothing but abort that transaction, and success is reported as CONCURRENT_TRANSACTIONS. If the transaction is no longer ongoing, nothing
 * changes, and the error is INVALID_TXN_STATE.
 */
export const ONLY_TRANSACTION = ownField<{ readonly producerId: number; readonly startTimestampMs: number }>(
  10_145,
  checked(({ producerId, startTimestampMs }) => ({ producerId: Number(producerId), startTimestampMs: Number(startTimestampMs) })),
);

/**
 * A tagged field of WriteTxnMarkers. The marker then ends only a transaction that began at this offset. Otherwise the response is
 * INVALID_PRODUCER_EPOCH.
 */
export const ONLY_FIRST_OFFSET = ownField<{ readonly firstOffset: number }>(
  10_146,
  checked(({ firstOffset }) => ({ firstOffset: Number(firstOffset) })),
);

export interface TransactionPlace {
  readonly topic: string;
  readonly partition: number;
  readonly firstOffset: number;
}

/**
 * How a transaction has ended. "deleted" means that its records are gone, so the outcome is unknown. "not-owner" means that the broker does
 * not lead the partition now.
 */
export type TransactionOutcome = "open" | "aborted" | "committed" | "deleted" | "not-owner";

/** Asks the partition's leader for the outcome of a transaction that is known to have begun at that offset. */
export const TRANSACTION_OUTCOME_CALL = ownCall<TransactionPlace, { readonly outcome: TransactionOutcome }>(
  10_147,
  checked(({ topic, partition, firstOffset }) => ({
    topic: String(topic),
    partition: Number(partition),
    firstOffset: Number(firstOffset),
  })),
  json(),
);
