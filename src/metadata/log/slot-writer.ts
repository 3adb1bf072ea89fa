/**
 * Writes one entry (slot) of the metadata log with a conditional PUT, and finds out for certain which broker's write has won.
 *
 * A PUT that times out may still have succeeded. So the writer sends the same bytes until the store says "created" or "exists":
 * 1. Broker 1 sends entry 41 with the random nonce A. The object is created, but the response is lost.
 * 2. Broker 1 retries, and the store says that the object exists.
 * 3. Broker 1 reads entry 41. If it has the nonce A, the write has won. Any other nonce means that another broker has won.
 * 4. A winner finally reads the floor (`floor.ts`). If the floor is above 41, the original entry 41 was deleted, and the write is lost.
 *
 * The writer retries for as long as the store is unavailable, because an uncertain entry can be neither acknowledged nor skipped. While a
 * PUT is overdue, it also checks whether the object exists. So a broker that can read but not write still learns that another one has won.
 */
import { assert } from "../../base/assert.ts";
import { drawPauseMs } from "../../base/backoff.ts";
import type { Clock } from "../../base/clock.ts";
import type { Crc32c } from "../../base/crc32c.ts";
import type { Random } from "../../base/random.ts";
import { Trouble } from "../../base/trouble.ts";
import { LinkedController } from "../../base/waits/linked-controller.ts";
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
 * The outcome of writing a numbered entry to the metadata log. "won" means that the entry is certainly in the log. "lost" means that
 * another broker has taken the number, or that the log has advanced so far that entries with this number are obsolete.
 *
 * In the obsolete case, the entry may have been applied anyway, through an earlier PUT whose response never arrived. To find out, check the
 * broker's `lastSequence` (the number of its last applied request) in the newest metadata.
 */
export type SlotOutcome = "won" | "lost";

/** If the PUT of a log entry has no response for this long, the writer begins to check at this interval whether the object exists. */
export const SLOT_OVERDUE_MS = 1_500;
const ATTEMPT_DEADLINE_MS = 10_000;
const BACKOFF = { firstPauseMs: 40, maxPauseMs: 2_000 };
/** While the object store is unavailable, every eighth failed attempt logs a warning. */
const LOG_EVERY_ATTEMPTS = 8;

export class SlotWriter {
  readonly #deps: SlotWriterDependencies;
  #inFlight = false;

  constructor(dependencies: SlotWriterDependencies) {
    this.#deps = dependencies;
  }

  /**
   * Writes one log entry, and retries until the outcome is certain. If `signal` aborts, the call rejects and the outcome is unknown. It
   * also rejects if it reads a metadata object that is damaged or too new. Only one call may run at a time.
   */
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
    for (let failures = 0, isOurs = created; !isOurs;) {
      const found = await this.#insist(key, signal, () => store.get(key, undefined, options));
      // The conditional PUT found the log entry's key taken, but the object is now gone. Only obsolete entries are deleted, so the log has
      // moved past this entry number. The write is reported as having lost the race for that number.
      if (found === undefined) return "lost";
      try {
        if (decodeLogBatch(found, key, this.#deps.crc32c).nonce !== nonce) return "lost";
        isOurs = true;
      } catch (error) {
        if (!mayReadAgain(error, ++failures)) throw error;
      }
    }
    const lowest = await this.#insist(key, signal, () => floor.read(options));
    return slot >= lowest ? "won" : "lost";
  }

  /**
   * Writes a metadata log entry with a PUT that succeeds only if the key is free. Returns true if the PUT created the object. Returns false
   * if the key was taken, either by another broker or by this broker's own earlier attempt.
   */
  async #create(key: string, bytes: Uint8Array, outer: AbortSignal): Promise<boolean> {
    const { store, clock } = this.#deps;
    const decided = new LinkedController(outer);
    const { signal } = decided;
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
      else decided.unlink();
    }
  }

  /** Retries `call` with backoff until the object store responds or `signal` aborts. */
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
