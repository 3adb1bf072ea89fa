/** The metrics of the transaction coordinator. They are declared once, whatever the number of transactions. */

import { TRANSACTIONS_TOPIC } from "../config/topics/topic-names.ts";
import { countUnreadable } from "../coordinator/unreadable-records.ts";
import type { Counter, Metrics } from "../telemetry/telemetry.ts";
import type { TransactionState } from "./transaction-entry.ts";

export interface TransactionMetrics {
  readonly commits: Counter;
  readonly aborts: Counter;
  readonly timeouts: Counter;
  readonly expired: Counter;
  readonly markers: Counter;
  readonly unreadableRecords: Counter;
}

export interface TransactionCounts {
  countTransactions(state: TransactionState): number;
  countLoading(): number;
}

const STATES: readonly TransactionState[] = ["Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort"];

export function declareTransactionMetrics(metrics: Metrics, counts: TransactionCounts): TransactionMetrics {
  for (const state of STATES) {
    const help = "Transactional ids coordinated here, by the state of their transaction.";
    metrics.observedGauge("weir_transactional_ids", help, () => counts.countTransactions(state), { state });
  }
  metrics.observedGauge("weir_transaction_partitions_loading", `Partitions of ${TRANSACTIONS_TOPIC} that are being read.`, () =>
    counts.countLoading(),
  );
  return {
    unreadableRecords: countUnreadable(metrics, TRANSACTIONS_TOPIC),
    commits: metrics.counter("weir_transactions_committed_total", "Transactions committed, with all markers written."),
    aborts: metrics.counter("weir_transactions_aborted_total", "Transactions aborted, with all markers written."),
    timeouts: metrics.counter("weir_transactions_timed_out_total", "Transactions aborted because of their timeout."),
    expired: metrics.counter(
      "weir_transactional_ids_expired_total",
      "Transactional ids removed because they were not used for transactional.id.expiration.ms.",
    ),
    markers: metrics.counter("weir_transaction_markers_total", "Transaction markers written to partitions."),
  };
}
