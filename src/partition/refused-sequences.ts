/**
 * Remembers the lowest rejected sequence of each new idempotent producer, until its batch is retried. `api/produce/first-batch-guard.ts`
 * has the rule that needs it.
 *
 * It is not stored, because the batches in flight end with the connections of the process. It does not travel with a partition: see
 * `PartitionLog.expectsFirstBatches`.
 */

import { BoundedMap } from "../base/collections/bounded-map.ts";

/** The time for which a rejected sequence is remembered. A client that has given up by then continues under a new epoch. */
const REMEMBERED_MS = 300_000;
/** The maximum number of entries. Above it, the oldest are evicted. */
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
  /** By partition and producer, in the order in which they were last refused. */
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
    // Later batches do not prolong the wait for a batch that may have gone to another broker.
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

  /** Stops waiting for a batch that was last refused before that time. */
  forgetBefore(place: SequencePlace, beforeMs: number): void {
    const known = this.#refused.get(keyOf(place));
    if (known !== undefined && known.untilMs - this.#rememberedMs < beforeMs) this.clear(place);
  }

  /** Removes the entry, because a batch of the producer was appended, and the partition now knows the producer. */
  clear(place: SequencePlace): void {
    if (this.#refused.size > 0) this.#refused.delete(keyOf(place));
  }
}

function keyOf({ topicId, partition, producerId }: SequencePlace): string {
  return `${topicId}-${partition}-${producerId}`;
}

/** Sequences wrap from 2^31 - 1 to 0. */
function isAfter(sequence: number, other: number): boolean {
  const distance = (sequence - other) & SEQUENCE_MASK;
  return distance !== 0 && distance < HALF_OF_SEQUENCES;
}
