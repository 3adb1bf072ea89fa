/**
 * The state of a Produce request in progress, its error codes, and the waits before its response. `handlers/00-produce.ts` lists the rules.
 */

import { assert } from "../../base/assert.ts";
import { Trouble } from "../../base/trouble.ts";
import type { ImageView, TopicView } from "../../metadata/cluster-metadata.ts";
import type { BatchRefusal, BatchRules, CheckedBatch, RefusalReason } from "../../partition/batch/batch-validation.ts";
import type { AppendOutcome, PartitionLog } from "../../partition/partition-log.ts";
import type { UnverifiedId, ValueDemand } from "../../partition/topic-rules.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newPartitionProduceResponse,
  type PartitionProduceResponse,
  type ProduceRequest,
  type ProduceResponse,
} from "../../protocol/messages/produce.ts";
import { listNodeEndpoints } from "../answers.ts";
import { attachCause, attachReasonText } from "../applications/error-notes.ts";
import type { RequestContext } from "../handler.ts";
import type { ApiServices, Fencing } from "../services.ts";
import type { WorkAccount } from "../work-memory.ts";
import { refuseLateAppend, type VerifiedAppend } from "./produce-verification.ts";

type Services = Pick<ApiServices, "addresses" | "fencing" | "metadata" | "stats" | "storage">;

const REFUSAL_CODES: Readonly<Record<RefusalReason, number>> = {
  "invalid-record": ErrorCodes.INVALID_RECORD,
  corrupt: ErrorCodes.CORRUPT_MESSAGE,
  "too-large": ErrorCodes.MESSAGE_TOO_LARGE,
  "unsupported-compression": ErrorCodes.UNSUPPORTED_COMPRESSION_TYPE,
  "invalid-timestamp": ErrorCodes.INVALID_TIMESTAMP,
};

const TEMPORARY_REJECTIONS: ReadonlySet<number> = new Set([
  ErrorCodes.NOT_LEADER_OR_FOLLOWER,
  ErrorCodes.REQUEST_TIMED_OUT,
  ErrorCodes.NOT_ENOUGH_REPLICAS,
  ErrorCodes.CONCURRENT_TRANSACTIONS,
  ErrorCodes.THROTTLING_QUOTA_EXCEEDED,
  ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCodes.UNKNOWN_TOPIC_ID,
]);

/** Returns whether the error is caused by the state of the cluster and not by the batch. Clients retry such a batch. */
export const isTemporaryRejection = (errorCode: number): boolean => TEMPORARY_REJECTIONS.has(errorCode);

/**
 * A validated batch, with the work that remains before it is appended.
 * - `unverified` lists schema ids that the registry has yet to confirm. If the field is set, `SchemaChecks.confirm` must accept the batch
 *   first. A batch with `valueCheck` always has this field, even if the list is empty.
 * - `linked` is set by `CopyWrites.adopt`. It says whether the batch is appended here or forwarded.
 */
export type ProducedBatch = CheckedBatch & {
  readonly unverified?: readonly UnverifiedId[];
  readonly valueCheck?: ValueDemand;
  readonly linked?: "append" | "forward";
};

/**
 * A batch that waits to be appended. `log` is undefined until the partition is open. If the batch is rejected meanwhile, its `answer` has
 * an error code.
 */
export type PendingAppend = VerifiedAppend & { readonly batch: ProducedBatch; log: PartitionLog | undefined };

/**
 * A transactional batch that has failed validation. It will not be appended, but its transaction is still verified with the coordinator,
 * whose error takes precedence.
 */
export type RefusedAppend = VerifiedAppend & { readonly refusal: BatchRefusal; log: PartitionLog | undefined };

/** Decides about the batches for partitions that are or were copies of another cluster's. `linked-produce.ts` implements it. */
export interface CopyWrites {
  /** Returns whether records were ever copied into the partition. If not, its batch is not shown to `chooseRules` and `adopt`. */
  wasLinked(topic: TopicView, partition: number, log: PartitionLog | undefined): boolean;
  /** Returns the rules by which the batch is validated. If the batch is rejected, this sets the error in `answer` and returns undefined. */
  chooseRules(
    produce: Produce,
    topic: TopicView,
    answer: PartitionProduceResponse,
    records: Uint8Array,
    rules: BatchRules,
  ): BatchRules | undefined;
  /** Tags a validated batch with "append" or "forward". */
  adopt(topic: TopicView, batch: ProducedBatch): ProducedBatch;
  /** Forwards or rejects the tagged batches. The caller appends those that have no error and are marked "append". */
  send(produce: Produce): void;
}

/** A batch that has passed all checks but the validation of its bytes. */
export interface FramedBatch {
  readonly topic: TopicView;
  readonly answer: PartitionProduceResponse;
  readonly records: Uint8Array;
  readonly log: PartitionLog | undefined;
  readonly rules: BatchRules;
  readonly copies: CopyWrites | undefined;
}

/** The state of one Produce request in progress. */
export interface Produce extends WorkAccount {
  readonly request: ProduceRequest;
  readonly context: RequestContext;
  /** It is undefined if the cluster has never had a link. */
  readonly copies: CopyWrites | undefined;
  /** The wall-clock time at which the request arrived. */
  readonly arrivedMs: number;
  readonly acks: number;
  readonly timeoutMs: number;
  readonly transactionalId: string | null;
  readonly response: ProduceResponse;
  readonly appends: PendingAppend[];
  readonly refused: RefusedAppend[];
  bytes: number;
  /** These four belong to `costly-batches.ts`. `madeBytes` is the memory of rewritten batches and of the errors of records. */
  contentBytesLeft: number;
  madeBytes: number;
  postponed: FramedBatch[] | undefined;
  memoryWait: Promise<void> | undefined;
  /** Whether a batch was appended, or is a duplicate of one that may not be durable yet. */
  needsDurability: boolean;
  /**
   * The partition responses that need no write, because the producer or transaction state in memory has decided them. Before they are sent,
   * the broker must confirm that no failover has fenced it.
   */
  fromMemory: PartitionProduceResponse[] | undefined;
  /** Resolves when `copies` has decided the responses for its batches, such as those that it has forwarded. */
  deciding: Promise<unknown> | undefined;
}

/** A template for the partition responses of Produce. They all share its nested objects, so those must be replaced and never mutated. */
const BLANK = newPartitionProduceResponse();

/**
 * Returns a partition's response without an offset or an error. It is cheaper than `newPartitionProduceResponse`, which allocates four
 * objects.
 */
export function newAnswer(index: number): PartitionProduceResponse {
  return {
    index,
    errorCode: ErrorCodes.NONE,
    baseOffset: -1n,
    logAppendTimeMs: -1n,
    logStartOffset: -1n,
    recordErrors: BLANK.recordErrors,
    errorMessage: null,
    currentLeader: BLANK.currentLeader,
  };
}

export function describeRefusal(answer: PartitionProduceResponse, refusal: BatchRefusal, logStartOffset: number): void {
  const { stage } = refusal;
  answer.errorCode = REFUSAL_CODES[refusal.reason];
  if (stage === "framing" || stage === "records" || refusal.isExplained) answer.errorMessage = refusal.message;
  else attachReasonText(answer, refusal.message);
  if (refusal.cause !== undefined) attachCause(answer, refusal.cause);
  if (stage === "log" || stage === "records") answer.logStartOffset = BigInt(logStartOffset);
  answer.recordErrors = refusal.recordErrors.map(({ batchIndex, message }) => ({ batchIndex, batchIndexErrorMessage: message }));
}

export function refuseUnavailable(
  produce: Produce,
  topic: TopicView,
  answer: PartitionProduceResponse,
  errorCode: number,
  image: ImageView,
): void {
  answer.errorCode = errorCode;
  const view = image.getPartition(topic.topicId, answer.index);
  if (view === undefined || produce.context.apiVersion < 10) return;
  answer.currentLeader = { leaderId: view.ownerNodeId, leaderEpoch: view.leaderEpoch };
}

/** Rejects a whole request that has transactional batches of several producers, as Kafka does. */
export function refuseSeveralProducers(produce: Produce): void {
  for (const topic of produce.response.responses) {
    for (const answer of topic.partitionResponses) {
      answer.errorCode = ErrorCodes.INVALID_PRODUCER_ID_MAPPING;
      answer.errorMessage = "Transactional records contained more than one producer ID";
    }
  }
}

export function answerNotAppended(
  produce: Produce,
  append: PendingAppend,
  log: PartitionLog,
  outcome: AppendOutcome,
  image: ImageView,
): void {
  const { answer } = append;
  switch (outcome.kind) {
    case "duplicate":
      produce.needsDurability = true;
      answer.baseOffset = BigInt(outcome.baseOffset);
      answer.logAppendTimeMs = BigInt(outcome.maxTimestampMs);
      break;
    case "out-of-order":
      answer.errorCode = ErrorCodes.OUT_OF_ORDER_SEQUENCE_NUMBER;
      break;
    case "invalid-transaction-state":
      refuseLateAppend(append, produce.context.apiVersion);
      break;
    case "stale-epoch":
      answer.errorCode = ErrorCodes.INVALID_PRODUCER_EPOCH;
      break;
    default:
      refuseUnavailable(produce, append.topic, answer, ErrorCodes.NOT_LEADER_OR_FOLLOWER, image);
      return;
  }
  answer.logStartOffset = BigInt(log.logStartOffset);
  noteFromMemory(produce, answer);
}

export function noteFromMemory(produce: Produce, answer: PartitionProduceResponse): void {
  produce.fromMemory ??= [];
  produce.fromMemory.push(answer);
}

/** Resolves to the Produce response once it may be sent, normally when its batches are durable. With acks=0 it resolves to undefined. */
export function finishProduce(services: Services, produce: Produce): Promise<ProduceResponse | undefined> {
  if (produce.deciding !== undefined) return finishWhenDecided(services, produce);
  services.stats?.rejectedWrites?.note(produce.response);
  if (produce.acks === 0) return finishUnacknowledged(produce);
  addEndpoints(services, produce);
  const { fencing } = services;
  if (fencing === undefined || produce.fromMemory === undefined) return whenDurable(services, produce);
  return confirm(services, produce, fencing, produce.fromMemory);
}

async function finishWhenDecided(services: Services, produce: Produce): Promise<ProduceResponse | undefined> {
  await produce.deciding;
  produce.deciding = undefined;
  return finishProduce(services, produce);
}

async function confirm(
  services: Services,
  produce: Produce,
  fencing: Fencing,
  answers: readonly PartitionProduceResponse[],
): Promise<ProduceResponse> {
  const [response, isConfirmed] = await Promise.all([whenDurable(services, produce), fencing.confirmations.confirm()]);
  if (isConfirmed) return response;
  for (const answer of answers) {
    const errorCode = answer.errorCode === ErrorCodes.NONE ? ErrorCodes.REQUEST_TIMED_OUT : ErrorCodes.NOT_LEADER_OR_FOLLOWER;
    Object.assign(answer, newAnswer(answer.index), { errorCode });
  }
  return response;
}

function whenDurable(services: Services, produce: Produce): Promise<ProduceResponse> {
  if (!produce.needsDurability) return Promise.resolve(produce.response);
  return services.storage.whenDurable().then(
    () => acknowledge(produce),
    () => answerMaybeLost(produce),
  );
}

/**
 * Returns the response of a Produce request whose batches are now durable. It first asserts that they are below the high watermark.
 * Checking the last batch is enough, because it becomes visible last. Duplicate and forwarded batches are not checked, because this request
 * did not assign their offsets.
 */
function acknowledge({ appends, fromMemory, response }: Produce): ProduceResponse {
  const last = appends.at(-1);
  if (last?.log === undefined || last.batch.linked !== undefined || fromMemory !== undefined) return response;
  assert(last.answer.baseOffset < last.log.highWatermark, "a batch is acknowledged before its release", last.log.highWatermark);
  return response;
}

function finishUnacknowledged(produce: Produce): Promise<undefined> {
  for (const topic of produce.response.responses) {
    for (const { index, errorCode } of topic.partitionResponses) {
      if (errorCode === ErrorCodes.NONE) continue;
      produce.context.connection.activity?.noteUnsent(produce.request, produce.response);
      const message = `Closing the connection: error ${errorCode} for ${topic.name || topic.topicId}-${index} in a produce request with acks=0.`;
      return Promise.reject(new Trouble({ code: "produce-unacknowledged-error", message, retryable: true }));
    }
  }
  return Promise.resolve(undefined);
}

function addEndpoints(services: Services, produce: Produce): void {
  if (produce.context.apiVersion < 10) return;
  const leaders: number[] = [];
  for (const topic of produce.response.responses) {
    for (const { currentLeader } of topic.partitionResponses) if (currentLeader.leaderId >= 0) leaders.push(currentLeader.leaderId);
  }
  if (leaders.length === 0) return;
  produce.response.nodeEndpoints = listNodeEndpoints(services, leaders, produce.context);
}

/** Sets REQUEST_TIMED_OUT for batches whose WAL write has failed before it was durable. They may or may not exist after recovery. */
function answerMaybeLost(produce: Produce): ProduceResponse {
  for (const { answer } of produce.appends) {
    if (answer.errorCode !== ErrorCodes.NONE) continue;
    answer.errorCode = ErrorCodes.REQUEST_TIMED_OUT;
    answer.baseOffset = -1n;
    answer.logAppendTimeMs = -1n;
    answer.logStartOffset = -1n;
  }
  return produce.response;
}
