/**
 * Keeps the batches of a new idempotent producer in order.
 *
 * A partition that does not know a producer accepts any sequence as its first. If the first batch is rejected for a temporary reason and
 * the second is appended, the retry of the first is out of order for good, and its records are lost (KAFKA-14359, KAFKA-15591).
 *
 * So while the partition does not know the producer, a batch is rejected if an earlier one may still be retried. That is so in two cases.
 *
 * - This broker has rejected the earlier batch, for example because it did not know the topic yet, or had no room.
 * - The batch's sequence is above 0, and the earlier batch may have gone to another broker, such as a zone proxy or the previous leader
 *   (`other-routes.ts`).
 *
 * The rule applies to transactional producers too. `partition/verification.ts` cannot protect them, because it sees only the batches that
 * get as far as the transaction's verification.
 */

import { findTopicNameError } from "../../config/topics/topic-names.ts";
import { tryReadIdempotentProducer } from "../../partition/batch/batch-validation.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import { RefusedSequences, type SequencePlace } from "../../partition/refused-sequences.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { Records } from "../../protocol/field-types.ts";
import type { PartitionProduceResponse, TopicProduceData } from "../../protocol/messages/produce.ts";
import type { RequestContext } from "../handler.ts";
import type { ApiServices } from "../services.ts";
import type { OtherRoutes } from "./other-routes.ts";
import { isTemporaryRejection } from "./produce-answers.ts";
import type { VerifiedAppend } from "./produce-verification.ts";

type Services = Pick<ApiServices, "clock" | "relay">;

/**
 * If a batch is rejected because its partition is unknown, its producer's later batches are rejected for this long too. That covers the
 * batches that were already in flight. The block must expire, because the retry of the first batch never arrives here if the topic is
 * created on another broker.
 */
const EARLY_REMEMBERED_MS = 30_000;

export class FirstBatchGuard {
  readonly #services: Services;
  readonly #routes: OtherRoutes;
  readonly #refused = new RefusedSequences();
  /**
   * The batches that were rejected because this broker did not know their partition yet. Each is stored under the topic's name or id,
   * whichever the request had.
   */
  readonly #early = new RefusedSequences(EARLY_REMEMBERED_MS);

  constructor(services: Services, routes: OtherRoutes) {
    this.#services = services;
    this.#routes = routes;
  }

  /** Returns true if the batch must be rejected, because it would overtake an earlier batch of the same producer. */
  holdsBack(append: VerifiedAppend, log: PartitionLog, context: RequestContext): boolean {
    const { producerId, baseSequence } = append.batch;
    const isQuiet = this.#refused.size === 0 && this.#early.size === 0 && !log.hasMovedHere && this.#services.relay === undefined;
    if (isQuiet || log.knowsProducer(producerId)) return false;
    const nowMs = this.#services.clock.monotonicMs();
    const place = placeOf(append);
    // If the loss of a WAL has left a gap in the log, the partition treats every producer as unknown. But if the log has the sequence
    // number just before this batch, the batch cannot overtake an earlier one.
    if (log.hasSequenceOf({ ...place, lastSequence: baseSequence - 1 })) return false;
    // If the log has lost records, forget rejections that are older than 30 s. Another broker may have acknowledged the retry of a rejected
    // batch, and then lost it. The producer would never send that batch again.
    if (log.hasGap) this.#refused.forgetBefore(place, nowMs - EARLY_REMEMBERED_MS);
    if (producerId >= 0) {
      const byName = { ...place, topicId: append.topic.name };
      if (this.#early.followsRefused(place, nowMs) || this.#early.followsRefused(byName, nowMs)) return true;
      this.#early.clear(place);
      this.#early.clear(byName);
    }
    if (baseSequence <= 0 || !this.#routes.mayHaveEarlierBatch(append.topic, log, context))
      return this.#refused.followsRefused(place, nowMs);
    this.#refused.note(place, nowMs);
    return true;
  }

  /**
   * Remembers a batch that was rejected because its topic or partition is unknown. Other errors are ignored. `records` has not been
   * validated.
   */
  noteEarly({ name, topicId }: TopicProduceData, { index, errorCode }: PartitionProduceResponse, records: Records | null): void {
    if (errorCode !== ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION && errorCode !== ErrorCodes.UNKNOWN_TOPIC_ID) return;
    if (name !== "" && findTopicNameError(name) !== undefined) return;
    const producer = tryReadIdempotentProducer(records);
    if (producer === undefined) return;
    const { producerId, producerEpoch, baseSequence } = producer;
    const place = { topicId: name || topicId, partition: index, producerId, producerEpoch, baseSequence };
    this.#early.note(place, this.#services.clock.monotonicMs());
  }

  /**
   * Remembers the batches that were rejected with a retriable error, so that later batches of the same new producer cannot overtake them.
   * It must be called before the next request of the connection begins.
   */
  noteRefused(appends: readonly VerifiedAppend[]): void {
    const nowMs = this.#services.clock.monotonicMs();
    for (const append of appends) {
      const { producerId } = append.batch;
      if (producerId < 0 || !isTemporaryRejection(append.answer.errorCode)) continue;
      if (append.log?.knowsProducer(producerId) !== true) this.#refused.note(placeOf(append), nowMs);
    }
  }

  noteAppended(append: VerifiedAppend): void {
    if (this.#refused.size > 0) this.#refused.clear(placeOf(append));
  }

  /** Records that a batch was rejected for good. It will not be retried, so later batches no longer wait for it. */
  noteRejected(append: VerifiedAppend): void {
    const place = placeOf(append);
    if (!this.#refused.followsRefused(place, this.#services.clock.monotonicMs())) this.#refused.clear(place);
  }
}

function placeOf({ topic, answer, batch }: VerifiedAppend): SequencePlace {
  const { producerId, producerEpoch, baseSequence } = batch;
  return { topicId: topic.topicId, partition: answer.index, producerId, producerEpoch, baseSequence };
}
