/**
 * Verifies a transaction with its coordinator before its first batch is appended to a partition (KIP-890). From Produce v12, this adds the
 * partitions to the transaction. In earlier versions they must already be in it. See Kafka's AddPartitionsToTxnManager.
 *
 * A batch needs no verification if its transaction is already open in the partition. So a transaction is verified once for each partition.
 * If the request has no transactional id, the verification fails with INVALID_TXN_STATE.
 *
 * Neighbours: `handlers/00-produce.ts` calls this before it appends. `partition/verification.ts` issues the verification guards, which
 * detect a marker that arrives between verification and append. The `gate` asks the transaction coordinator.
 */

import type { Clock } from "../../base/clock.ts";
import type { Config } from "../../config/config.ts";
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import type { BatchProducer } from "../../partition/batch/batch-validation.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import type { TransactionGate } from "../../partition/transaction-ports.ts";
import { MAX_VERIFICATIONS, NO_GUARD } from "../../partition/verification.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { PartitionProduceResponse } from "../../protocol/messages/produce.ts";
import { attachCause } from "../applications/error-notes.ts";

/** One batch of a Produce request, with its partition, its entry in the response, and the state of its transaction's verification. */
export interface VerifiedAppend {
  readonly topic: TopicView;
  readonly answer: PartitionProduceResponse;
  readonly batch: BatchProducer;
  readonly log: PartitionLog | undefined;
  /** The verification guard, a token that the append must present. It becomes invalid if a transaction marker arrives in between. */
  guard: number;
}

export interface ProduceTransaction {
  readonly transactionalId: string | null;
  readonly apiVersion: number;
}

export interface VerificationServices {
  readonly gate: TransactionGate;
  readonly clock: Clock;
  readonly config: Config;
}

/**
 * The first Produce version that adds its partitions to the transaction. From this version on, the producer epoch is bumped with each
 * transaction.
 */
const ADDS_PARTITIONS_FROM = 12;
/** The first Produce version that knows TRANSACTION_ABORTABLE. */
const KNOWS_ABORTABLE_FROM = 11;

/**
 * The coordinator errors that producers may misinterpret. They are returned as NOT_ENOUGH_REPLICAS, which all clients retry without looking
 * for another leader.
 */
const RETRIED_AS_NOT_ENOUGH_REPLICAS: ReadonlyMap<number, string> = new Map([
  [ErrorCodes.NETWORK_EXCEPTION, "NETWORK_EXCEPTION"],
  [ErrorCodes.COORDINATOR_LOAD_IN_PROGRESS, "COORDINATOR_LOAD_IN_PROGRESS"],
  [ErrorCodes.COORDINATOR_NOT_AVAILABLE, "COORDINATOR_NOT_AVAILABLE"],
  [ErrorCodes.NOT_COORDINATOR, "NOT_COORDINATOR"],
]);

function isTransactional(append: VerifiedAppend): boolean {
  return append.batch.isTransactional && append.batch.producerId >= 0;
}

/** Returns whether one request has transactional batches of several producers. The whole request then gets INVALID_PRODUCER_ID_MAPPING. */
export function hasSeveralProducers(appends: readonly VerifiedAppend[]): boolean {
  const first = appends.find(isTransactional)?.batch;
  return appends.some(
    ({ batch }) =>
      first !== undefined &&
      batch.isTransactional &&
      batch.producerId >= 0 &&
      (batch.producerId !== first.producerId || batch.producerEpoch !== first.producerEpoch),
  );
}

/** Returns false if no batch begins a transaction in its partition, so that the coordinator need not be asked. */
export function needsVerification(appends: readonly VerifiedAppend[]): boolean {
  return appends.some(
    (append) => isTransactional(append) && append.log?.hasOpenTransaction(append.batch.producerId, append.batch.producerEpoch) !== true,
  );
}

/**
 * Verifies the transactional batches. Each gets its verification guard, or an error code in its response. It never rejects. The caller must
 * have opened the partitions' logs, and batches without a log are skipped.
 */
export async function verifyAppends(
  services: VerificationServices,
  transaction: ProduceTransaction,
  appends: readonly VerifiedAppend[],
): Promise<void> {
  const { clock, config } = services;
  const adds = transaction.apiVersion >= ADDS_PARTITIONS_FROM;
  if (!adds && !config.getBoolean("transaction.partition.verification.enable")) return;
  const concerned = appends.filter((append) => append.log !== undefined && isTransactional(append));
  const retryMs = Math.min(config.getNumber("add.partitions.to.txn.retry.backoff.max.ms"), config.getNumber("request.timeout.ms"));
  const deadlineMs = clock.monotonicMs() + retryMs;
  for (let voidedCount = 0; ;) {
    const codes = await askOnce(services, transaction, concerned, adds);
    // The marker of the producer's previous transaction may be written to the partition while the coordinator is being asked. That
    // invalidates the verification guard, the token that the append must present. The verification is then repeated.
    const isVoided = (append: VerifiedAppend, index: number): boolean =>
      codes[index] === ErrorCodes.NONE && append.guard !== NO_GUARD && startVerification(append, adds, clock) !== append.guard;
    if (adds && concerned.some(isVoided) && ++voidedCount < MAX_VERIFICATIONS) continue;
    if (adds && codes.includes(ErrorCodes.CONCURRENT_TRANSACTIONS) && clock.monotonicMs() < deadlineMs) {
      // The producer's previous transaction is still ending. The coordinator usually waits for that, but not above its limit of held
      // requests. Retrying here is cheaper than making the client resend the request.
      await clock.sleep(config.getNumber("add.partitions.to.txn.retry.backoff.ms"));
      continue;
    }
    concerned.forEach(({ answer }, index) => {
      refuse(answer, codes[index] ?? ErrorCodes.NONE, transaction.apiVersion);
    });
    return;
  }
}

/**
 * Starts verifying the batch's transaction in its partition, and returns the verification guard. If a verification is under way, it returns
 * that one's guard.
 */
function startVerification({ log, batch }: VerifiedAppend, supportsEpochBump: boolean, clock: Clock) {
  const { producerId, producerEpoch, baseSequence } = batch;
  return log?.startVerification({ producerId, producerEpoch, baseSequence, supportsEpochBump }, clock.latestWallMs());
}

/** Asks the coordinator once, and returns an error code for each append. */
async function askOnce(
  services: VerificationServices,
  transaction: ProduceTransaction,
  appends: readonly VerifiedAppend[],
  adds: boolean,
): Promise<number[]> {
  const codes = appends.map(() => ErrorCodes.NONE as number);
  const asked: number[] = [];
  appends.forEach((append, index) => {
    const guard = startVerification(append, adds, services.clock);
    append.guard = typeof guard === "number" ? guard : NO_GUARD;
    if (guard === "stale-epoch") codes[index] = ErrorCodes.INVALID_PRODUCER_EPOCH;
    if (append.guard !== NO_GUARD) asked.push(index);
  });
  const first = asked[0];
  if (first === undefined) return codes;
  const { producerId, producerEpoch } = (appends[first] as VerifiedAppend).batch;
  const { transactionalId } = transaction;
  const answers =
    transactionalId === null
      ? asked.map(() => ErrorCodes.INVALID_TXN_STATE)
      : await services.gate.verify({
          transactionalId,
          producerId,
          producerEpoch,
          partitions: asked.map((index) => describe(appends[index] as VerifiedAppend)),
          mode: adds ? "add" : "verify",
        });
  asked.forEach((index, position) => {
    codes[index] = answers[position] ?? ErrorCodes.INVALID_TXN_STATE;
  });
  return codes;
}

/**
 * Sets the error of a batch that the partition rejects after a successful verification, because a transaction marker arrived in between.
 * From Produce v12, that is usually the late marker of the producer's previous transaction. The error is then retriable, so the producer
 * resends the batch, and it is verified again.
 */
export function refuseLateAppend({ guard, answer }: VerifiedAppend, apiVersion: number): void {
  if (guard !== NO_GUARD && apiVersion >= ADDS_PARTITIONS_FROM) askToRetry(answer, "CONCURRENT_TRANSACTIONS");
  else answer.errorCode = ErrorCodes.INVALID_TXN_STATE;
}

function askToRetry(answer: PartitionProduceResponse, underlying: string): void {
  answer.errorCode = ErrorCodes.NOT_ENOUGH_REPLICAS;
  answer.errorMessage = `Unable to verify the partition has been added to the transaction. Underlying error: ${underlying}`;
  attachCause(answer, { kind: "transaction-unverified", underlying });
}

function describe(append: VerifiedAppend) {
  return { topicName: append.topic.name, topicId: append.topic.topicId, partition: append.answer.index };
}

/** Maps the coordinator's error code to one that producers of this version know. */
function refuse(answer: PartitionProduceResponse, code: number, apiVersion: number): void {
  if (code === ErrorCodes.NONE) return;
  // A change that the coordinator cannot store, such as a transaction with more partitions than fit in a record, makes the transaction
  // abortable. A producer never gets UNKNOWN_SERVER_ERROR.
  let known = code === ErrorCodes.UNKNOWN_SERVER_ERROR ? ErrorCodes.TRANSACTION_ABORTABLE : code;
  if (code === ErrorCodes.PRODUCER_FENCED) known = ErrorCodes.INVALID_PRODUCER_EPOCH;
  else if (code === ErrorCodes.CLUSTER_AUTHORIZATION_FAILED) known = ErrorCodes.INVALID_TXN_STATE;
  else if (known === ErrorCodes.TRANSACTION_ABORTABLE && apiVersion < KNOWS_ABORTABLE_FROM) known = ErrorCodes.INVALID_TXN_STATE;
  const isConcurrent = code === ErrorCodes.CONCURRENT_TRANSACTIONS && apiVersion < ADDS_PARTITIONS_FROM;
  const retried = isConcurrent ? "CONCURRENT_TRANSACTIONS" : RETRIED_AS_NOT_ENOUGH_REPLICAS.get(code);
  if (retried !== undefined) {
    askToRetry(answer, retried);
    return;
  }
  if (known === ErrorCodes.INVALID_TXN_STATE) answer.errorMessage = "Partition was not added to the transaction";
  answer.errorCode = known;
}
