/**
 * Remembers the lowest rejected sequence number of each new idempotent producer, until that batch is retried.
 * `api/produce/first-batch-guard.ts` uses this to keep later batches from overtaking the rejected one.
 *
 * This state is not persisted, because no batch stays in flight when the process ends and its connections close. Nor does it move with a
 * partition to another broker. `PartitionLog.expectsFirstBatches` covers that case.
 */

import { BoundedMap } from "../base/collections/bounded-map.ts";

/** The time for which a rejected sequence is remembered. A client that has given up by then continues under a new epoch. */
const REMEMBERED_MS = 300_000;
/** The maximum number of producers for which a rejected sequence number is remembered. Above it, the oldest entries are evicted. */
const MAX_REFUSED = 10_000;
const SEQUENCE_MASK = 0x7fffffff;
const HALF_OF_SEQUENCES = 0x40000000;

export interface SequencePlace {
  /** The topic id, or the name of a topic that this broker does not know. */
  readonly topicId: string;
  readonly partition: number;
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly baseSequence: number;
}

interface Refused {
  readonly epoch: number;
  readonly lowestSequence: number;
  readonly untilMs: number;
}

export class RefusedSequences {
  /** The rejected sequence numbers by partition and producer id, in the order in which they were last rejected. */
  readonly #refused = new BoundedMap<string, Refused>(MAX_REFUSED);
  readonly #rememberedMs: number;

  constructor(rememberedMs = REMEMBERED_MS) {
    this.#rememberedMs = rememberedMs;
  }

  get size(): number {
    return this.#refused.size;
  }

  /** Notes a batch that was not appended, and that its client will retry. `nowMs` is from `Clock.monotonicMs`. */
  note(place: SequencePlace, nowMs: number): void {
    const key = keyOf(place);
    const { producerEpoch: epoch, baseSequence } = place;
    const known = this.#refused.get(key);
    if (known !== undefined && known.epoch > epoch) return;
    // If an earlier rejected batch of this producer is already recorded, keep that entry and its expiry time. The client may retry the
    // earlier batch at another broker, so later batches must not extend the time for which this broker waits for it.
    if (this.followsRefused(place, nowMs)) return;
    this.#refused.set(key, { epoch, lowestSequence: baseSequence, untilMs: nowMs + this.#rememberedMs });
  }

  /** Returns whether an earlier batch of this producer epoch was rejected and has not been retried. */
  followsRefused(place: SequencePlace, nowMs: number): boolean {
    if (this.#refused.size === 0) return false;
    const known = this.#refused.get(keyOf(place));
    if (known === undefined || known.epoch !== place.producerEpoch || nowMs >= known.untilMs) return false;
    return isAfter(place.baseSequence, known.lowestSequence);
  }

  /** Forgets the producer's rejected batch if it was last rejected before `beforeMs`. Later batches then no longer wait for its retry. */
  forgetBefore(place: SequencePlace, beforeMs: number): void {
    const known = this.#refused.get(keyOf(place));
    if (known !== undefined && known.untilMs - this.#rememberedMs < beforeMs) this.clear(place);
  }

  /**
   * Forgets the producer's rejected sequence number. Call it when a batch of the producer was appended, because the partition then knows
   * the producer.
   */
  clear(place: SequencePlace): void {
    if (this.#refused.size > 0) this.#refused.delete(keyOf(place));
  }
}

function keyOf({ topicId, partition, producerId }: SequencePlace): string {
  return `${topicId}-${partition}-${producerId}`;
}

/** Returns whether the sequence number `sequence` comes after `other`. Sequence numbers wrap from 2^31 - 1 to 0. */
function isAfter(sequence: number, other: number): boolean {
  const distance = (sequence - other) & SEQUENCE_MASK;
  return distance !== 0 && distance < HALF_OF_SEQUENCES;
}
