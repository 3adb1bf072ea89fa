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
 */
import type { Clock } from "../../base/clock.ts";
import type { PartitionProduceData, ProduceRequest, ProduceResponse } from "../../protocol/messages/produce.ts";
import { isTemporaryRejection } from "../produce/produce-answers.ts";

/** The destination of the batches that must be rejected. */
export const REJECTED = -2;
/** A client has seen a response within this time. Its retry comes later, after 100 ms less a fifth with Java's and librdkafka's defaults. */
const SEEN_WITHIN_MS = 75;
/** Rejections stop counting as failures this long after the response to their cause. */
const PROLONGED_MS = 1_000;

type Answer = Promise<ProduceResponse | undefined>;

interface Pipeline {
  readonly key: string;
  destination: number;
  /** The batches that wait for their result at `destination`. */
  openCount: number;
  /** The failures that the client may not have seen. */
  unseenCount: number;
  /** A rejection counts as a failure until this monotonic time. */
  prolongsUntilMs: number;
}

interface Failure {
  readonly pipeline: Pipeline;
  /** False for a rejection that follows from an earlier failure. */
  readonly isCause: boolean;
}

export class UnsequencedOrder {
  readonly #clock: Pick<Clock, "monotonicMs" | "schedule">;
  /** The partitions that have an open batch or an unseen failure. */
  readonly #pipelines = new Map<string, Pipeline>();
  /** The batches of the request that begins now. */
  readonly #admitted = new Map<PartitionProduceData, Pipeline>();
  #rejected: Failure[] = [];
  /** Resolves when the responses to all requests so far can be sent. */
  #answered: Promise<unknown> = Promise.resolve();

  constructor(clock: Pick<Clock, "monotonicMs" | "schedule">) {
    this.#clock = clock;
  }

  /** Returns `destination` if the batch may go there, and otherwise REJECTED. `follow` must be called after a request's last batch. */
  admit(topicId: string, batch: PartitionProduceData, destination: number): number {
    const key = `${topicId}/${batch.index}`;
    const pipeline = this.#pipelines.getOrInsertComputed(key, () => ({
      key,
      destination,
      openCount: 0,
      unseenCount: 0,
      prolongsUntilMs: 0,
    }));
    if (pipeline.unseenCount > 0 || pipeline.destination !== destination) {
      const isCause = pipeline.unseenCount === 0;
      if (isCause || this.#clock.monotonicMs() < pipeline.prolongsUntilMs) this.#rejected.push(fail(pipeline, isCause));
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
      for (const { pipeline, isCause } of failed) if (isCause) pipeline.prolongsUntilMs = this.#clock.monotonicMs() + PROLONGED_MS;
      if (failed.length > 0) this.#clock.schedule(SEEN_WITHIN_MS, () => this.#noteSeen(failed));
    });
  }

  /** Adds the batches that will be retried to `failed`. */
  #settle(pipelines: readonly (readonly (Pipeline | undefined)[])[], { responses }: ProduceResponse, failed: Failure[]): void {
    for (const [topicAt, ofTopic] of pipelines.entries()) {
      for (const [at, pipeline] of ofTopic.entries()) {
        if (pipeline === undefined) continue;
        pipeline.openCount -= 1;
        if (isTemporaryRejection(responses[topicAt]!.partitionResponses[at]!.errorCode)) failed.push(fail(pipeline, true));
        this.#forgetIfQuiet(pipeline);
      }
    }
  }

  #noteSeen(failed: readonly Failure[]): void {
    for (const { pipeline } of failed) {
      pipeline.unseenCount -= 1;
      this.#forgetIfQuiet(pipeline);
    }
  }

  #forgetIfQuiet({ key, openCount, unseenCount }: Pipeline): void {
    if (openCount === 0 && unseenCount === 0) this.#pipelines.delete(key);
  }
}

function fail(pipeline: Pipeline, isCause: boolean): Failure {
  pipeline.unseenCount += 1;
  if (isCause) pipeline.prolongsUntilMs = Number.POSITIVE_INFINITY;
  return { pipeline, isCause };
}
