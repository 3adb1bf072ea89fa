/**
 * Idempotent batches that came before this broker knew their topic or partition. It may hear of it before the next batch of the connection, which must not overtake the
 * refused one (`partition/refused-sequences.ts`). A topic is remembered as the request names it, by name or by id.
 */

import { readBatchProducer } from "../partition/batch/batch-validation.ts";
import { RefusedSequences, type SequencePlace } from "../partition/refused-sequences.ts";
import { ErrorCodes } from "../protocol/error-codes.ts";
import type { Records } from "../protocol/field-types.ts";
import type { PartitionProduceResponse, TopicProduceData } from "../protocol/messages/produce.ts";
import { BATCH_HEADER_BYTES } from "../protocol/record-batch.ts";
import { findTopicNameError } from "./topics/topic-names.ts";

/** Batches in flight have arrived by then. The refused one may never come again, because the topic may be created on another broker. */
const REMEMBERED_MS = 30_000;

export class EarlyBatches {
  readonly #refused = new RefusedSequences(REMEMBERED_MS);

  get isEmpty(): boolean {
    return this.#refused.size === 0;
  }

  /** Of any refused batch, which has not been validated. `nowMs`: boot time. */
  note({ name, topicId }: TopicProduceData, { index, errorCode }: PartitionProduceResponse, records: Records | null, nowMs: number): void {
    if (errorCode !== ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION && errorCode !== ErrorCodes.UNKNOWN_TOPIC_ID) return;
    if (name !== "" && findTopicNameError(name) !== undefined) return;
    if (!(records instanceof Uint8Array) || records.length < BATCH_HEADER_BYTES) return;
    const { producerId, producerEpoch, baseSequence, isTransactional } = readBatchProducer(records);
    if (producerId < 0 || isTransactional) return;
    this.#refused.note({ topicId: name || topicId, partition: index, producerId, producerEpoch, baseSequence }, nowMs);
  }

  /** Of a producer that the partition does not know. False: an earlier batch has to come again first. */
  admit(place: SequencePlace, topicName: string, nowMs: number): boolean {
    const places = [place, { ...place, topicId: topicName }];
    if (places.some((each) => this.#refused.isBehind(each, nowMs))) return false;
    for (const each of places) this.#refused.clear(each);
    return true;
  }
}
