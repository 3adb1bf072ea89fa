/**
 * Explains why a transactional producer was fenced. Kafka's error codes are the same for a transaction timeout, an abort by an operator and
 * a second producer with the same transactional id. They also differ by API and version. Only the transaction coordinator has seen the real
 * cause.
 */
import { showElapsed } from "../../base/text/elapsed.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { ForcedAbort } from "../../transaction/forced-aborts.ts";
import type { Explanation } from "./explanation.ts";

/** The producer that most recently called InitProducerId for a transactional id at this broker, and so fenced earlier producers. */
export interface TransactionalClaim {
  readonly principal: string;
  readonly clientId: string | null;
  readonly host: string;
  readonly producerEpoch: number;
  /** When the producer called InitProducerId, by the monotonic clock. */
  readonly atMs: number;
}

/** The producer epoch of a rejected transactional request, and what this broker knows about the request's transactional id. */
export interface TransactionFacts {
  readonly transactionalId: string;
  readonly producerEpoch: number;
  readonly claim: TransactionalClaim | undefined;
  readonly abort: ForcedAbort | undefined;
}

const FENCED: readonly number[] = [ErrorCodes.PRODUCER_FENCED, ErrorCodes.INVALID_PRODUCER_EPOCH];
/** Errors that a fenced producer may receive, but that have other causes too. */
const MAYBE_FENCED: readonly number[] = [
  ErrorCodes.INVALID_TXN_STATE,
  ErrorCodes.TRANSACTION_ABORTABLE,
  ErrorCodes.INVALID_PRODUCER_ID_MAPPING,
];
const OWN_ID = "Give each producer that runs at the same time its own `transactional.id`.";

/**
 * Explains why a producer's epoch is no longer valid. Returns undefined if the error code is not about the epoch. `plainReason` is what the
 * response itself says.
 */
export function explainLostEpoch(
  code: number,
  { transactionalId, producerEpoch, claim, abort }: TransactionFacts,
  { principal, nowMs, plainReason }: { readonly principal: string; readonly nowMs: number; readonly plainReason: string },
): Explanation | undefined {
  const isFenced = FENCED.includes(code);
  if (!isFenced && !MAYBE_FENCED.includes(code)) return undefined;
  if (abort?.producerEpoch === producerEpoch) return explainAbort(abort);
  if (!isFenced) return { reason: plainReason, unexplainedEpoch: producerEpoch };
  if (claim === undefined || claim.producerEpoch <= producerEpoch) {
    return {
      reason: `the producer's epoch of the transactional id ${transactionalId} is no longer valid, and this broker has not seen why`,
      remedy:
        "Usually the transaction has timed out. Its coordinator then logs `transaction.timed-out`. Otherwise an operator has aborted it, or another producer has started with the same id.",
      unexplainedEpoch: producerEpoch,
    };
  }
  const who = claim.principal === principal ? `the client ${claim.clientId ?? "without an id"} at ${claim.host}` : "another user";
  const ago = nowMs - claim.atMs < 1000 ? "just" : showElapsed(nowMs - claim.atMs);
  return {
    reason: `two producers use the transactional id ${transactionalId}: ${who} took it ${ago} before this error`,
    remedy: `${OWN_ID} If that client is this producer's replacement, or an operator's tool, nothing needs to change.`,
  };
}

export function explainAbort({ transactionalId, cause, timeoutMs }: ForcedAbort): Explanation {
  const repeat = "The producer must send the transaction's records again.";
  switch (cause) {
    case "timeout":
      return {
        reason: `the transaction of ${transactionalId} has timed out: it was open for longer than its \`transaction.timeout.ms\` of ${timeoutMs}, so its coordinator aborted it`,
        remedy: `Commit sooner, or raise the producer's \`transaction.timeout.ms\`. Its limit is the broker's \`transaction.max.timeout.ms\`. ${repeat}`,
      };
    case "operator":
      return { reason: `an operator has aborted the transaction of ${transactionalId}`, remedy: `${repeat} It may need a restart first.` };
    case "lost-wal":
      return {
        reason: `the transaction of ${transactionalId} was aborted, because some of its records may have been lost with a WAL`,
        remedy: `${repeat} It may need a restart first.`,
      };
  }
}
