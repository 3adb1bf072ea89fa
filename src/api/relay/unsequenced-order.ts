/**
 * Keeps the batches of a producer without idempotence in order, on one connection to a relay.
 *
 * Without relays, a leader that fails takes its connection with it, and the client retries all open batches in order. A relay's connection
 * stays. Example: batch 1 fails, because its leader was killed. Batch 2 is sent before the client has seen that, and the new leader would
 * store it ahead of the retry of batch 1. So a partition's batches are rejected with a retriable error in two cases:
 * - An earlier batch is still open at another broker.
 * - An earlier batch has failed, and the client may not have seen that response yet.
 *
 * Such a rejection does not prolong the second case. A client that never pauses would otherwise be rejected for ever.
 */
import type { Clock } from "../../base/clock.ts";
import type { PartitionProduceData, ProduceRequest, ProduceResponse } from "../../protocol/messages/produce.ts";
import { isTemporaryRejection } from "../produce/produce-answers.ts";

/** The destination of the batches that must be rejected. */
export const REJECTED = -2;
/** A client has seen a response within this time. Its retry comes later, after 100 ms less a fifth with Java's and librdkafka's defaults. */
const SEEN_WITHIN_MS = 75;

type Answer = Promise<ProduceResponse | undefined>;

interface Pipeline {
  readonly key: string;
  destination: number;
  /** The batches that wait for their result at `destination`. */
  openCount: number;
  /** The failures that the client may not have seen. */
  unseenCount: number;
}

export class UnsequencedOrder {
  readonly #clock: Pick<Clock, "schedule">;
  /** The partitions that have an open batch or an unseen failure. */
  readonly #pipelines = new Map<string, Pipeline>();
  /** The batches of the request that begins now. */
  readonly #admitted = new Map<PartitionProduceData, Pipeline>();
  #rejected: Pipeline[] = [];
  /** Resolves when the responses to all requests so far can be sent. */
  #answered: Promise<unknown> = Promise.resolve();

  constructor(clock: Pick<Clock, "schedule">) {
    this.#clock = clock;
  }

  /** Returns `destination` if the batch may go there, and otherwise REJECTED. `follow` must be called after a request's last batch. */
  admit(topicId: string, batch: PartitionProduceData, destination: number): number {
    const key = `${topicId}/${batch.index}`;
    const pipeline = this.#pipelines.getOrInsertComputed(key, () => ({ key, destination, openCount: 0, unseenCount: 0 }));
    if (pipeline.unseenCount > 0) return REJECTED;
    if (pipeline.destination !== destination) {
      pipeline.unseenCount += 1;
      this.#rejected.push(pipeline);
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
      if (failed.length > 0) this.#clock.schedule(SEEN_WITHIN_MS, () => this.#noteSeen(failed));
    });
  }

  /** Adds the pipelines whose batch will be retried to `failed`. */
  #settle(pipelines: readonly (readonly (Pipeline | undefined)[])[], { responses }: ProduceResponse, failed: Pipeline[]): void {
    for (const [topicAt, ofTopic] of pipelines.entries()) {
      for (const [at, pipeline] of ofTopic.entries()) {
        if (pipeline === undefined) continue;
        pipeline.openCount -= 1;
        if (isTemporaryRejection(responses[topicAt]!.partitionResponses[at]!.errorCode)) {
          pipeline.unseenCount += 1;
          failed.push(pipeline);
        }
        this.#forgetIfQuiet(pipeline);
      }
    }
  }

  #noteSeen(failed: readonly Pipeline[]): void {
    for (const pipeline of failed) {
      pipeline.unseenCount -= 1;
      this.#forgetIfQuiet(pipeline);
    }
  }

  #forgetIfQuiet({ key, openCount, unseenCount }: Pipeline): void {
    if (openCount === 0 && unseenCount === 0) this.#pipelines.delete(key);
  }
}
