/**
 * Replaces OUT_OF_ORDER_SEQUENCE_NUMBER by a retriable error, if the connection's previous batch for the partition got a retriable error.
 *
 * Example: a producer has the sequences 10 and 11 in flight. Batch 10 arrives during a partition move, and gets NOT_LEADER_OR_FOLLOWER.
 * Batch 11 reaches the new leader through this broker, and the leader expects 10. If librdkafka gets OUT_OF_ORDER_SEQUENCE_NUMBER for 11,
 * it aborts its transaction, or raises its epoch and sends all open batches again as new ones. So 11 gets NOT_LEADER_OR_FOLLOWER too, and
 * the client retries both.
 *
 * This class wraps all other Produce handlers, at the broker that has the client's connection. So it sees the rejections of this broker, of
 * leaders that it forwards to as a zone proxy, and of a link's source cluster.
 *
 * The error is replaced only once for each rejection. If the client has given up 10 and sends 11 again, it learns of the gap.
 * `other-routes.ts` covers a batch whose predecessor was sent on another connection.
 */

import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { findTopicNameError } from "../../config/topics/topic-names.ts";
import { addToSequence } from "../../partition/batch/batch-layout.ts";
import { tryReadIdempotentProducer } from "../../partition/batch/batch-validation.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newPartitionProduceResponse,
  type PartitionProduceResponse,
  type ProduceRequest,
  type ProduceResponse,
  produceApi,
} from "../../protocol/messages/produce.ts";
import { batchRecordCount } from "../../protocol/record-batch.ts";
import type { ConnectionView, PipelinedHandler, RequestContext } from "../handler.ts";
import { isTemporaryRejection } from "./produce-answers.ts";

type Handler = PipelinedHandler<ProduceRequest, ProduceResponse>;
type Answer = Promise<ProduceResponse | undefined>;

/**
 * The maximum number of remembered rejections. An entry is needed until the next batch of its partition has arrived. This is enough for
 * 1,000 producers that are rejected at once with 100 partitions each.
 */
const MAX_REJECTED = 100_000;

export class RejectedPipelines implements Handler {
  readonly kind = "pipelined";
  readonly isFrameFreeAfterAnswer: boolean;
  readonly api = produceApi;
  readonly minVersion: number;
  readonly maxVersion: number;
  readonly #inner: Handler;
  /** The pending responses of each connection, in the order of their requests. */
  readonly #open = new WeakMap<ConnectionView, Set<Answer>>();
  /**
   * Identifies the batches whose predecessor got a retriable error. A key consists of the connection, the partition, the producer epoch and
   * the batch's first sequence number. It has no producer id, because a cluster link may replace that id in the request's bytes.
   */
  readonly #behindRejected = new BoundedMap<string, true>(MAX_REJECTED);

  constructor(inner: Handler) {
    this.#inner = inner;
    this.isFrameFreeAfterAnswer = inner.isFrameFreeAfterAnswer === true;
    this.minVersion = inner.minVersion;
    this.maxVersion = inner.maxVersion;
  }

  begin(request: ProduceRequest, context: RequestContext): ReturnType<Handler["begin"]> {
    const begun = this.#inner.begin(request, context);
    if (request.acks === 0) return begun;
    const { connection } = context;
    const open = this.#open.getOrInsertComputed(connection, newSet);
    const answer: Answer = begun.answer.then((response) => {
      if (response !== undefined && hasError(response)) return this.#review(request, response, connection, open, answer);
      open.delete(answer);
      return response;
    });
    // A response whose promise rejects stays in the set. That is harmless, because the failure closes the connection.
    open.add(answer);
    return { admitted: begun.admitted, answer };
  }

  async #review(request: ProduceRequest, response: ProduceResponse, connection: ConnectionView, open: Set<Answer>, own: Answer): Answer {
    if (hasGap(response)) {
      // This response has a sequence error. Whether to replace it depends on the connection's earlier responses, so wait for them. An
      // earlier request may still be waiting for another leader, or for its other partitions to be durable.
      const all = [...open];
      await Promise.allSettled(all.slice(0, all.indexOf(own)));
    }
    for (const [topicAt, { name, topicId, partitionData }] of request.topicData.entries()) {
      // An invalid topic name is not remembered. No such topic can exist, and the name may be 32 KiB long.
      if (name !== "" && findTopicNameError(name) !== undefined) continue;
      const answers = response.responses[topicAt]!.partitionResponses;
      for (const [at, { index, records }] of partitionData.entries()) {
        if (records instanceof Uint8Array) this.#reviewBatch(`${connection.id}/${name || topicId}/${index}`, records, answers[at]!);
      }
    }
    open.delete(own);
    return response;
  }

  /**
   * Replaces this batch's OUT_OF_ORDER_SEQUENCE_NUMBER by a retriable error, if the previous batch got a retriable error. If this batch
   * ends up with a retriable error, that is remembered for the next batch. `records` may not have been validated.
   */
  #reviewBatch(place: string, records: Uint8Array, answer: PartitionProduceResponse): void {
    const producer = answer.errorCode === ErrorCodes.NONE ? undefined : tryReadIdempotentProducer(records);
    if (producer === undefined) return;
    const { producerEpoch, baseSequence } = producer;
    const isBehindRejected = this.#behindRejected.delete(`${place}/${producerEpoch}/${baseSequence}`);
    if (isBehindRejected && answer.errorCode === ErrorCodes.OUT_OF_ORDER_SEQUENCE_NUMBER) {
      const errorCode = ErrorCodes.NOT_LEADER_OR_FOLLOWER;
      Object.assign(answer, newPartitionProduceResponse({ index: answer.index, baseOffset: -1n, errorCode }));
    }
    if (!isTemporaryRejection(answer.errorCode)) return;
    const nextSequence = addToSequence(baseSequence, batchRecordCount(records, 0));
    this.#behindRejected.set(`${place}/${producerEpoch}/${nextSequence}`, true);
  }
}

const newSet = (): Set<Answer> => new Set();

function hasError({ responses }: ProduceResponse): boolean {
  for (const { partitionResponses } of responses) {
    for (const { errorCode } of partitionResponses) if (errorCode !== ErrorCodes.NONE) return true;
  }
  return false;
}

function hasGap({ responses }: ProduceResponse): boolean {
  return responses.some((topic) => topic.partitionResponses.some(({ errorCode }) => errorCode === ErrorCodes.OUT_OF_ORDER_SEQUENCE_NUMBER));
}
