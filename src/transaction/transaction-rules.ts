/**
 * Pure functions that decide what a request does to a transactional id, with the same errors as Kafka 4.4's TransactionCoordinator. A
 * decision that needs a new producer id says so, and is made again once the id is allocated.
 *
 * The table shows what an EndTxn of transaction version 2 does if no transaction is ongoing. That depends on the state, and on whether the
 * request's producer epoch is the current one or one below it. "fenced" is PRODUCER_FENCED, and "invalid" is INVALID_TXN_STATE. "done"
 * means that the request is a retry, and succeeds without a write. "bump" aborts an empty transaction, which raises the epoch.
 *
 *                                                Abort              Commit
 *     epoch of the request is                  one below  same    one below  same
 *       Empty                                   fenced    bump     fenced    invalid
 *       CompleteAbort                           done      bump     fenced    invalid
 *       CompleteCommit                          invalid   bump     done      invalid
 *
 * One entry differs from Kafka 4.4. A commit that comes after the coordinator's abort, as after a timeout, is "fenced" and not "invalid".
 * Kafka Streams recovers from the first error, and ends with the second (KAFKA-20785).
 *
 * Transaction versions 0 and 1 accept only the current epoch. A request for the result that the last transaction already has is "done", and
 * any other is "invalid".
 */
import type { TransactionVersion } from "./transaction-entry.ts";
import {
  isEpochExhausted,
  listsAll,
  MAX_EPOCH,
  NO_EPOCH,
  NO_PRODUCER_ID,
  partitionKey,
  type TransactionEntry,
  type TransactionFields,
} from "./transaction-entry.ts";
import type { AbortRequest, AddPartitionsRequest, EndRequest, ProducerIdentity, TransactionError } from "./transaction-types.ts";

export interface RuleContext {
  readonly nowMs: number;
  /** A newly allocated producer id, if an earlier decision has asked for one. */
  readonly freshProducerId: number | undefined;
  /**
   * Returns true for a producer id that may also be in use on a cluster link's source cluster (`metadata/links/early-producer-ids.ts`).
   * Such an id is replaced by a new one, as if its epochs were exhausted.
   */
  readonly isRetired?: ((producerId: number) => boolean) | undefined;
}

export type Decision =
  | { readonly kind: "refused"; readonly error: TransactionError }
  | { readonly kind: "needs-producer-id" }
  /** The request needs no write, because the state is already as requested. */
  | { readonly kind: "done" }
  | { readonly kind: "append"; readonly next: TransactionFields }
  /** InitProducerId has found an open transaction. The coordinator must abort it first, and the client then retries. */
  | { readonly kind: "abort-first"; readonly next: TransactionFields };

const DONE: Decision = { kind: "done" };
const NEEDS_PRODUCER_ID: Decision = { kind: "needs-producer-id" };
const refuse = (error: TransactionError): Decision => ({ kind: "refused", error });

export interface InitRule {
  readonly timeoutMs: number;
  readonly expected: ProducerIdentity | undefined;
  /** The cluster's `transaction.version`, which the coordinator uses if it must abort an ongoing transaction. */
  readonly serverVersion: TransactionVersion;
}

export function decideInit(entry: TransactionEntry, { timeoutMs, expected, serverVersion }: InitRule, context: RuleContext): Decision {
  const { state, producerEpoch } = entry.fields;
  if (entry.isPending) return refuse("concurrent-transactions");
  if (expected !== undefined && !isKnownProducer(entry.fields, expected)) return refuse("producer-fenced");
  if (state === "PrepareAbort" || state === "PrepareCommit") return refuse("concurrent-transactions");
  if (state === "Ongoing") return decideFence(entry, serverVersion, context);
  const expectedEpoch = expected?.producerEpoch;
  if (needsNewId(entry, context) && (expectedEpoch === undefined || expectedEpoch === producerEpoch)) {
    if (context.freshProducerId === undefined) return NEEDS_PRODUCER_ID;
    const remembersEpoch = expected !== undefined;
    return { kind: "append", next: entry.prepareRotation(context.freshProducerId, timeoutMs, remembersEpoch, context.nowMs) };
  }
  if (entry.isEpochExhausted) return refuse("epochs-exhausted");
  const repeats = expectedEpoch !== undefined && producerEpoch !== NO_EPOCH && expectedEpoch !== producerEpoch;
  if (repeats && expectedEpoch !== entry.fields.lastProducerEpoch) return refuse("producer-fenced");
  return { kind: "append", next: entry.prepareInit(timeoutMs, expectedEpoch, repeats, context.nowMs) };
}

/**
 * Returns whether InitProducerId accepts the producer id that the request names (KIP-360). It accepts the current producer id, and any id
 * if the transactional id was just created. A retried request may also name the previous producer id, whose epochs were exhausted.
 */
function isKnownProducer(fields: TransactionFields, expected: ProducerIdentity): boolean {
  const { producerId, producerEpoch, previousProducerId } = fields;
  if (wasJustReplaced(fields, expected)) return true;
  if (producerEpoch === NO_EPOCH || expected.producerId === producerId) return true;
  return expected.producerId === previousProducerId && isEpochExhausted(expected.producerEpoch);
}

function needsNewId(entry: TransactionEntry, { isRetired }: RuleContext): boolean {
  return entry.isEpochExhausted || isRetired?.(entry.fields.producerId) === true;
}

/**
 * Returns whether this request is a retry of the request that has just given the transactional id a new producer id. Such a retry still
 * carries the previous producer id and epoch.
 */
function wasJustReplaced(fields: TransactionFields, { producerId, producerEpoch }: ProducerIdentity): boolean {
  const isPrevious = producerId !== fields.producerId && producerId === fields.previousProducerId;
  return isPrevious && producerEpoch !== NO_EPOCH && producerEpoch === fields.lastProducerEpoch;
}

/**
 * Aborts an ongoing transaction and fences its producer, for example because a new producer has started or the transaction has timed out.
 */
export function decideFence(entry: TransactionEntry, serverVersion: TransactionVersion, { nowMs, freshProducerId }: RuleContext): Decision {
  let nextProducerId = NO_PRODUCER_ID;
  if (serverVersion === 2 && entry.isEpochExhausted) {
    if (freshProducerId === undefined) return NEEDS_PRODUCER_ID;
    nextProducerId = freshProducerId;
  }
  const clientVersion = serverVersion === 2 ? 2 : 0;
  const next = entry.prepareEnd({ isCommit: false, clientVersion, nextProducerId, nowMs, hasNoPartitions: false, isFence: true });
  return { kind: "abort-first", next };
}

/**
 * Decides on an operator's request to abort a transaction. The request must name the ongoing transaction by its start time, because before
 * transaction version 2 all transactions of a producer have the same epoch.
 */
export function decideAbort(
  entry: TransactionEntry,
  request: AbortRequest,
  serverVersion: TransactionVersion,
  context: RuleContext,
): Decision {
  const { state, producerId, startTimestampMs } = entry.fields;
  if (state !== "Ongoing" || producerId !== request.producerId || startTimestampMs !== request.startTimestampMs)
    return refuse("invalid-transaction-state");
  return entry.isPending ? refuse("concurrent-transactions") : decideFence(entry, serverVersion, context);
}

/** Decides on AddPartitionsToTxn. If the durable record already lists the partitions, they are added without a write. */
export function decideAdd(entry: TransactionEntry, request: AddPartitionsRequest, { nowMs }: RuleContext): Decision {
  const { state, producerId, producerEpoch } = entry.latest;
  if (!entry.takesAddition) return refuse("concurrent-transactions");
  if (producerId !== request.producerId) return refuse("invalid-producer-id-mapping");
  if (producerEpoch !== request.producerEpoch) return refuse("producer-fenced");
  if (state === "PrepareCommit" || state === "PrepareAbort") return refuse("concurrent-transactions");
  if (state !== "Ongoing" || !listsAll(entry.latest, request.partitions))
    return { kind: "append", next: entry.prepareAdd(request.partitions, request.transactionVersion, nowMs) };
  // The latest record already lists the partitions, so no write is needed. But success may be reported only once that record is durable.
  if (entry.isPending) return refuse("concurrent-transactions");
  entry.takeExpected(request.partitions);
  return DONE;
}

/**
 * Verifies that partitions are in the transaction. Returns one error for the whole request, or a result for each partition. Pending changes
 * are ignored, because the append to the partition checks again.
 */
export function verifyPartitions(
  { fields }: TransactionEntry,
  request: AddPartitionsRequest,
): TransactionError | readonly (TransactionError | undefined)[] {
  if (fields.producerId !== request.producerId) return "invalid-producer-id-mapping";
  if (fields.producerEpoch !== request.producerEpoch) return "producer-fenced";
  if (fields.state === "PrepareCommit" || fields.state === "PrepareAbort") return "concurrent-transactions";
  return request.partitions.map((partition) => (fields.partitions.has(partitionKey(partition)) ? undefined : "transaction-abortable"));
}

/** Decides on a client's EndTxn. */
export function decideEnd(entry: TransactionEntry, request: EndRequest, context: RuleContext): Decision {
  return request.transactionVersion === 2 ? decideEndV2(entry, request, context) : decideEndV1(entry, request, context);
}

function decideEndV1(entry: TransactionEntry, { producerId, producerEpoch, isCommit }: EndRequest, { nowMs }: RuleContext): Decision {
  const { state } = entry.fields;
  if (entry.fields.producerId !== producerId) return refuse("invalid-producer-id-mapping");
  if (entry.fields.producerEpoch !== producerEpoch) return refuse("producer-fenced");
  if (entry.isPending) return refuse("concurrent-transactions");
  switch (state) {
    case "Ongoing": {
      const next = entry.prepareEnd({
        isCommit,
        clientVersion: 0,
        nextProducerId: NO_PRODUCER_ID,
        nowMs,
        hasNoPartitions: false,
        isFence: false,
      });
      return { kind: "append", next };
    }
    case "CompleteCommit":
      return isCommit ? DONE : refuse("invalid-transaction-state");
    case "CompleteAbort":
      return isCommit ? refuse("invalid-transaction-state") : DONE;
    case "PrepareCommit":
      return refuse(isCommit ? "concurrent-transactions" : "invalid-transaction-state");
    case "PrepareAbort":
      return refuse(isCommit ? "invalid-transaction-state" : "concurrent-transactions");
    default:
      return refuse("invalid-transaction-state");
  }
}

function decideEndV2(entry: TransactionEntry, request: EndRequest, context: RuleContext): Decision {
  const { fields } = entry;
  const { producerEpoch, isCommit } = request;
  if (entry.isPending) return refuse("concurrent-transactions");
  const repeatsOverflow = fields.previousProducerId === request.producerId && producerEpoch === MAX_EPOCH - 1 && fields.producerEpoch === 0;
  const repeatsBump = fields.producerEpoch === producerEpoch + 1;
  const repeatsRenewal = repeatsOverflow || (fields.state !== "Empty" && wasJustReplaced(fields, request));
  const isRepeated = repeatsBump || repeatsRenewal;
  if (fields.producerId !== request.producerId && !repeatsRenewal) return refuse("invalid-producer-id-mapping");
  const isSameEpoch = producerEpoch === fields.producerEpoch;
  const otherResult = refuse(isCommit ? "producer-fenced" : "invalid-transaction-state");
  switch (fields.state) {
    case "Ongoing":
      return isSameEpoch ? endNow(entry, isCommit, false, context) : refuse("producer-fenced");
    case "PrepareCommit":
    case "PrepareAbort":
      if (!repeatsBump) return refuse("producer-fenced");
      return isCommit === (fields.state === "PrepareCommit") ? refuse("concurrent-transactions") : otherResult;
    case "CompleteCommit":
    case "CompleteAbort":
      if (!isRepeated && !isSameEpoch) return refuse("producer-fenced");
      if (isRepeated) return isCommit === (fields.state === "CompleteCommit") ? DONE : otherResult;
      return isCommit ? refuse("invalid-transaction-state") : endNow(entry, false, true, context);
    default:
      if (!isSameEpoch) return refuse("producer-fenced");
      return isCommit ? refuse("invalid-transaction-state") : endNow(entry, false, true, context);
  }
}

function endNow(entry: TransactionEntry, isCommit: boolean, hasNoPartitions: boolean, context: RuleContext): Decision {
  const { nowMs, freshProducerId } = context;
  const isRenewed = needsNewId(entry, context);
  if (isRenewed && freshProducerId === undefined) return NEEDS_PRODUCER_ID;
  const nextProducerId = isRenewed ? (freshProducerId ?? NO_PRODUCER_ID) : NO_PRODUCER_ID;
  return {
    kind: "append",
    next: entry.prepareEnd({ isCommit, clientVersion: 2, nextProducerId, nowMs, hasNoPartitions, isFence: false }),
  };
}
