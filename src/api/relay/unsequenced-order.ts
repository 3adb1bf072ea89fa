/**
 * Keeps the batches of a producer without idempotence in order, on one connection to a relay.
 *
 * Without relays, a leader that fails takes its connection with it, and the client retries all open batches in order. A relay's connection
 * stays. Example: batch 1 fails, because its leader was killed. Batch 2 is sent before the client has seen that, and the new leader would
 * store it ahead of the retry of batch 1. So a partition's batches are rejected with a retriable error in two cases:
 * - An earlier batch is still open at another broker.
 * - An earlier batch has failed, and the client may not have seen that response yet.
 *
 * Such a rejection counts as a failure too. So the partition opens again once the client has paused, as Java and librdkafka do before a
 * retry. For a client that never pauses, it opens after about a second.
 *
 * A pause counts only while the connection has no backlog. Example: a leader is silent for 3 s, and librdkafka sends 3,000 requests
 * meanwhile. The relay takes 100 at a time, and waits 200 ms for the WAL in between. All of them were sent before the failure.
 */
import type { Clock } from "../../base/clock.ts";
import type { PartitionProduceData, ProduceRequest, ProduceResponse } from "../../protocol/messages/produce.ts";
import { BATCH_HEADER_BYTES, batchBaseTimestamp } from "../../protocol/record-batch.ts";
import type { ConnectionView } from "../handler.ts";
import { isTemporaryRejection } from "../produce/produce-answers.ts";

/** The destination of the batches that must be rejected. */
export const REJECTED = -2;
/** A client has seen a response within this time. Its retry comes later, after 100 ms less a fifth with Java's and librdkafka's defaults. */
const SEEN_WITHIN_MS = 60;
const CHECK_MS = 10;
/** Rejections stop counting as failures this long after the response to their cause, or after the last backlog. */
const PROLONGED_MS = 1_000;
/** A backlog is ignored from this time after the response to the cause, because a client may keep its connection full for ever. */
const RETRIED_BACKLOG_MS = 30_000;
/** The same for a client that has not been seen to retry. It may lose each rejected batch. */
const BACKLOG_MS = 5_000;

type Answer = Promise<ProduceResponse | undefined>;

/** The state of a partition whose client may not have seen a failure. */
interface Closure {
  /** The failures whose responses cannot be sent yet. */
  unansweredCount: number;
  /** The monotonic time of the last such response. */
  answeredMs: number;
  /** The time of the response to the cause. It is infinite until then. */
  causeMs: number;
  /** The time of the last check that has found a backlog. */
  backlogMs: number;
  /** The base timestamp of the last rejected batch. A batch with an earlier one is taken for a retry. */
  lastTimestamp: bigint;
  hasRetried: boolean;
}

interface Pipeline {
  readonly key: string;
  readonly destination: number;
  /** The batches that wait for their result at `destination`. */
  openCount: number;
}

interface Failure {
  readonly closure: Closure;
  /** False for a rejection that follows from an earlier failure. */
  readonly isCause: boolean;
}

export class UnsequencedOrder {
  readonly #clock: Pick<Clock, "monotonicMs" | "schedule">;
  readonly #connection: Pick<ConnectionView, "hasBacklog" | "isClosed">;
  /** The partitions that have an open batch. */
  readonly #pipelines = new Map<string, Pipeline>();
  /** The partitions that reject all batches. A check is scheduled while there is one, until the connection is closed. */
  readonly #closures = new Map<string, Closure>();
  /** The batches of the request that begins now. */
  readonly #admitted = new Map<PartitionProduceData, Pipeline>();
  #rejected: Failure[] = [];
  /** Resolves when the responses to all requests so far can be sent. */
  #answered: Promise<unknown> = Promise.resolve();

  constructor(clock: Pick<Clock, "monotonicMs" | "schedule">, connection: Pick<ConnectionView, "hasBacklog" | "isClosed">) {
    this.#clock = clock;
    this.#connection = connection;
  }

  /** Returns `destination` if the batch may go there, and otherwise REJECTED. `follow` must be called after a request's last batch. */
  admit(topicId: string, batch: PartitionProduceData, destination: number): number {
    const key = `${topicId}/${batch.index}`;
    const closure = this.#closures.get(key);
    if (closure !== undefined) {
      noteRejected(closure, batch);
      const isProlonged = this.#clock.monotonicMs() < Math.max(closure.causeMs, closure.backlogMs) + PROLONGED_MS;
      if (isProlonged) this.#rejected.push(this.#fail(key, false));
      return REJECTED;
    }
    const pipeline = this.#pipelines.getOrInsertComputed(key, () => ({ key, destination, openCount: 0 }));
    if (pipeline.destination !== destination) {
      this.#rejected.push(this.#fail(key, true));
      return REJECTED;
    }
    pipeline.openCount += 1;
    this.#admitted.set(batch, pipeline);
    return destination;
  }

  /** Takes each destination's part of the request with its response, and the joined response. */
  follow(parts: Iterable<readonly [ProduceRequest, Answer]>, joined: Answer): void {
    const failed = this.#rejected;
    this.#rejected = [];
    for (const [{ topicData }, answer] of parts) {
      const pipelines = topicData.map(({ partitionData }) => partitionData.map((batch) => this.#admitted.get(batch)));
      // A rejected promise closes the connection.
      const ignore = (): void => {};
      void answer.then((response) => this.#settle(pipelines, response!, failed), ignore);
    }
    this.#admitted.clear();
    this.#answered = Promise.allSettled([this.#answered, joined]).then(() => {
      for (const { closure, isCause } of failed) {
        closure.unansweredCount -= 1;
        closure.answeredMs = this.#clock.monotonicMs();
        if (isCause) closure.causeMs = closure.answeredMs;
      }
    });
  }

  /** Adds the batches that will be retried to `failed`. */
  #settle(pipelines: readonly (readonly (Pipeline | undefined)[])[], { responses }: ProduceResponse, failed: Failure[]): void {
    for (const [topicAt, ofTopic] of pipelines.entries()) {
      for (const [at, pipeline] of ofTopic.entries()) {
        if (pipeline === undefined) continue;
        pipeline.openCount -= 1;
        if (pipeline.openCount === 0) this.#pipelines.delete(pipeline.key);
        if (isTemporaryRejection(responses[topicAt]!.partitionResponses[at]!.errorCode)) failed.push(this.#fail(pipeline.key, true));
      }
    }
  }

  #fail(key: string, isCause: boolean): Failure {
    if (this.#closures.size === 0) this.#checkLater();
    const closure = this.#closures.getOrInsertComputed(key, () => ({
      unansweredCount: 0,
      answeredMs: 0,
      causeMs: 0,
      backlogMs: 0,
      lastTimestamp: -1n,
      hasRetried: false,
    }));
    closure.unansweredCount += 1;
    if (isCause) closure.causeMs = Number.POSITIVE_INFINITY;
    return { closure, isCause };
  }

  /** A check judges the moment of the previous one. After a stall of the event loop, a timer fires before the socket is read. */
  #checkLater(): void {
    const previousMs = this.#clock.monotonicMs();
    this.#clock.schedule(CHECK_MS, () => {
      for (const [key, closure] of this.#closures) {
        const endMs = closure.causeMs + (closure.hasRetried ? RETRIED_BACKLOG_MS : BACKLOG_MS);
        if (this.#connection.hasBacklog === true && previousMs < endMs) closure.backlogMs = this.#clock.monotonicMs();
        const isSeen = closure.unansweredCount === 0 && previousMs >= Math.max(closure.answeredMs, closure.backlogMs) + SEEN_WITHIN_MS;
        if (isSeen) this.#closures.delete(key);
      }
      // A request that fails as a whole closes the connection, and leaves its failures unanswered.
      if (this.#closures.size > 0 && this.#connection.isClosed !== true) this.#checkLater();
    });
  }
}

function noteRejected(closure: Closure, { records }: PartitionProduceData): void {
  if (!(records instanceof Uint8Array) || records.length < BATCH_HEADER_BYTES) return;
  const timestamp = batchBaseTimestamp(records, 0);
  closure.hasRetried ||= timestamp < closure.lastTimestamp;
  closure.lastTimestamp = timestamp;
}
