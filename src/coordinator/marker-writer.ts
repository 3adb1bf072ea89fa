/**
 * The interface that writes a transaction's commit or abort markers to its partitions. A cluster implements it with WriteTxnMarkers
 * requests for partitions that other brokers lead. `transaction/local-marker-writer.ts` implements it for the partitions of this broker.
 */
import type { TransactionMarker } from "../partition/transaction-ports.ts";
import type { TopicPartition } from "./topic-partition.ts";

export type MarkerResult =
  /** The marker is in the log, and is durable. */
  | "written"
  /** The topic or partition no longer exists, so it needs no marker. */
  | "gone"
  /** The broker is not the partition's leader, or the partition is being opened or loaded. */
  | "not-owner"
  /** The producer id has a newer epoch in the partition, so this transaction has already been ended. */
  | "stale-epoch"
  /** A coordinator with a newer epoch has written to the partition. */
  | "coordinator-fenced"
  /** Storage has no room, or is failing. The caller should retry later. */
  | "not-now";

export interface MarkerWriter {
  /** Returns the results in the order of `partitions`. It never rejects. */
  write(marker: TransactionMarker, partitions: readonly TopicPartition[], signal: AbortSignal): Promise<readonly MarkerResult[]>;
}
