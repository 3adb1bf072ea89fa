/**
 * Tracks the transaction verifications of one partition (KIP-890). A transaction's first batch in a partition is appended only after the
 * coordinator has said that the transaction is open and contains the partition. Between verification and append, a marker may end that
 * transaction. So each verification gets a guard, a token that a marker or the append invalidates. An append with an invalid guard is
 * rejected. This state is not persisted, so after a restart the coordinator is asked again.
 *
 * Neighbours: `partition-log.ts` holds this state. `api/handlers/00-produce.ts` and the group coordinator ask the transaction coordinator
 * (`transaction-ports.ts`).
 */
import type { PartitionMemory } from "./partition-log-options.ts";

/** The value for "no verification guard". The transaction was already open, or the coordinator was not asked. */
export const NO_GUARD = 0;

/**
 * The maximum number of times that one request's transaction is verified. A verification must be repeated if a transaction marker arrives
 * during it. That can happen more than once, because a coordinator writes its markers again after it has moved.
 */
export const MAX_VERIFICATIONS = 3;

/**
 * A verification is dropped after this many minutes without a request of its producer. Otherwise each transaction that the coordinator
 * rejects would leave one for `producer.id.expiration.ms`. By default, a transaction may take at most 15 minutes.
 */
const IDLE_MINUTES = 20;
/** The memory of a verification, with its place in the map. */
const VERIFICATION_BYTES = 128;

export interface Verification {
  guard: number;
  readonly startedMs: number;
  /** The producer's epoch rises with each transaction (transaction.version 2). */
  readonly supportsEpochBump: boolean;
  epoch: number;
  /** The lowest sequence number that is being verified and is not appended yet. A higher one may not overtake it. */
  lowestSequence: number;
  /** The `minute` of the producer's newest request. Unlike the wall clock, that counter cannot jump. */
  usedMinute: number;
}

export class Verifications {
  readonly #byProducer = new Map<number, Verification>();
  #lastGuard = NO_GUARD;
  #memory: PartitionMemory | undefined;

  /** Counts the verifications in the tally of `memory` from now on, and no longer in the previous one. */
  countIn(memory: PartitionMemory | undefined): void {
    this.#count(-this.#byProducer.size);
    this.#memory = memory;
    this.#count(this.#byProducer.size);
  }

  #count(items: number): void {
    this.#memory?.tallies.verifications.add(items, items * VERIFICATION_BYTES);
  }

  get(producerId: number): Verification | undefined {
    return this.#byProducer.size === 0 ? undefined : this.#byProducer.get(producerId);
  }

  /** Begins a verification, or joins the one under way. (ProducerStateManager.maybeCreateVerificationStateEntry.) */
  start(producerId: number, epoch: number, sequence: number, supportsEpochBump: boolean, nowMs: number): Verification {
    const known = this.#byProducer.get(producerId);
    const usedMinute = this.#memory?.minute ?? 0;
    if (known !== undefined) {
      known.usedMinute = usedMinute;
      if (epoch === known.epoch && sequence < known.lowestSequence) known.lowestSequence = sequence;
      if (epoch > known.epoch) {
        known.epoch = epoch;
        known.lowestSequence = sequence;
      }
      return known;
    }
    this.#lastGuard += 1;
    const started = { guard: this.#lastGuard, startedMs: nowMs, supportsEpochBump, epoch, lowestSequence: sequence, usedMinute };
    this.#byProducer.set(producerId, started);
    this.#count(1);
    return started;
  }

  /**
   * Invalidates the producer's transaction verification, because a transaction marker has been appended.
   * With transaction.version 2, a marker with the same epoch as the verification ends the producer's previous transaction. In that case the
   * verification and its lowest sequence number are kept. Only its guard, the token that an append must present, is replaced. (Kafka keeps
   * the guard too, in UnifiedLog.updateProducers.)
   */
  noteMarker(producerId: number, epoch: number): void {
    const known = this.get(producerId);
    if (known === undefined) return;
    if (known.supportsEpochBump && known.epoch === epoch) {
      this.#lastGuard += 1;
      known.guard = this.#lastGuard;
    } else this.clear(producerId);
  }

  /** Ends the verification, because a batch of the transaction has been appended. */
  clear(producerId: number): void {
    if (this.#byProducer.size > 0 && this.#byProducer.delete(producerId)) this.#count(-1);
  }

  /** Removes the verifications that no append has followed within `expirationMs`, and those that their producers have abandoned. */
  expire(nowMs: number, expirationMs: number): void {
    const minute = this.#memory?.minute ?? 0;
    for (const [producerId, { startedMs, usedMinute }] of this.#byProducer) {
      if (nowMs - startedMs >= expirationMs || minute - usedMinute > IDLE_MINUTES) this.clear(producerId);
    }
  }
}

export interface VerificationStart {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly baseSequence: number;
  /** True if the client's Produce request implicitly adds the partition to the transaction (transaction.version 2). */
  readonly supportsEpochBump: boolean;
}
