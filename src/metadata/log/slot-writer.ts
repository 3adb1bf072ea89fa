/**
 * Writes one entry (slot) of the metadata log with a conditional PUT, and finds out for certain which broker's write has won.
 *
 * Only an existing slot decides a PUT of unknown outcome. So the same bytes are sent until the store answers "created" or "exists"; "exists" is
 * decided by reading the slot and comparing the nonce. A slot won below the floor is lost: it had been deleted before.
 * Troubles of the store are waited out: an uncertain slot can neither be answered nor skipped. A slot that exists decides without an answer
 * to the PUT, so a broker that can only read learns that another one has written it.
 */
import { assert } from "../../base/assert.ts";
import { drawPauseMs } from "../../base/backoff.ts";
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import type { Random } from "../../base/random.ts";
import { Trouble } from "../../base/trouble.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { Floor } from "./floor.ts";
import type { ImpatientStore } from "./impatient-store.ts";
import { slotKey } from "./keys.ts";
import { decodeLogBatch, mayReadAgain } from "./log-batch.ts";

export interface SlotWriterDependencies {
  readonly store: Pick<ImpatientStore, "head" | "get" | "createOnce">;
  readonly floor: Floor;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly crc32c: Crc32c;
}

/**
 * "won": the batch is in the log for certain. "lost": somebody else's batch has the slot, or the slot lies below the floor. In the second case an
 * earlier attempt, whose reply was lost, may have been applied before the floor rose; the image that is read next tells (`lastSequence`).
 */
export type SlotOutcome = "won" | "lost";

/** A PUT that has no answer for so long is overdue. The slot is then read as often. */
export const SLOT_OVERDUE_MS = 1_500;
const ATTEMPT_DEADLINE_MS = 10_000;
const BACKOFF = { firstPauseMs: 40, maxPauseMs: 2_000 };
/** Attempts before the trouble is logged, and the interval after. */
const LOG_EVERY_ATTEMPTS = 8;

export class SlotWriter {
  readonly #deps: SlotWriterDependencies;
  #inFlight = false;

  constructor(dependencies: SlotWriterDependencies) {
    this.#deps = dependencies;
  }

  /** Rejects only when `signal` aborts (the outcome is then unknown) or on a bug. One call at a time. */
  async write(slot: number, nonce: string, bytes: Uint8Array, signal: AbortSignal): Promise<SlotOutcome> {
    assert(!this.#inFlight, `slot ${slot} while another is in flight`);
    this.#inFlight = true;
    try {
      return await this.#write(slot, nonce, bytes, signal);
    } finally {
      this.#inFlight = false;
    }
  }

  async #write(slot: number, nonce: string, bytes: Uint8Array, signal: AbortSignal): Promise<SlotOutcome> {
    const { store, floor } = this.#deps;
    const key = slotKey(slot);
    const options = { signal, deadlineMs: ATTEMPT_DEADLINE_MS };
    const created = await this.#create(key, bytes, signal);
    for (let failures = 0, isOurs = created; !isOurs; ) {
      const found = await this.#insist(key, signal, () => store.get(key, undefined, options));
      // Gone between the two answers: whoever deleted it raised the floor above it first.
      if (found === undefined) return "lost";
      try {
        if (decodeLogBatch(found, key, this.#deps.crc32c).nonce !== nonce) return "lost";
        isOurs = true;
      } catch (error) {
        if (!mayReadAgain(error, ++failures)) throw error;
      }
    }
    const lowest = await this.#insist(key, signal, () => floor.read({ ...options, isAwaited: true }));
    return slot >= lowest ? "won" : "lost";
  }

  /** False: the slot exists, and may be anybody's. */
  async #create(key: string, bytes: Uint8Array, outer: AbortSignal): Promise<boolean> {
    const { store, clock } = this.#deps;
    const decided = new AbortController();
    const signal = AbortSignal.any([outer, decided.signal]);
    const options = { signal, deadlineMs: ATTEMPT_DEADLINE_MS, isAwaited: true };
    const { promise, resolve, reject } = Promise.withResolvers<boolean>();
    let isOverdue = false;
    const watch = async (): Promise<boolean> => {
      isOverdue = true;
      while ((await this.#insist(key, signal, () => store.head(key, options))) === undefined) await clock.sleep(SLOT_OVERDUE_MS, signal);
      return false;
    };
    const timer = clock.schedule(SLOT_OVERDUE_MS, () => void watch().then(resolve, reject));
    const creating = this.#insist(key, signal, async () => (await store.createOnce(key, bytes, options)).outcome === "created");
    creating.then(resolve, reject);
    try {
      return await promise;
    } finally {
      timer.cancel();
      if (isOverdue) decided.abort();
    }
  }

  /** Repeats a call until it answers. */
  async #insist<T>(key: string, signal: AbortSignal, call: () => Promise<T>): Promise<T> {
    const { clock, random, logger } = this.#deps;
    for (let attempt = 1; ; attempt++) {
      try {
        return await call();
      } catch (error) {
        if (signal.aborted) throw signal.reason;
        if (!(error instanceof Trouble) || error.code.startsWith("metadata-")) throw error;
        if (attempt % LOG_EVERY_ATTEMPTS === 0) {
          logger.warn("metadata.waiting", "the metadata log waits for the object store", {
            key,
            attempt,
            code: error.code,
            reason: error.message,
          });
        }
        await clock.sleep(drawPauseMs(BACKOFF, attempt, random), signal);
      }
    }
  }
}
