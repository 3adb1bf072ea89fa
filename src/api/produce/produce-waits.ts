/** The slow path of Produce. A request waits here for its partitions to open, for its transaction, its schemas, or WAL buffer space. */

import { CallTimeout } from "../../base/waits/call-timeout.ts";
import type { BatchRefusal, CheckedBatch } from "../../partition/batch/batch-validation.ts";
import { PartitionLog } from "../../partition/partition-log.ts";
import type { SchemaDemand, ValueDemand } from "../../partition/topic-rules.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { PartitionProduceResponse } from "../../protocol/messages/produce.ts";
import type { Reservation } from "../../storage/types.ts";
import { clampDeadline, troubleCode } from "../answers.ts";
import type { RequestContext } from "../handler.ts";
import { findServedLog } from "../served-log.ts";
import type { ApiServices } from "../services.ts";
import type { BatchOrder } from "./batch-order.ts";
import {
  describeRefusal,
  finishProduce,
  noteFromMemory,
  type PendingAppend,
  type Produce,
  type ProducedBatch,
  type RefusedAppend,
  refuseUnavailable,
} from "./produce-answers.ts";
import { needsVerification, verifyAppends } from "./produce-verification.ts";
import type { Begun } from "./produce-wrapper.ts";

export type ProduceWaitServices = Pick<
  ApiServices,
  "addresses" | "clock" | "config" | "fencing" | "gate" | "logger" | "metadata" | "partitions" | "stats" | "storage"
>;

/** A transaction verification that ends with one of these codes has failed neither the producer nor its transaction. */
const PASSES_VERIFICATION: ReadonlySet<number> = new Set([
  ErrorCodes.NONE,
  ErrorCodes.NOT_ENOUGH_REPLICAS,
  ErrorCodes.CONCURRENT_TRANSACTIONS,
]);

/** Validates the records of topics that demand schemas. `schema-demands.ts` implements it. */
export interface SchemaChecks {
  /** Checks what needs no wait. The result has `unverified` if `confirm` must follow. */
  check(batch: CheckedBatch, demands: readonly SchemaDemand[], valueCheck: ValueDemand | undefined): ProducedBatch | BatchRefusal;
  /** Returns a permanent rejection, if there is one. A retriable error is instead written into the partition's response. It never rejects. */
  confirm(produce: Produce, append: PendingAppend, timeoutMs: number): Promise<BatchRefusal | undefined>;
  /** Checks the values of a batch after its append, for `weir.schema.check=warn`. It never rejects. */
  watch(batch: ProducedBatch, answer: PartitionProduceResponse, context: RequestContext): Promise<void>;
}

type AppendAll = (produce: Produce, reservation: Reservation, nowMs: number) => void;

export class ProduceWaits {
  readonly #services: ProduceWaitServices;
  readonly #order: BatchOrder;
  readonly #schemas: SchemaChecks;
  readonly #appendAll: AppendAll;

  constructor(services: ProduceWaitServices, order: BatchOrder, schemas: SchemaChecks, appendAll: AppendAll) {
    this.#services = services;
    this.#order = order;
    this.#schemas = schemas;
    this.#appendAll = appendAll;
  }

  /**
   * Appends the request's batches once their partitions are open, their checks have passed and the WAL has space. Failures become the error
   * codes of the partitions.
   */
  appendWhenPossible(produce: Produce): Begun {
    const admitted = this.#admit(produce, produce.timeoutMs);
    return { admitted, answer: admitted.then(() => finishProduce(this.#services, produce)) };
  }

  async #admit(produce: Produce, timeoutMs: number): Promise<void> {
    await this.#openAndAppend(produce, timeoutMs);
    this.#order.noteRefused(produce.appends);
  }

  /** Opens the partitions, verifies transactions and schemas, and waits for WAL buffer space. */
  async #openAndAppend(produce: Produce, timeoutMs: number): Promise<void> {
    const asked = listAsked(produce);
    await Promise.all(asked.map((append) => this.#openFor(produce, append)));
    if (!hasLease(this.#services)) {
      for (const { answer } of asked) answer.errorCode ||= ErrorCodes.NOT_LEADER_OR_FOLLOWER;
      return;
    }
    if (needsVerification(asked)) {
      const { transactionalId, context } = produce;
      await verifyAppends(this.#services, { transactionalId, apiVersion: context.apiVersion }, asked);
      for (const { answer, log } of asked)
        if (log !== undefined && !PASSES_VERIFICATION.has(answer.errorCode)) noteFromMemory(produce, answer);
    }
    for (const { answer, refusal, log } of produce.refused) {
      if (answer.errorCode === ErrorCodes.NONE) describeRefusal(answer, refusal, log?.logStartOffset ?? -1);
    }
    if (produce.appends.some(hasUnverifiedIds)) await this.#confirmSchemas(produce, timeoutMs);
    for (let ready = produce.appends.filter(isAppendable); ready.length > 0; ready = ready.filter(isAppendable)) {
      const reservation = await this.#reserve(produce, ready, timeoutMs);
      if (reservation === undefined) return;
      if (!hasLease(this.#services)) for (const { answer } of ready) answer.errorCode = ErrorCodes.NOT_LEADER_OR_FOLLOWER;
      // During the wait, the partition may have stopped taking appends because it is moving to another leader. Wait for the outcome instead
      // of rejecting the batch. If the batch were rejected and the move then cancelled, the connection's next batch would be appended ahead
      // of it.
      const frozen = ready.filter(isFrozen);
      if (frozen.length === 0) return this.#append(produce, reservation);
      reservation.release();
      await Promise.all(frozen.map((append) => this.#openAgain(produce, append)));
    }
  }

  #append(produce: Produce, reservation: Reservation): void {
    const watched = produce.appends.filter(isWatched);
    this.#appendAll(produce, reservation, this.#services.clock.latestWallMs());
    for (const { batch, answer } of watched) if (answer.baseOffset >= 0n) void this.#schemas.watch(batch, answer, produce.context);
  }

  async #openAgain(produce: Produce, append: PendingAppend): Promise<void> {
    const former = append.log;
    append.log = undefined;
    await this.#openFor(produce, append);
    // Reject the batch if the partition has stopped taking appends again, or if its log was reopened. The batch's transaction was verified
    // only for the former log object.
    if (append.log !== former || isFrozen(append)) append.answer.errorCode ||= ErrorCodes.NOT_LEADER_OR_FOLLOWER;
  }

  /**
   * Checks the batches' schemas against the schema registry. The transaction verification must come first. Once it has begun, it keeps the
   * transaction's later batches from overtaking one that must be retried.
   */
  async #confirmSchemas(produce: Produce, timeoutMs: number): Promise<void> {
    const { appends } = produce;
    const confirm = async (append: PendingAppend): Promise<void> => {
      const refusal = await this.#schemas.confirm(produce, append, clampDeadline(timeoutMs));
      if (refusal === undefined) return;
      describeRefusal(append.answer, refusal, append.log?.logStartOffset ?? -1);
      this.#order.noteRejected(append);
    };
    await Promise.all(appends.filter(({ answer }) => answer.errorCode === ErrorCodes.NONE).map(confirm));
  }

  async #openFor(produce: Produce, append: PendingAppend | RefusedAppend): Promise<void> {
    const { topic, answer } = append;
    const found = append.log ?? (await findServedLog(this.#services, topic, answer.index, true));
    if (found instanceof PartitionLog) append.log = found;
    else if (found.isTrouble) answer.errorCode = found.errorCode;
    else refuseUnavailable(produce, topic, answer, found.errorCode, this.#services.metadata.image);
  }

  /** Waits for WAL buffer space until the request's timeout. */
  async #reserve(produce: Produce, ready: readonly PendingAppend[], timeoutMs: number): Promise<Reservation | undefined> {
    const { storage, clock } = this.#services;
    const sizeBytes = ready.reduce(addBytes, 0);
    // First try to reserve WAL space without waiting. If a topic validates record values, all its batches take this slow path, even though
    // the WAL usually has space.
    const atOnce = ready.some(hasValueCheck) ? storage.tryReserve(sizeBytes, ready.length, produce.context.connection) : undefined;
    if (atOnce !== undefined) return atOnce;
    // The timeout restarts whenever the queue of producers that wait for WAL space makes progress.
    const timeout = new CallTimeout(clock, clampDeadline(timeoutMs), produce.context.connection.closed, undefined, storage.admission);
    const beganMs = clock.monotonicMs();
    try {
      return await storage.reserve(sizeBytes, ready.length, timeout.signal, produce.context.connection);
    } catch (error) {
      const code = codeOfReserveFailure(error, timeout.signal.aborted);
      for (const { answer } of ready) answer.errorCode = code;
      return undefined;
    } finally {
      timeout.dispose();
      const throttleMs = storage.admission.throttle(clock.monotonicMs() - beganMs);
      produce.response.throttleTimeMs = Math.max(produce.response.throttleTimeMs, throttleMs);
      if (throttleMs > 0) produce.context.connection.activity?.noteThrottled(throttleMs);
    }
  }
}

export const hasLease = ({ fencing }: ProduceWaitServices): boolean => fencing?.hasLease() ?? true;
export const hasUnverifiedIds = ({ batch }: PendingAppend): boolean => batch.unverified !== undefined;
const isAppendable = ({ log, answer }: PendingAppend): boolean => log !== undefined && answer.errorCode === ErrorCodes.NONE;
const isFrozen = (append: PendingAppend): boolean => isAppendable(append) && append.log?.isFrozen === true;
const hasValueCheck = ({ batch }: PendingAppend): boolean => batch.valueCheck !== undefined;
const isWatched = ({ batch, log }: PendingAppend): boolean => batch.valueCheck?.mode === "warn" && log?.isDuplicate(batch) === false;
const addBytes = (sum: number, { batch }: PendingAppend): number => sum + batch.bytes.length;

/**
 * Lists the request's batches for which the transaction coordinator may have to be asked. These are the batches to append, and the
 * transactional batches that have failed validation.
 */
export function listAsked({ appends, refused }: Produce): readonly (PendingAppend | RefusedAppend)[] {
  return refused.length === 0 ? appends : [...appends, ...refused];
}

function codeOfReserveFailure(error: unknown, wasAborted: boolean): number {
  if (wasAborted) return ErrorCodes.REQUEST_TIMED_OUT;
  return troubleCode(error) === "batch-too-large" ? ErrorCodes.MESSAGE_TOO_LARGE : ErrorCodes.NOT_LEADER_OR_FOLLOWER;
}
