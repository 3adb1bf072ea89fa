/**
 * Finds the partitions whose log works, but whose writes keep failing because of something that they depend on. Examples are the schema
 * registry, a transaction's coordinator and the source cluster of a link. All of these cause NOT_ENOUGH_REPLICAS, so it is enough to watch
 * Produce responses for that code.
 *
 * A partition is reported after three such rejections that span 20 s, with no accepted batch in between. It is no longer reported after the
 * next accepted batch, or a minute after the last rejection.
 */
import type { Clock } from "../../base/clock.ts";
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { ProduceResponse } from "../../protocol/messages/produce.ts";
import { type StreamId, type StreamKey, streamKey } from "../../storage/types.ts";
import { isBudgetRejection } from "../applications/error-notes.ts";

export interface RejectingPartition extends StreamId {
  /** The error message of the last rejection. */
  readonly reason: string | null;
}

interface Series extends RejectingPartition {
  readonly firstMs: number;
  readonly lastMs: number;
  readonly count: number;
}

export const LASTING_MS = 20_000;
export const FORGET_MS = 60_000;
const LEAST_REJECTIONS = 3;
const MAX_SERIES = 1_000;

export class RejectedWrites {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #findTopicId: (name: string) => string | undefined;
  readonly #series = new BoundedMap<StreamKey, Series>(MAX_SERIES);
  #lastMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, "monotonicMs">, findTopicId: (name: string) => string | undefined) {
    this.#clock = clock;
    this.#findTopicId = findTopicId;
  }

  /** Records the results of a Produce response. This is on the hot path, and allocates nothing while no partition rejects writes. */
  note({ responses }: ProduceResponse): void {
    if (this.#series.size > 0 && this.#clock.monotonicMs() - this.#lastMs >= FORGET_MS) this.#series.clear();
    for (const { name, topicId, partitionResponses } of responses) {
      for (const answer of partitionResponses) {
        const { index, errorCode, errorMessage } = answer;
        if (errorCode === ErrorCodes.NOT_ENOUGH_REPLICAS && !isBudgetRejection(answer))
          this.#noteRejection(this.#resolve(name, topicId), index, errorMessage);
        else if (errorCode === ErrorCodes.NONE && this.#series.size > 0)
          this.#series.delete(streamKey({ topicId: this.#resolve(name, topicId), partition: index }));
      }
    }
  }

  list(): readonly RejectingPartition[] {
    const nowMs = this.#clock.monotonicMs();
    return Array.from(this.#series, ([, series]) => series).filter(
      ({ firstMs, lastMs, count }) => count >= LEAST_REJECTIONS && lastMs - firstMs >= LASTING_MS && nowMs - lastMs < FORGET_MS,
    );
  }

  /** Returns the topic's id. From Produce v13, a request has the id and an empty name. Earlier versions have only the name. */
  #resolve(name: string, topicId: string): string {
    return this.#findTopicId(name) ?? topicId;
  }

  #noteRejection(topicId: string, partition: number, reason: string | null): void {
    const [key, nowMs] = [streamKey({ topicId, partition }), this.#clock.monotonicMs()];
    const known = this.#series.get(key);
    const { firstMs, count } = known !== undefined && nowMs - known.lastMs < FORGET_MS ? known : { firstMs: nowMs, count: 0 };
    this.#series.set(key, { topicId, partition, reason, firstMs, lastMs: nowMs, count: count + 1 });
    this.#lastMs = nowMs;
  }
}
