/**
 * Shows `BatchOrder.review` the Produce responses of each connection that have errors, in the order of their requests.
 *
 * Example: a producer has the sequences 10 and 11 in flight. Batch 10 arrives during a partition move, and gets NOT_LEADER_OR_FOLLOWER.
 * Batch 11 reaches the new leader through this broker, and the leader expects 10. If librdkafka gets OUT_OF_ORDER_SEQUENCE_NUMBER for 11,
 * it aborts its transaction, or raises its epoch and sends all open batches again as new ones. So 11 gets NOT_LEADER_OR_FOLLOWER too, and
 * the client retries both.
 *
 * This class wraps all other Produce handlers. So it sees the rejections of this broker and of a link's source cluster. It also asks a connection
 * that is turned away to pause, and then rejects its batches, so that none is stored whose response the client will not read (decision 0092).
 */

import { findTopicNameError } from "../../config/topics/topic-names.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  newPartitionProduceResponse,
  newProduceResponse,
  newTopicProduceResponse,
  type ProduceRequest,
  type ProduceResponse,
} from "../../protocol/messages/produce.ts";
import { TURN_AWAY_MS } from "../../zones/relayed-clients.ts";
import type { ConnectionView, RequestContext } from "../handler.ts";
import type { BatchOrder } from "./batch-order.ts";
import { type Begun, type ProduceServer, ProduceWrapper } from "./produce-wrapper.ts";

type Answer = Promise<ProduceResponse | undefined>;

export class RejectedPipelines extends ProduceWrapper {
  /** The pending responses of each connection, in the order of their requests. */
  readonly #open = new WeakMap<ConnectionView, Set<Answer>>();
  readonly #order: BatchOrder;

  constructor(inner: ProduceServer, order: BatchOrder) {
    super(inner);
    this.#order = order;
  }

  begin(request: ProduceRequest, context: RequestContext): Begun {
    if (request.acks === 0) return this.inner.begin(request, context);
    const { connection } = context;
    const begun = connection.turnAway === "reject" ? rejectAll(request, this.#order) : this.inner.begin(request, context);
    const open = this.#open.getOrInsertComputed(connection, newSet);
    const answer: Answer = begun.answer.then((response) => {
      if (response !== undefined && connection.turnAway !== undefined)
        response.throttleTimeMs = Math.max(response.throttleTimeMs, TURN_AWAY_MS.pause);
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
      // earlier request may still be waiting for a link's source, or for its other partitions to be durable.
      const all = [...open];
      await Promise.allSettled(all.slice(0, all.indexOf(own)));
    }
    for (const [topicAt, { name, topicId, partitionData }] of request.topicData.entries()) {
      // An invalid topic name is not remembered. No such topic can exist, and the name may be 32 KiB long.
      if (name !== "" && findTopicNameError(name) !== undefined) continue;
      const answers = response.responses[topicAt]!.partitionResponses;
      for (const [at, { index, records }] of partitionData.entries()) {
        if (records instanceof Uint8Array) this.#order.review(`${connection.id}/${name || topicId}/${index}`, records, answers[at]!);
      }
    }
    open.delete(own);
    return response;
  }
}

function rejectAll(request: ProduceRequest, order: BatchOrder): Begun {
  order.noteTurnedAway(request);
  const errorCode = ErrorCodes.NOT_LEADER_OR_FOLLOWER;
  const responses = request.topicData.map(({ name, topicId, partitionData }) => {
    const partitionResponses = partitionData.map(({ index }) => newPartitionProduceResponse({ index, baseOffset: -1n, errorCode }));
    return newTopicProduceResponse({ name, topicId, partitionResponses });
  });
  return { admitted: undefined, answer: Promise.resolve(newProduceResponse({ responses })) };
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
