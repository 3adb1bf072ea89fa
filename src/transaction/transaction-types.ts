/** The requests and results of the transaction coordinator. Errors are values, which `transaction-errors.ts` maps to Kafka's codes. */

import type { TopicPartition } from "../coordinator/topic-partition.ts";
import type { TransactionState, TransactionVersion } from "./transaction-entry.ts";

/** Why a request about a transaction is not done. */
export type TransactionError =
  /** This broker does not own the transactional id's partition of __transaction_state (or no longer, or the topic is not there). */
  | "not-coordinator"
  /** The partition is being read. */
  | "loading"
  /** The broker is stopping, the topic cannot be created now, or the log has no room for too long. */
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
  /** KIP-939: 4.4 does not keep prepared transactions either. */
  | "keep-prepared-unsupported"
  /** No producer id can be had now. */
  | "no-producer-id"
  /** An epoch below the last one of a producer id that has no further one: Kafka fails an internal check here, and answers UNKNOWN_SERVER_ERROR. */
  | "epochs-exhausted"
  /** The transaction has more partitions than one batch of __transaction_state can name. */
  | "record-too-large";

/** A producer as it names itself. */
export interface ProducerIdentity {
  readonly producerId: number;
  readonly producerEpoch: number;
}

export interface InitRequest {
  readonly transactionalId: string;
  /** Any int32. */
  readonly timeoutMs: number;
  /** KIP-360: who the producer was, when it goes on after an error. */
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
  /** Wall clock, ms; -1 when none has begun since the id was initialised. */
  readonly startTimestampMs: number;
  readonly partitions: readonly TopicPartition[];
}

/** The owner of a partition asks about a transaction that is open there (`reconciliation.ts`). */
export interface ReviewRequest extends ProducerIdentity, TopicPartition {
  readonly isAtGap: boolean;
  /** An ongoing transaction of the producer that includes the partition is aborted before the answer. */
  readonly abortsOngoing: boolean;
}

/** "unknown" stands for any number of transactions in a part of the coordinator's log that was lost or rewritten. */
export type Ending = "commit" | "abort" | "ongoing" | "unknown";

export interface ProducerReview {
  readonly transactionalId: string;
  /** The coordinator will send a marker of the producer to the partition. */
  readonly isActive: boolean;
  /** How this epoch's transactions in that partition ended, in order. Not read for an active transaction that is not at a gap. */
  readonly endings: readonly Ending[];
}

export interface ReviewAnswer {
  readonly review: ProducerReview | null;
  /** The partitions of __transaction_state that do not know the producer. */
  readonly searched: readonly number[];
}

export interface ListFilter {
  readonly producerIds: ReadonlySet<number>;
  /** By Kafka's names; those that nobody knows are told, and match nothing. */
  readonly stateNames: readonly string[];
  /** Only transactions that began longer ago than this, ms; negative: all. */
  readonly durationMs: number;
  /** A regular expression that the whole transactional id must match; undefined or "": all. */
  readonly pattern: string | undefined;
  /** Only ids that begin with it. The pattern must match the rest. */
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
