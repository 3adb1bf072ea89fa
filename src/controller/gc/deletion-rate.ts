/**
 * Chooses how many bulk delete requests per second the garbage collector sends to the bucket. Each request deletes 1,000 objects. The rate
 * grows with the number of objects to delete, up to a limit. S3 raises a prefix's allowed request rate only gradually, and uploads need
 * part of it. So the limit rises slowly while the collector is using all of it, and is halved when the store throttles.
 */
import { type DeletionResult, MAX_KEYS_PER_REQUEST } from "./limited-deletion.ts";

const MIN_PER_SECOND = 1;
const FIRST_LIMIT = 3;
const MAX_LIMIT = 5;
const LIMIT_STEP = 0.5;
/**
 * The time in which the garbage collector aims to finish one round of object deletions. The objects of a round have accumulated over about
 * a minute. This time is shorter, so that the collector keeps up.
 */
const FINISH_WITHIN_SECONDS = 50;

export class DeletionRate {
  #limit = FIRST_LIMIT;

  /** Returns how many bulk delete requests a second the garbage collector should send to the bucket to delete `objectCount` objects. */
  choose(objectCount: number): number {
    return Math.max(MIN_PER_SECOND, Math.min(this.#limit, objectCount / MAX_KEYS_PER_REQUEST / FINISH_WITHIN_SECONDS));
  }

  notePass(perSecond: number, { trouble }: DeletionResult): void {
    if (trouble?.retryable === true) this.#limit = Math.max(MIN_PER_SECOND, perSecond / 2);
    else if (perSecond >= this.#limit) this.#limit = Math.min(MAX_LIMIT, this.#limit + LIMIT_STEP);
  }
}
