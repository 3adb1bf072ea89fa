/**
 * Tracks the batches that were forwarded to a link's source cluster with an unknown outcome, and may still appear there. A topic with one
 * is not promoted, because the source would then get a batch beyond the end that was copied, and its producer would repeat it here.
 */
import type { BatchProducer } from "../../partition/batch/batch-validation.ts";
import type { StreamId } from "../../storage/types.ts";

/** How long a batch's outcome stays unknown. By then the source has handled or dropped what a closed connection has left there. */
export const UNKNOWN_OUTCOME_MS = 15_000;

const ANSWERED = "answered";
const WITHOUT_ID = "plain";

export class UnknownOutcomes {
  /** The monotonic times at which the waits end. They are keyed by topic id, and then by partition and by what ends the wait early. */
  readonly #topics = new Map<string, Map<string | symbol, number>>();
  #sweepAtMs = 0;

  /** `isInTransit` says that the source has not responded. Otherwise the source has the batch in its log, or never will. */
  note({ topicId, partition }: StreamId, batch: BatchProducer, isInTransit: boolean, nowMs: number): void {
    this.set(topicId, `${partition} ${isInTransit ? nameOf(batch) : ANSWERED}`, UNKNOWN_OUTCOME_MS, nowMs);
  }

  /** Replaces the entry with that key. */
  set(topicId: string, key: string | symbol, forMs: number, nowMs: number): void {
    if (nowMs >= this.#sweepAtMs) {
      for (const other of this.#topics.keys()) this.getLeftMs(other, nowMs);
      this.#sweepAtMs = nowMs + UNKNOWN_OUTCOME_MS;
    }
    this.#topics.getOrInsertComputed(topicId, () => new Map()).set(key, nowMs + forMs);
  }

  /**
   * The source has committed this batch. If it has appended it after one of unknown outcome, that is committed too. If this is the retry of an
   * idempotent batch, the source would drop the original.
   */
  noteWritten({ topicId, partition }: StreamId, batch: BatchProducer, sentMs: number, isNew: boolean): void {
    const entries = this.#topics.get(topicId);
    if (entries === undefined) return;
    const answered = `${partition} ${ANSWERED}`;
    if (isNew && sentMs >= (entries.get(answered) ?? 0) - UNKNOWN_OUTCOME_MS) entries.delete(answered);
    if (batch.producerId >= 0) entries.delete(`${partition} ${nameOf(batch)}`);
  }

  /** Returns how long a batch of unknown outcome may still arrive, or 0 if the topic has none. */
  getLeftMs(topicId: string, nowMs: number): number {
    const entries = this.#topics.get(topicId);
    let leftMs = 0;
    for (const [key, untilMs] of entries ?? []) {
      if (untilMs <= nowMs) entries?.delete(key);
      leftMs = Math.max(leftMs, Math.ceil(untilMs - nowMs));
    }
    if (leftMs === 0) this.#topics.delete(topicId);
    return leftMs;
  }
}

function nameOf({ producerId, producerEpoch, baseSequence }: BatchProducer): string {
  return producerId < 0 ? WITHOUT_ID : `${producerId} ${producerEpoch} ${baseSequence}`;
}
