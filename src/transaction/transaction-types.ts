/** The requests and results of the transaction coordinator. Errors are values, which `transaction-errors.ts` maps to Kafka's codes. */

import type { TopicPartition } from "../coordinator/topic-partition.ts";
import type { StateOwner } from "../flow/state/state-owners.ts";
import type { TransactionState, TransactionVersion } from "./transaction-entry.ts";

/** The reason why a request about a transaction has failed. */
export type TransactionError =
  /** This broker does not lead the transactional id's partition of __transaction_state, or the topic does not exist. */
  | "not-coordinator"
  /** The coordinator is loading the transactional id's partition of __transaction_state. */
  | "loading"
  /** The broker is stopping, the topic cannot be created now, or the wait for space in the log has timed out. */
  | "not-available"
  | "invalid-request"
  | "invalid-timeout"
  | "invalid-producer-id-mapping"
  | "producer-fenced"
  | "concurrent-transactions"
  | "invalid-transaction-state"
  | "transaction-abortable"
  | "unknown-transactional-id"
  | "invalid-pattern"
  /** KIP-939: two-phase commit is not enabled on this cluster. */
  | "two-phase-commit-refused"
  /** The request asks to keep a prepared transaction (KIP-939). That is not supported, in Kafka 4.4 either. */
  | "keep-prepared-unsupported"
  /**
   * The transactional id is new, and the client application has used up its memory budget for transactional ids. "too-many-producers" is
   * the same for the budget for producer state.
   */
  | "too-many-ids"
  | "too-many-producers"
  /** No producer id can be allocated now. */
  | "no-producer-id"
  /**
   * The producer id has used up all its epochs, and the request has one of its earlier epochs. Kafka fails an internal check here, and
   * responds with UNKNOWN_SERVER_ERROR.
   */
  | "epochs-exhausted"
  /** The transaction has more partitions than one batch of __transaction_state can name. */
  | "record-too-large";

/** The producer id and epoch that a producer sends. */
export interface ProducerIdentity {
  readonly producerId: number;
  readonly producerEpoch: number;
}

export interface InitRequest {
  readonly transactionalId: string;
  /** The client application whose memory budget is charged if the transactional id is new. */
  readonly owner?: StateOwner;
  /** The transaction timeout as the client sent it, which can be any int32. */
  readonly timeoutMs: number;
  /** The producer's current id and epoch, which it sends to continue after an error (KIP-360). */
  readonly expected: ProducerIdentity | undefined;
  readonly enableTwoPhaseCommit: boolean;
  readonly keepPreparedTransaction: boolean;
}

export interface AddPartitionsRequest extends ProducerIdentity {
  readonly transactionalId: string;
  readonly partitions: readonly TopicPartition[];
  readonly transactionVersion: TransactionVersion;
}

export interface EndRequest extends ProducerIdentity {
  readonly transactionalId: string;
  readonly isCommit: boolean;
  readonly transactionVersion: TransactionVersion;
}

export interface TransactionDescription extends ProducerIdentity {
  readonly transactionalId: string;
  readonly state: TransactionState;
  readonly timeoutMs: number;
  /** The wall-clock start of the transaction, or -1 if none has begun since the id was initialised. */
  readonly startTimestampMs: number;
  readonly partitions: readonly TopicPartition[];
}

/**
 * A partition's leader sends this request to the transaction coordinators. It asks about a transaction that may have been left open in the
 * partition by the loss of a WAL (`reconciliation.ts`).
 */
export interface ReviewRequest extends ProducerIdentity, TopicPartition {
  readonly isAtGap: boolean;
  /** If true, an ongoing transaction of the producer that includes the partition is aborted before the response. */
  readonly abortsOngoing: boolean;
}

/**
 * How a transaction ended, according to the coordinator's log. "unknown" stands for any number of transactions in a part of that log that
 * was lost or compacted.
 */
export type Ending = "commit" | "abort" | "ongoing" | "unknown";

export interface ProducerReview {
  readonly transactionalId: string;
  /** True if the producer's current transaction includes the partition, so that the coordinator will send a marker there. */
  readonly isActive: boolean;
  /**
   * How this producer's transactions in the partition ended, oldest first. Only those with this producer id and epoch count. The list is
   * left empty if `isActive` is true and the partition has lost no records since the current transaction began.
   */
  readonly endings: readonly Ending[];
}

export interface ReviewAnswer {
  readonly review: ProducerReview | null;
  /** The partitions of __transaction_state that were searched and do not know the producer. */
  readonly searched: readonly number[];
}

export interface ListFilter {
  readonly producerIds: ReadonlySet<number>;
  /** The states to list, by Kafka's names. Unknown names match nothing, and are reported in the response. */
  readonly stateNames: readonly string[];
  /** Only transactions that began longer ago than this are listed. A negative value lists all. */
  readonly durationMs: number;
  /** A regular expression that the whole transactional id must match. Undefined or "" matches all. */
  readonly pattern: string | undefined;
  /** Only ids with this prefix are listed. The pattern must match the rest of the id. */
  readonly prefix?: string | undefined;
}

export interface ListedTransaction {
  readonly transactionalId: string;
  readonly producerId: number;
  readonly state: TransactionState;
}

export interface TransactionListing {
  readonly unknownStateNames: readonly string[];
  readonly transactions: readonly ListedTransaction[];
}

/** An operator's abort of one transaction. */
export interface AbortRequest {
  readonly transactionalId: string;
  readonly producerId: number;
  readonly startTimestampMs: number;
}
