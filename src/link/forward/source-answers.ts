/** Interprets the source cluster's response to a forwarded batch. `api/produce/linked-produce.ts` chooses the producer's error code. */
import { ErrorCodes, errorInfo } from "../../protocol/error-codes.ts";
import type { PartitionProduceResponse } from "../../protocol/messages/produce.ts";

/**
 * A failure to forward a produced batch to the source cluster. The producer should retry. With the kind "unknown", the source may have the
 * batch or may still get it.
 */
export interface ForwardFailure {
  readonly kind: "not-written" | "unknown";
  readonly message: string;
}

export type ForwardOutcome =
  | { readonly kind: "written"; readonly baseOffset: number; readonly logAppendTimeMs: bigint }
  /** The source already had the batch, and does not report its offset. */
  | { readonly kind: "duplicate" }
  /** The source has returned an error about the batch or its producer, so that error is passed on to the producer. */
  | { readonly kind: "refused"; readonly answer: PartitionProduceResponse }
  | ForwardFailure;

const ABOUT_THE_BATCH: ReadonlySet<number> = new Set([
  ErrorCodes.CORRUPT_MESSAGE,
  ErrorCodes.MESSAGE_TOO_LARGE,
  ErrorCodes.RECORD_LIST_TOO_LARGE,
  ErrorCodes.INVALID_RECORD,
  ErrorCodes.INVALID_TIMESTAMP,
  ErrorCodes.UNSUPPORTED_COMPRESSION_TYPE,
  ErrorCodes.UNSUPPORTED_FOR_MESSAGE_FORMAT,
  ErrorCodes.POLICY_VIOLATION,
  ErrorCodes.OUT_OF_ORDER_SEQUENCE_NUMBER,
  ErrorCodes.INVALID_PRODUCER_EPOCH,
  ErrorCodes.UNKNOWN_PRODUCER_ID,
  ErrorCodes.INVALID_PRODUCER_ID_MAPPING,
  ErrorCodes.INVALID_TXN_STATE,
]);

const LACKS_RIGHT: ReadonlySet<number> = new Set([ErrorCodes.TOPIC_AUTHORIZATION_FAILED, ErrorCodes.CLUSTER_AUTHORIZATION_FAILED]);

/**
 * The errors that prove that the source has not appended the batch. NOT_LEADER_OR_FOLLOWER is not among them. Kafka also sends it for a
 * batch that a former leader has appended.
 */
const BEFORE_THE_APPEND: ReadonlySet<number> = new Set([
  ErrorCodes.NOT_ENOUGH_REPLICAS,
  ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCodes.UNKNOWN_TOPIC_ID,
  ErrorCodes.INVALID_TOPIC_EXCEPTION,
  ErrorCodes.LEADER_NOT_AVAILABLE,
  ErrorCodes.THROTTLING_QUOTA_EXCEEDED,
]);

const MAX_OFFSET = 2n ** 53n - 2n ** 32n;
const MAX_MESSAGE_CHARACTERS = 1_000;

export const notWritten = (message: string): ForwardFailure => ({ kind: "not-written", message: shorten(message) });
export const unknown = (message: string): ForwardFailure => ({ kind: "unknown", message: shorten(message) });
export const isFailure = (outcome: ForwardOutcome): outcome is ForwardFailure =>
  outcome.kind === "not-written" || outcome.kind === "unknown";

const shorten = (text: string): string => text.slice(0, MAX_MESSAGE_CHARACTERS);

/** Classifies the source's Produce response for one batch. `answer` is undefined if the response lacks the partition. */
export function readSourceAnswer(answer: PartitionProduceResponse | undefined, recordCount: number): ForwardOutcome {
  if (answer === undefined) return unknown("the source has not responded for this partition");
  const { errorCode, baseOffset, logAppendTimeMs } = answer;
  if (errorCode === ErrorCodes.NONE) {
    if (baseOffset < 0n || baseOffset > MAX_OFFSET) return unknown(`the source has responded with the offset ${baseOffset}`);
    return { kind: "written", baseOffset: Number(baseOffset), logAppendTimeMs };
  }
  if (errorCode === ErrorCodes.DUPLICATE_SEQUENCE_NUMBER) return { kind: "duplicate" };
  if (ABOUT_THE_BATCH.has(errorCode)) {
    const recordErrors = answer.recordErrors
      .filter(({ batchIndex }) => batchIndex >= 0 && batchIndex < recordCount)
      .map(({ batchIndex, batchIndexErrorMessage: text }) => ({ batchIndex, batchIndexErrorMessage: text && shorten(text) }));
    return { kind: "refused", answer: { ...answer, recordErrors, errorMessage: answer.errorMessage && shorten(answer.errorMessage) } };
  }
  const said = `the source has responded with ${errorInfo(errorCode)?.name ?? `error code ${errorCode}`}`;
  if (LACKS_RIGHT.has(errorCode))
    return notWritten(`${said}. Give the link's user WRITE on the topic there, and before Kafka 2.8 IDEMPOTENT_WRITE on the cluster`);
  return BEFORE_THE_APPEND.has(errorCode) ? notWritten(said) : unknown(said);
}
