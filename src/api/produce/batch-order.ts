/**
 * Keeps an idempotent producer's batches in order when one of them is rejected for a temporary reason, or takes another route (decision
 * 0065). A batch that may be ahead of its predecessor gets the retriable NOT_LEADER_OR_FOLLOWER.
 *
 * - A partition accepts any sequence from a producer that it does not know. The retry of an overtaken batch is then out of order for good,
 *   and its records are lost. `holdsBack` prevents that.
 * - A partition that knows the producer reports a gap, although the client has left none. `isEarly` and `review` prevent that.
 *
 * Clients retry in order. So a batch that keeps returning without its predecessor follows one that the client has given up, or that was
 * acknowledged long ago. No rule waits for a time, because the client's own timeout could be shorter.
 *
 * The predecessor may have taken another route if the partition has just moved here. For example, Java's producer sends batch 2 to the new
 * leader while batch 1 is still in flight at the old leader.
 *
 * The rules apply to transactional producers too. `partition/verification.ts` cannot protect them, because it sees only the batches that
 * get as far as the transaction's verification. Nothing here is persisted, because no batch stays in flight when the process ends.
 */

import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { findTopicNameError } from "../../config/topics/topic-names.ts";
import { addToSequence } from "../../partition/batch/batch-layout.ts";
import { tryReadIdempotentProducer } from "../../partition/batch/batch-validation.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { Records } from "../../protocol/field-types.ts";
import {
  newPartitionProduceResponse,
  type PartitionProduceResponse,
  type ProduceRequest,
  type TopicProduceData,
} from "../../protocol/messages/produce.ts";
import { batchRecordCount } from "../../protocol/record-batch.ts";
import type { ApiServices } from "../services.ts";
import { isTemporaryRejection, type PendingAppend } from "./produce-answers.ts";
import type { VerifiedAppend } from "./produce-verification.ts";

export type BatchOrderServices = Pick<ApiServices, "clock">;

/**
 * An unknown producer's batch is rejected this often in a row without any earlier batch, and then accepted. A wrong guess loses the
 * predecessor, so once is too little: the former leader could reject the predecessor's retry too. Sarama makes only
 * four attempts by default.
 */
export const HELD_TIMES = 2;
/** A rejected batch is forgotten after the longest default delivery timeout, which is librdkafka's. */
const REMEMBERED_MS = 300_000;
/** The limit of each table. It is enough for 1,000 producers that are rejected at once with 100 partitions each. */
const MAX_ENTRIES = 100_000;
/** A producer has at most five batches of a partition in flight. */
const MAX_HELD = 8;
const SEQUENCE_MASK = 0x7fffffff;

/** The batch for which an unknown producer's later batches wait. */
interface Awaited {
  readonly epoch: number;
  readonly sequence: number;
  /** True if this broker has not seen it, and only assumes that it took another route. */
  readonly isGuess: boolean;
  readonly untilMs: number;
  /** The batches that have arrived behind it since it was last rejected, the lowest first. */
  readonly held: { readonly sequence: number; times: number }[];
}

type Sequenced = Pick<VerifiedAppend["batch"], "producerEpoch" | "baseSequence">;

export class BatchOrder {
  readonly #services: BatchOrderServices;
  /** By topic, partition and producer id. The topic is its id, or its name if this broker did not know the topic yet. */
  readonly #awaited = new BoundedMap<string, Awaited>(MAX_ENTRIES);
  /** The time at which the newest entry of `#awaited` expires. */
  #awaitedUntilMs = 0;
  /** The out-of-order batches whose retry was already asked for. */
  readonly #early = new BoundedMap<string, true>(MAX_ENTRIES);
  /**
   * The batches whose predecessor got a retriable error on the same connection. A key has no producer id, because a cluster link may
   * replace that id in the request's bytes.
   */
  readonly #behindRejected = new BoundedMap<string, true>(MAX_ENTRIES);

  constructor(services: BatchOrderServices) {
    this.#services = services;
  }

  // --- producers that the partition does not know (KAFKA-14359, KAFKA-15591) ---

  /** Returns true if the batch must be rejected, because it could overtake an earlier batch of the same producer. */
  holdsBack(append: VerifiedAppend, log: PartitionLog): boolean {
    const { batch } = append;
    const { producerId, producerEpoch, baseSequence } = batch;
    const isQuiet = this.#awaited.size === 0 && !log.hasMovedHere;
    if (isQuiet || producerId < 0 || log.knowsProducer(producerId)) return false;
    // If the loss of a WAL has left a gap in the log, the partition treats every producer as unknown. But if the log has the sequence
    // number just before this batch, the batch cannot overtake an earlier one.
    if (log.hasSequenceOf({ producerId, producerEpoch, lastSequence: baseSequence - 1 })) return false;
    const key = this.#findKey(append);
    const hasOtherRoute = baseSequence > 0 && log.expectsFirstBatches(this.#services.clock.monotonicMs());
    if (hasOtherRoute) this.#await(key, batch, true);
    const awaited = this.#findAwaited(key, batch);
    if (awaited === undefined || (awaited.isGuess && !hasOtherRoute && baseSequence === awaited.sequence + 1)) return false;
    // The batch's arrival restarts the counts of all later ones.
    const { held } = awaited;
    while (held.length > 0 && isAfter(held.at(-1)!.sequence, baseSequence)) held.pop();
    if (held.at(-1)?.sequence !== baseSequence) held.splice(MAX_HELD - 1, 1, { sequence: baseSequence, times: 0 });
    return ++held.at(-1)!.times <= HELD_TIMES;
  }

  /** Remembers a batch that was rejected because its topic or partition is unknown. `records` has not been validated. */
  noteEarly(topic: TopicProduceData, { index, errorCode }: PartitionProduceResponse, records: Records | null): void {
    const isUnknown = errorCode === ErrorCodes.UNKNOWN_TOPIC_OR_PARTITION || errorCode === ErrorCodes.UNKNOWN_TOPIC_ID;
    if (isUnknown) this.#noteUnread(topic, index, records);
  }

  /** Remembers the batches of a request that was rejected at a former address. Later ones may reach the new address before their retry. */
  noteTurnedAway({ topicData }: ProduceRequest): void {
    for (const topic of topicData) for (const { index, records } of topic.partitionData) this.#noteUnread(topic, index, records);
  }

  #noteUnread({ name, topicId }: TopicProduceData, index: number, records: Records | null): void {
    if (name !== "" && findTopicNameError(name) !== undefined) return;
    const producer = tryReadIdempotentProducer(records);
    if (producer !== undefined) this.#await(toKey(name || topicId, index, producer.producerId), producer);
  }

  /** Remembers the batches that were rejected with a retriable error. It must be called before the connection's next request begins. */
  noteRefused(appends: readonly VerifiedAppend[]): void {
    for (const append of appends) {
      const { producerId } = append.batch;
      if (producerId < 0 || !isTemporaryRejection(append.answer.errorCode)) continue;
      if (append.log?.knowsProducer(producerId) !== true) this.#await(this.#findKey(append), append.batch);
    }
  }

  /** This is on the hot path. Once all entries have expired, it drops them, so that later batches need no key. */
  noteAppended(append: VerifiedAppend): void {
    if (this.#awaited.size === 0) return;
    if (this.#services.clock.monotonicMs() >= this.#awaitedUntilMs) this.#awaited.clear();
    else if (append.batch.producerId >= 0) this.#awaited.delete(this.#findKey(append));
  }

  /** Records that a batch was rejected for good. It will not be retried, so later batches no longer wait for it. */
  noteRejected(append: VerifiedAppend): void {
    const key = this.#findKey(append);
    if (this.#findAwaited(key, append.batch) === undefined) this.#awaited.delete(key);
  }

  /** Returns the key with the topic's id. An entry that was stored under the topic's name is moved there. */
  #findKey({ topic, answer: { index }, batch: { producerId } }: VerifiedAppend): string {
    const [key, byName] = [toKey(topic.topicId, index, producerId), toKey(topic.name, index, producerId)];
    const named = this.#awaited.get(byName);
    if (named !== undefined && this.#awaited.delete(byName)) this.#awaited.set(key, named);
    return key;
  }

  /** Makes later batches wait for this one, or with `isGuess` for its predecessor. An earlier batch that is awaited stays so. */
  #await(key: string, batch: Sequenced, isGuess = false): void {
    const epoch = batch.producerEpoch;
    if ((this.#awaited.get(key)?.epoch ?? -1) > epoch || this.#findAwaited(key, batch) !== undefined) return;
    const [sequence, untilMs] = [batch.baseSequence - Number(isGuess), this.#services.clock.monotonicMs() + REMEMBERED_MS];
    this.#awaited.set(key, { epoch, sequence, isGuess, untilMs, held: [] });
    this.#awaitedUntilMs = untilMs;
  }

  /** Returns the earlier batch for which this one must wait. */
  #findAwaited(key: string, { producerEpoch, baseSequence }: Sequenced): Awaited | undefined {
    const awaited = this.#awaited.get(key);
    const isCurrent = awaited?.epoch === producerEpoch && this.#services.clock.monotonicMs() < awaited.untilMs;
    return isCurrent && isAfter(baseSequence, awaited.sequence) ? awaited : undefined;
  }

  // --- producers that the partition knows ---

  /** Returns true if an out-of-order batch may merely have overtaken its predecessor on another route. That happens once for each batch. */
  isEarly(append: PendingAppend, log: PartitionLog): boolean {
    const { batch } = append;
    if (log.hasSequenceOf(batch) || !log.expectsFirstBatches(this.#services.clock.monotonicMs())) return false;
    const key = `${toKey(log.topicId, log.partition, batch.producerId)}/${batch.producerEpoch}/${batch.baseSequence}`;
    if (this.#early.has(key)) return false;
    this.#early.set(key, true);
    return true;
  }

  /**
   * Replaces a batch's OUT_OF_ORDER_SEQUENCE_NUMBER, if the connection's previous batch for the partition got a retriable error. If this
   * batch ends up with a retriable error, that is remembered for the next one. `rejected-pipelines.ts` calls it in the order of the
   * requests. `place` names the connection and the partition. `records` may not have been validated.
   */
  review(place: string, records: Uint8Array, answer: PartitionProduceResponse): void {
    const producer = answer.errorCode === ErrorCodes.NONE ? undefined : tryReadIdempotentProducer(records);
    if (producer === undefined) return;
    const { producerEpoch, baseSequence } = producer;
    const isBehindRejected = this.#behindRejected.delete(`${place}/${producerEpoch}/${baseSequence}`);
    if (isBehindRejected && answer.errorCode === ErrorCodes.OUT_OF_ORDER_SEQUENCE_NUMBER) {
      const errorCode = ErrorCodes.NOT_LEADER_OR_FOLLOWER;
      Object.assign(answer, newPartitionProduceResponse({ index: answer.index, baseOffset: -1n, errorCode }));
    }
    if (!isTemporaryRejection(answer.errorCode)) return;
    const nextSequence = addToSequence(baseSequence, batchRecordCount(records, 0));
    this.#behindRejected.set(`${place}/${producerEpoch}/${nextSequence}`, true);
  }
}

const toKey = (topic: string, partition: number, producerId: number): string => `${topic}/${partition}/${producerId}`;

/** Returns whether the sequence number `sequence` comes after `other`. Sequence numbers wrap from 2^31 - 1 to 0. */
function isAfter(sequence: number, other: number): boolean {
  const distance = (sequence - other) & SEQUENCE_MASK;
  return distance !== 0 && distance < 2 ** 30;
}
