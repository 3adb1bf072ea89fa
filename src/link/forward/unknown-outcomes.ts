/**
 * Tracks the batches that were forwarded to a link's source cluster with an unknown outcome, and may still be appended there. A mirror
 * topic with such a batch is not promoted. Otherwise the source could append the batch after this cluster has stopped copying, while its
 * producer sends it to this cluster again.
 */
import type { BatchProducer } from "../../partition/batch/batch-validation.ts";
import type { StreamId } from "../../storage/types.ts";

/**
 * How long a forwarded batch with an unknown outcome may still be appended at the source cluster. Even if its connection has closed, the
 * source has handled or dropped the request by then.
 */
export const UNKNOWN_OUTCOME_MS = 15_000;

const ANSWERED = "answered";
const WITHOUT_ID = "plain";

export class UnknownOutcomes {
  /**
   * For each topic id, the monotonic times until which batches may still appear at the source. The inner key has the partition and
   * identifies the batch, so that `noteWritten` can remove its entry early.
   */
  readonly #topics = new Map<string, Map<string | symbol, number>>();
  #sweepAtMs = 0;

  /**
   * Records a batch with an unknown outcome. `isInTransit` says that the source has not responded. Otherwise the source has responded with
   * an error, so the batch is either in its log already or never will be.
   */
  note({ topicId, partition }: StreamId, batch: BatchProducer, isInTransit: boolean, nowMs: number): void {
    this.set(topicId, `${partition} ${isInTransit ? nameOf(batch) : ANSWERED}`, UNKNOWN_OUTCOME_MS, nowMs);
  }

  /** Records that a batch of the topic may appear at the source for another `forMs`. It replaces an earlier entry with the same key. */
  set(topicId: string, key: string | symbol, forMs: number, nowMs: number): void {
    if (nowMs >= this.#sweepAtMs) {
      for (const other of this.#topics.keys()) this.getLeftMs(other, nowMs);
      this.#sweepAtMs = nowMs + UNKNOWN_OUTCOME_MS;
    }
    this.#topics.getOrInsertComputed(topicId, () => new Map()).set(key, nowMs + forMs);
  }

  /**
   * Notes that the link's source cluster has acknowledged a forwarded batch. In two cases, this settles an earlier batch of the same
   * partition whose outcome was unknown:
   * - The earlier batch got an error response. The acknowledged batch was sent after that, and was no duplicate (`isNew`). So the earlier
   *   batch is either already in the source's log, or will never be.
   * - The earlier batch was idempotent and got no response, and the acknowledged batch is its retry. If the original still arrives, the
   *   source drops it as a duplicate.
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
