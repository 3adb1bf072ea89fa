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
 * retry.
 *
 * A pause counts only while the connection has no backlog. Example: a leader is silent for 3 s, and librdkafka sends 3,000 requests
 * meanwhile. The relay takes 100 at a time, and waits 200 ms for the WAL in between. All of them were sent before the failure.
 *
 * If no pause comes, the relay does what the lost leader would have done, and closes the connection. It first answers all requests that
 * have begun, so nothing is stored twice. For a client whose order that would not restore, the partition opens instead.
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
/** How long a partition waits for a pause, from the response to the failure. */
const WAIT_MS = 1_000;
/**
 * The wait if the client has more batches on their way, and the leader is still the one that has failed. They would probably fail again.
 * librdkafka reconnects ever more slowly if its connections last less than this time.
 */
const SAME_LEADER_WAIT_MS = 10_000;
/**
 * The default of `max.in.flight.requests.per.connection` in Java and its ports. They reverse the batches of a closed connection, also those
 * of healthy partitions. So only a connection that has had more open requests is closed.
 */
const JAVA_IN_FLIGHT = 5;

const DISCONNECTED =
  "a partition has failed, and its producer has too many requests under way to retry in order on this connection; " +
  "enable.idempotence=true avoids this reconnection";

type Connection = Pick<ConnectionView, "hasBacklog" | "interrupt" | "isClosed">;
type Answer = Promise<ProduceResponse | undefined>;

/** The state of a partition whose client may not have seen a failure. */
interface Closure {
  /** The leader epoch in which the first batch has failed. */
  readonly leaderEpoch: number;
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
  readonly leaderEpoch: number;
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
  readonly #connection: Connection;
  /** The partitions that have an open batch. */
  readonly #pipelines = new Map<string, Pipeline>();
  /** The partitions that reject all batches. */
  readonly #closures = new Map<string, Closure>();
  /** The batches of the request that begins now. */
  readonly #admitted = new Map<PartitionProduceData, Pipeline>();
  #rejected: Failure[] = [];
  #isChecking = false;
  /** The requests whose responses cannot be sent yet, and their highest number so far. */
  #openCount = 0;
  #mostOpenCount = 0;
  /** Resolves when the responses to all requests so far can be sent. */
  #answered: Promise<unknown> = Promise.resolve();

  constructor(clock: Pick<Clock, "monotonicMs" | "schedule">, connection: Connection) {
    this.#clock = clock;
    this.#connection = connection;
  }

  /** Returns `destination` if the batch may go there, and otherwise REJECTED. `follow` must be called after a request's last batch. */
  admit(topicId: string, batch: PartitionProduceData, destination: number, leaderEpoch: number): number {
    const key = `${topicId}/${batch.index}`;
    const closure = this.#closures.get(key);
    if (closure !== undefined) {
      noteRejected(closure, batch);
      const verdict = this.#judge(closure, leaderEpoch);
      if (verdict === "disconnect") this.#connection.interrupt?.("retry-order", DISCONNECTED);
      if (verdict !== "open") return this.#reject(closure, false);
      this.#closures.delete(key);
    }
    const pipeline = this.#pipelines.getOrInsertComputed(key, () => ({ key, destination, leaderEpoch, openCount: 0 }));
    if (pipeline.destination !== destination) return this.#reject(this.#close(pipeline), true);
    pipeline.openCount += 1;
    this.#admitted.set(batch, pipeline);
    return destination;
  }

  /** Decides about a partition whose client has not paused. */
  #judge({ causeMs, backlogMs, hasRetried, leaderEpoch }: Closure, currentEpoch: number): "wait" | "open" | "disconnect" {
    const nowMs = this.#clock.monotonicMs();
    const isDeep = this.#mostOpenCount > JAVA_IN_FLIGHT;
    const hasOlderBatches = nowMs < backlogMs + WAIT_MS || (isDeep && hasRetried);
    if (nowMs < causeMs + (hasOlderBatches && currentEpoch === leaderEpoch ? SAME_LEADER_WAIT_MS : WAIT_MS)) return "wait";
    return hasOlderBatches && isDeep ? "disconnect" : "open";
  }

  #reject(closure: Closure, isCause: boolean): number {
    this.#rejected.push(fail(closure, isCause));
    return REJECTED;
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
    this.#openCount += 1;
    this.#mostOpenCount = Math.max(this.#mostOpenCount, this.#openCount);
    this.#answered = Promise.allSettled([this.#answered, joined]).then(() => {
      this.#openCount -= 1;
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
        if (isTemporaryRejection(responses[topicAt]!.partitionResponses[at]!.errorCode)) failed.push(fail(this.#close(pipeline), true));
      }
    }
  }

  #close({ key, leaderEpoch }: Pipeline): Closure {
    if (!this.#isChecking) this.#checkLater();
    return this.#closures.getOrInsertComputed(key, () => ({
      leaderEpoch,
      unansweredCount: 0,
      answeredMs: 0,
      causeMs: 0,
      backlogMs: Number.NEGATIVE_INFINITY,
      lastTimestamp: -1n,
      hasRetried: false,
    }));
  }

  /** A check judges the moment of the previous one. After a stall of the event loop, a timer fires before the socket is read. */
  #checkLater(): void {
    const previousMs = this.#clock.monotonicMs();
    this.#isChecking = true;
    this.#clock.schedule(CHECK_MS, () => {
      this.#isChecking = false;
      for (const [key, closure] of this.#closures) {
        if (this.#connection.hasBacklog === true) closure.backlogMs = this.#clock.monotonicMs();
        const isSeen = closure.unansweredCount === 0 && previousMs >= Math.max(closure.answeredMs, closure.backlogMs) + SEEN_WITHIN_MS;
        if (isSeen) this.#closures.delete(key);
      }
      // A request that fails as a whole closes the connection, and leaves its failures unanswered.
      if (this.#closures.size > 0 && this.#connection.isClosed !== true) this.#checkLater();
    });
  }
}

function fail(closure: Closure, isCause: boolean): Failure {
  closure.unansweredCount += 1;
  if (isCause) closure.causeMs = Number.POSITIVE_INFINITY;
  return { closure, isCause };
}

function noteRejected(closure: Closure, { records }: PartitionProduceData): void {
  if (!(records instanceof Uint8Array) || records.length < BATCH_HEADER_BYTES) return;
  const timestamp = batchBaseTimestamp(records, 0);
  closure.hasRetried ||= timestamp < closure.lastTimestamp;
  closure.lastTimestamp = timestamp;
}
