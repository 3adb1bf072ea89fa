/**
 * The interfaces between partitions and the transaction coordinator (KIP-98, KIP-890). A partition knows which transactions are open in it.
 * Only the coordinator knows whether a producer's transaction may write to it. This file has only types.
 *
 * Neighbours: `partition-log.ts` appends markers, and asks for verification before a producer's first transactional batch. `transaction/`
 * implements `TransactionGate` and writes markers. `api/handlers/00-produce.ts` connects the two.
 */
import type { Reservation } from "../storage/types.ts";

/** Ends one producer's transaction in one partition. It is written to the log as a control batch. */
export interface TransactionMarker {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly isCommit: boolean;
  /**
   * The leader epoch of the coordinator's partition of `__transaction_state`. It is -1 if an operator aborts the transaction with
   * WriteTxnMarkers (Admin.abortTransaction).
   */
  readonly coordinatorEpoch: number;
  /**
   * The producer's `transaction.version`. With version 2, a marker has the bumped producer epoch. A marker with the same epoch as the open
   * transaction's batches is then rejected (KIP-890).
   */
  readonly transactionVersion: 0 | 1 | 2;
  /** The time of the coordinator's PrepareCommit record. A backup uses it to recognize the markers of one transaction. */
  readonly commitMs?: number | undefined;
  /** If set, the marker ends only the transaction that began at this offset. A coordinator never sets it. */
  readonly onlyFirstOffset?: number;
  /**
   * Set if an operator aborts the transaction. Such an abort is rejected if a WAL was lost while the transaction was open, because the lost
   * records may include its commit marker.
   */
  readonly waitsAtGap?: boolean;
}

/** A transaction that has records and no marker in a partition. */
export interface OpenTransaction {
  readonly producerId: number;
  readonly producerEpoch: number;
  /** The coordinator epoch of the producer's last marker in the partition, or -1 before the first. */
  readonly coordinatorEpoch: number;
  readonly firstOffset: number;
  /**
   * True if a WAL with records of this partition was lost while the transaction was open (`offset-gap.ts`). The transaction's marker and
   * some of its records may then be lost.
   */
  readonly isAtGap: boolean;
  readonly hasRecordsBehindGap: boolean;
}

export type MarkerOutcome =
  /** The marker is in the log but not durable yet. The caller must wait for storage's `whenDurable` before it reports success. */
  | { readonly kind: "appended"; readonly offset: number }
  | { readonly kind: "not-owner" }
  | { readonly kind: "stale-epoch" }
  | { readonly kind: "coordinator-fenced" };

/**
 * A log to which transaction markers can be appended. `PartitionLog` implements it. The append is synchronous, and `reservation` must hold
 * MARKER_BATCH_BYTES of WAL space.
 */
export interface MarkerLog {
  appendMarker(marker: TransactionMarker, reservation: Reservation, nowMs: number): MarkerOutcome;
}

/** The WAL space to reserve for a marker. It is the batch header of 61 bytes and the record of 17 bytes, rounded up. */
export const MARKER_BATCH_BYTES = 96;

export interface TransactionPartition {
  readonly topicName: string;
  readonly topicId: string;
  readonly partition: number;
}

export interface VerificationRequest {
  readonly transactionalId: string;
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly partitions: readonly TransactionPartition[];
  /**
   * With "add", the partitions are added to the ongoing transaction, as with transaction.version 2. With "verify", they must already be in
   * it.
   */
  readonly mode: "verify" | "add";
  /**
   * The transaction version with which partitions are added if `mode` is "add". The default is 2. It is 0 if the client itself has sent
   * AddPartitionsToTxn or AddOffsetsToTxn.
   */
  readonly transactionVersion?: 0 | 2;
}

/**
 * Checks that a producer's transaction is open and contains certain partitions. The produce handler calls it, and so does the group
 * coordinator for transactional offset commits.
 */
export interface TransactionGate {
  /**
   * Returns Kafka's error code for each partition, in the order of the request. The code 0 means that the append may proceed. If the
   * request's mode is "add", the call waits until the producer's previous transaction has ended. It never rejects.
   */
  verify(request: VerificationRequest): Promise<readonly number[]>;
}
