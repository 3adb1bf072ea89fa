/**
 * Handles offset commits within transactions (TxnOffsetCommit, KIP-98, KIP-447, KIP-890) and the markers that end them, in one partition of
 * __consumer_offsets.
 *
 * Before a transaction's first offsets are written, the transaction coordinator is asked whether the transaction is open. The append then
 * uses Kafka's verification guard to check that it has not ended meanwhile. So the log may reject an append of offsets, and also one of a
 * marker. Both therefore use `appendInTurn`, and change the state in memory in the same synchronous step, only if the append has succeeded.
 *
 * Offsets are never appended after their request was answered. For example, a commit of offset 10 times out while it waits for its
 * verification, and the producer then commits offset 20. A late append of 10 would replace 20.
 */
import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import type { MarkerResult } from "../../coordinator/marker-writer.ts";
import type { PendingAnswer } from "../../coordinator/pending-answers.ts";
import type { ShardLog } from "../../coordinator/shard-log.ts";
import type { TopicPartition } from "../../coordinator/topic-partition.ts";
import { MARKER_BATCH_BYTES, type TransactionGate, type TransactionMarker } from "../../partition/transaction-ports.ts";
import { MAX_VERIFICATIONS, NO_GUARD } from "../../partition/verification.ts";
import { buildTransactionalBatch, encodeOffset } from "../group-records.ts";
import type { CommittedOffset, GroupError, TransactionalCommitRequest, TransactionRefusal } from "../group-types.ts";
import { sortOffsets, toCommitted } from "./sort-offsets.ts";

export interface TransactionalCommitsOptions {
  readonly topicName: string;
  readonly topicId: string;
  readonly partition: number;
  readonly log: ShardLog;
  readonly gate: TransactionGate;
  readonly clock: Clock;
  readonly crc32c: Crc32c;
  readonly offsetMetadataMaxBytes: number;
  maxBatchBytes(): number;
  /** Checks the group, the member, and its generation or epoch. Returns undefined if the offsets may be committed now. */
  findError(request: TransactionalCommitRequest): GroupError | undefined;
  /** Adds an offset of an open transaction. Like `endTransaction`, it changes only the state in memory. */
  putPending(producerId: number, groupId: string, at: TopicPartition, committed: CommittedOffset): void;
  endTransaction(producerId: number, isCommit: boolean): void;
}

export type TransactionalCommitResult = GroupError | TransactionRefusal | readonly (GroupError | undefined)[];

export class TransactionalCommits {
  readonly #options: TransactionalCommitsOptions;

  constructor(options: TransactionalCommitsOptions) {
    this.#options = options;
  }

  /**
   * Commits offsets as part of a transaction. Once they are durable, `answer` is resolved with a result for each offset, which is undefined
   * on success. If the whole request is rejected, `answer` is resolved with the reason. `onApplied` is called after the append.
   */
  async commit(
    request: TransactionalCommitRequest,
    answer: PendingAnswer<TransactionalCommitResult>,
    onApplied?: () => void,
  ): Promise<void> {
    const { producerId, producerEpoch } = request;
    const done = answer.resolve;
    const guard = await this.#verify(request);
    if (typeof guard !== "number") return done(guard);
    const { log, clock, crc32c, findError, offsetMetadataMaxBytes } = this.#options;
    const nowMs = clock.latestWallMs();
    const { results, accepted } = sortOffsets(request.offsets, offsetMetadataMaxBytes);
    const commits = accepted.map((each) => [{ topic: each.topic, partition: each.partition }, toCommitted(each, nowMs)] as const);
    const refusal = findError(request);
    if (refusal !== undefined || commits.length === 0) return done(refusal ?? results);
    const records = commits.map(([at, committed]) => encodeOffset(request.groupId, at, committed));
    const batch = buildTransactionalBatch(records, { producerId, producerEpoch }, nowMs, this.#options.maxBatchBytes(), crc32c);
    if (batch === undefined) return done("record-too-large");
    const failure = await log.appendInTurn(batch.bytes.length, (reservation): GroupError | undefined => {
      // The checks are repeated, because the wait for room in the WAL may have been long.
      const lateError = answer.isOpen ? findError(request) : "not-available";
      if (lateError !== undefined) return lateError;
      const outcome = log.log.append(batch, reservation, nowMs, guard);
      if (outcome.kind === "stale-epoch") return "stale-producer-epoch";
      if (outcome.kind === "not-owner") return "not-coordinator";
      if (outcome.kind === "invalid-transaction-state") return outcome.kind;
      assert(outcome.kind === "appended", "a batch without sequences is neither a duplicate nor out of order");
      for (const [at, committed] of commits) this.#options.putPending(producerId, request.groupId, at, committed);
      log.noteAppended(() => done(results));
      onApplied?.();
      return undefined;
    });
    if (failure !== undefined) done(failure);
  }

  /**
   * Verifies the producer's transaction with its coordinator. Returns the verification guard (KIP-890) that the append needs, or the reason
   * why the transaction is rejected.
   */
  async #verify(request: TransactionalCommitRequest, round = 1): Promise<number | GroupError | TransactionRefusal> {
    const { log, gate, clock, topicName, topicId, partition } = this.#options;
    const { transactionalId, producerId, producerEpoch, addsPartition, isVerified } = request;
    if (!isVerified) return NO_GUARD;
    const start = { producerId, producerEpoch, baseSequence: -1, supportsEpochBump: addsPartition };
    const guard = log.log.startVerification(start, clock.latestWallMs());
    if (guard === "stale-epoch") return "stale-producer-epoch";
    if (guard === "not-owner") return "not-coordinator";
    if (guard === NO_GUARD) return guard;
    const mode = addsPartition ? "add" : "verify";
    const partitions = [{ topicName, topicId, partition }];
    const [code = 0] = await gate.verify({ transactionalId, producerId, producerEpoch, partitions, mode });
    if (code !== 0) return { gateCode: code };
    // The marker of the producer's previous transaction may have arrived while the transaction coordinator was handling `gate.verify`. A
    // marker invalidates the verification guard (KIP-890), so the verification is then repeated.
    const isVoided = addsPartition && log.log.startVerification(start, clock.latestWallMs()) !== guard;
    return isVoided && round < MAX_VERIFICATIONS ? this.#verify(request, round + 1) : guard;
  }

  /** Resolves when the marker is durable. The transaction's offsets have then taken effect, or are dropped. Rejects with a Trouble. */
  async writeMarker(marker: TransactionMarker): Promise<MarkerResult> {
    const { log, clock, endTransaction } = this.#options;
    const { promise, resolve } = Promise.withResolvers<MarkerResult>();
    const outcome = await log.appendInTurn(MARKER_BATCH_BYTES, (reservation) => {
      const appended = log.log.appendMarker(marker, reservation, clock.latestWallMs());
      if (appended.kind !== "appended") return appended;
      endTransaction(marker.producerId, marker.isCommit);
      log.noteAppended(() => resolve("written"));
      return appended;
    });
    if (outcome === undefined) return "not-owner";
    return outcome.kind === "appended" ? promise : outcome.kind;
  }
}
