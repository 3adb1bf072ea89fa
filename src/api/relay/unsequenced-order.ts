/**
 * Keeps the batches of a librdkafka producer without idempotence in order, on one connection to a relay.
 *
 * Without relays, a leader that fails takes its connection with it, and the client retries all open batches in order. A relay's connection
 * stays. Example: batch 1 fails, because its leader was killed. Batch 2 is sent before the client has seen that, and the new leader would
 * store it ahead of the retry of batch 1. So a partition's batches are rejected with a retriable error in two cases:
 * - An earlier batch is still open at another broker.
 * - An earlier batch has failed, and the client may not have seen that response yet.
 *
 * Such a rejection counts as a failure too. So the partition opens again once the client has paused, as librdkafka does before a retry.
 *
 * A pause counts only while the connection has no backlog. Example: a leader is silent for 3 s, and librdkafka sends 3,000 requests
 * meanwhile. The relay takes 100 at a time, and waits 200 ms for the WAL in between. All of them were sent before the failure.
 *
 * If no pause comes, the relay closes the connection, as the lost leader would have done. Before that, it rejects the backlog of all
 * partitions, because librdkafka repeats rejected batches even with `retries=0`.
 */
import type { Clock } from "../../base/clock.ts";
import type { PartitionProduceData, ProduceRequest, ProduceResponse } from "../../protocol/messages/produce.ts";
import type { ConnectionView } from "../handler.ts";
import { isTemporaryRejection } from "../produce/produce-answers.ts";

/** The destination of the batches that must be rejected. */
export const REJECTED = -2;
/** A client has seen a response within this time. Its retry comes later, after 100 ms less a fifth by default. */
const SEEN_WITHIN_MS = 60;
const CHECK_MS = 10;
/** How long a partition that has a new leader waits for a pause, from the response to the failure. */
const NEW_LEADER_WAIT_MS = 1_000;
/**
 * The wait while the leader is the one that has failed, so that the batches would probably fail again. librdkafka reconnects ever more
 * slowly if its connections last less than this time.
 */
const SAME_LEADER_WAIT_MS = 10_000;
/** The longest time for rejecting the backlog before a close. */
const EMPTYING_MS = 2_000;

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

/**
 * Returns whether the client puts failed batches back in their order. That is librdkafka, under the names of its common wrappers. Java and
 * KafkaJS do not, so each rejection would only add to their disorder.
 */
export function restoresOrder(client: Pick<ConnectionView, "clientSoftwareName" | "clientSoftwareVersion">): boolean {
  return /rdkafka|^confluent-kafka/.test(`${client.clientSoftwareName} ${client.clientSoftwareVersion}`);
}

export class UnsequencedOrder {
  readonly #clock: Pick<Clock, "monotonicMs" | "schedule">;
  readonly #connection: Connection;
  /** The partitions that have an open batch. */
  readonly #pipelines = new Map<string, Pipeline>();
  /** The partitions that reject all batches. The first one starts the checks, and only a check removes one. */
  readonly #closures = new Map<string, Closure>();
  /** The batches of the request that begins now. */
  readonly #admitted = new Map<PartitionProduceData, Pipeline>();
  #rejected: Failure[] = [];
  /** The requests whose responses cannot be sent yet. */
  #openCount = 0;
  /** The latest time of the close, once that is decided. All batches are rejected after the decision. */
  #disconnectMs: number | undefined;
  /** The time of the last response since that decision. */
  #answeredMs = 0;
  /** Resolves when the responses to all requests so far can be sent. */
  #answered: Promise<unknown> = Promise.resolve();

  constructor(clock: Pick<Clock, "monotonicMs" | "schedule">, connection: Connection) {
    this.#clock = clock;
    this.#connection = connection;
  }

  /** Returns `destination` if the batch may go there, and otherwise REJECTED. `follow` must be called after a request's last batch. */
  admit(topicId: string, batch: PartitionProduceData, destination: number, leaderEpoch: number): number {
    if (this.#disconnectMs !== undefined) return REJECTED;
    const key = `${topicId}/${batch.index}`;
    const closure = this.#closures.get(key);
    if (closure !== undefined) {
      const nowMs = this.#clock.monotonicMs();
      const waitMs = leaderEpoch === closure.leaderEpoch ? SAME_LEADER_WAIT_MS : NEW_LEADER_WAIT_MS;
      if (nowMs >= closure.causeMs + waitMs) this.#disconnectMs = nowMs + EMPTYING_MS;
      return this.#reject(closure, false);
    }
    const pipeline = this.#pipelines.getOrInsertComputed(key, () => ({ key, destination, leaderEpoch, openCount: 0 }));
    if (pipeline.destination !== destination) return this.#reject(this.#closePartition(pipeline), true);
    pipeline.openCount += 1;
    this.#admitted.set(batch, pipeline);
    return destination;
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
    this.#answered = Promise.allSettled([this.#answered, joined]).then(() => {
      this.#openCount -= 1;
      if (this.#disconnectMs !== undefined) this.#answeredMs = this.#clock.monotonicMs();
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
        if (isTemporaryRejection(responses[topicAt]!.partitionResponses[at]!.errorCode))
          failed.push(fail(this.#closePartition(pipeline), true));
      }
    }
  }

  #closePartition({ key, leaderEpoch }: Pipeline): Closure {
    if (this.#closures.size === 0) this.#checkLater();
    return this.#closures.getOrInsertComputed(key, () => ({
      leaderEpoch,
      unansweredCount: 0,
      answeredMs: 0,
      causeMs: 0,
      backlogMs: 0,
    }));
  }

  /** A check judges the moment of the previous one. After a stall of the event loop, a timer fires before the socket is read. */
  #checkLater(): void {
    const previousMs = this.#clock.monotonicMs();
    this.#clock.schedule(CHECK_MS, () => {
      // A request that fails as a whole closes the connection, and leaves its failures unanswered.
      if (this.#connection.isClosed === true) return;
      const isDone = this.#disconnectMs === undefined ? this.#openPaused(previousMs) : this.#tryDisconnect(previousMs, this.#disconnectMs);
      if (!isDone) this.#checkLater();
    });
  }

  /** Opens the partitions whose client has paused. Returns true if all are open. */
  #openPaused(previousMs: number): boolean {
    for (const [key, closure] of this.#closures) {
      if (this.#connection.hasBacklog === true) closure.backlogMs = this.#clock.monotonicMs();
      const isSeen = closure.unansweredCount === 0 && previousMs >= Math.max(closure.answeredMs, closure.backlogMs) + SEEN_WITHIN_MS;
      if (isSeen) this.#closures.delete(key);
    }
    return this.#closures.size === 0;
  }

  /** A backlog is read in bursts, so it counts as empty only after a silence. */
  #tryDisconnect(previousMs: number, latestMs: number): boolean {
    const isEmpty = this.#openCount === 0 && this.#connection.hasBacklog !== true && previousMs >= this.#answeredMs + CHECK_MS;
    if (!isEmpty && previousMs < latestMs) return false;
    this.#connection.interrupt?.("retry-order", DISCONNECTED);
    return true;
  }
}

function fail(closure: Closure, isCause: boolean): Failure {
  closure.unansweredCount += 1;
  if (isCause) closure.causeMs = Number.POSITIVE_INFINITY;
  return { closure, isCause };
}
