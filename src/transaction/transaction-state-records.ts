/**
 * Turns the in-memory state of a __transaction_state partition back into records. The partition is compacted by appending its whole state
 * again. Three kinds of transactional id are special:
 *
 * - An id with a write in flight is skipped. Memory is updated only when a write is durable, so it still has the older state. Nothing is
 *   lost, because compaction does not delete such a recent write.
 * - An id whose transaction markers are being written also has a pending change. But its last record may be old enough to be deleted, so it
 *   is written again.
 * - An id that was never stored is skipped, because its first InitProducerId is still in progress.
 */

import type { Clock } from "../base/clock.ts";
import type { Crc32c } from "../base/crc32c.ts";
import type { StateRecords } from "../coordinator/log-rewrite.ts";
import { recordBytes } from "../coordinator/plain-batch.ts";
import type { CheckedBatch } from "../partition/batch/batch-validation.ts";
import type { TransactionVersion } from "./transaction-entry.ts";
import { NO_EPOCH, NO_PRODUCER_ID, type TransactionFields } from "./transaction-entry.ts";
import { buildTransactionBatches, encodeTransaction, type TransactionRecord } from "./transaction-records.ts";
import type { TransactionalIds } from "./transactional-ids.ts";

export interface TransactionShardState {
  readonly entries: Pick<TransactionalIds, "get" | "list" | "size">;
}

export interface TransactionStateOptions {
  readonly clock: Clock;
  readonly crc32c: Crc32c;
  maxBatchBytes(): number;
  serverVersion(): TransactionVersion;
}

/** The number of records that are encoded to estimate the size of the state. */
const SAMPLES = 64;

export class TransactionStateRecords implements StateRecords<TransactionRecord> {
  readonly #state: TransactionShardState;
  readonly #options: TransactionStateOptions;

  constructor(state: TransactionShardState, options: TransactionStateOptions) {
    this.#state = state;
    this.#options = options;
  }

  build(records: readonly TransactionRecord[]): readonly CheckedBatch[] | undefined {
    const { clock, crc32c, maxBatchBytes } = this.#options;
    return buildTransactionBatches(records, clock.latestWallMs(), maxBatchBytes(), crc32c);
  }

  *records(): Generator<TransactionRecord, void> {
    const { entries } = this.#state;
    for (const transactionalId of Array.from(entries.list(), (entry) => entry.transactionalId)) {
      const entry = entries.get(transactionalId);
      if (entry === undefined || entry.isBeingWritten || entry.fields.producerEpoch === NO_EPOCH) continue;
      yield this.#encode(transactionalId, entry.fields);
    }
  }

  /** Encodes the id in record version 1 if it has fields that only that version can hold, whatever the cluster's version is. */
  #encode(transactionalId: string, fields: TransactionFields): TransactionRecord {
    const needsNewer = fields.clientVersion > 0 || fields.nextProducerId !== NO_PRODUCER_ID;
    const serverVersion = this.#options.serverVersion();
    return encodeTransaction(transactionalId, fields, serverVersion === 0 && needsNewer ? 1 : serverVersion);
  }

  estimateBytes(): number {
    const { entries } = this.#state;
    let count = 0;
    let bytes = 0;
    for (const { transactionalId, fields } of entries.list()) {
      count += 1;
      bytes += recordBytes(this.#encode(transactionalId, fields));
      if (count === SAMPLES) break;
    }
    return count === 0 ? 0 : (bytes / count) * entries.size;
  }
}
