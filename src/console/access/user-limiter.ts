/** Limits how many HTTP requests, streams or bytes are in use at once, for each user and in total. */
import type { Clock } from "../../base/clock.ts";
import { ApiProblem } from "../api/problems.ts";

const RETRY = { headers: { "retry-after": "1" } };

export class UserLimiter {
  readonly #what: string;
  readonly #most: { readonly each: number; readonly all: number };
  readonly #held = new Map<string, number>();
  /**
   * For each user, the queue of requests that wait because a limit is reached. Users are served round-robin, so the user that was served
   * last moves to the end of the map.
   */
  readonly #waiting = new Map<string, Set<() => void>>();
  #total = 0;

  /**
   * `what` names the limited resource in the rejection message, such as "open requests". `most` has the limits for each user and for all
   * users together.
   */
  constructor(what: string, most: { readonly each: number; readonly all: number }) {
    this.#what = what;
    this.#most = most;
  }

  /**
   * Reserves `count` units for `user`, or throws an ApiProblem at the limit. The caller releases them by calling the returned function
   * once.
   */
  take(user: string, count = 1): () => void {
    const { each, all } = this.#most;
    if ((this.#held.get(user) ?? 0) + count > each) {
      throw new ApiProblem(429, "too-many-requests", `one user may have ${each} ${this.#what} at a broker`, RETRY);
    }
    if (this.#total + count > all)
      throw new ApiProblem(503, "broker-busy", `this broker has reached its limit of ${all} ${this.#what}`, RETRY);
    this.#add(user, count);
    return () => {
      this.#add(user, -count);
      this.#passOn();
    };
  }

  /** Reserves one unit like `take`, but waits up to `withinMs` for it. The caller must limit how many requests wait. */
  async wait(user: string, clock: Clock, withinMs: number): Promise<() => void> {
    if (this.#hasRoom(user)) return this.take(user);
    const taken = Promise.withResolvers<() => void>();
    const line = this.#waiting.get(user) ?? new Set();
    const end = (): void => {
      timer.cancel();
      line.delete(end);
      if (line.size === 0) this.#waiting.delete(user);
      try {
        taken.resolve(this.take(user));
      } catch (error) {
        taken.reject(error);
      }
    };
    const timer = clock.schedule(withinMs, end);
    this.#waiting.set(user, line.add(end));
    return taken.promise;
  }

  #hasRoom(user: string): boolean {
    return (this.#held.get(user) ?? 0) < this.#most.each && this.#total < this.#most.all;
  }

  #passOn(): void {
    for (const [user, line] of this.#waiting) {
      if (!this.#hasRoom(user)) continue;
      this.#waiting.delete(user);
      this.#waiting.set(user, line);
      line.values().next().value?.();
      return;
    }
  }

  #add(user: string, count: number): void {
    const held = (this.#held.get(user) ?? 0) + count;
    this.#total += count;
    if (held === 0) this.#held.delete(user);
    else this.#held.set(user, held);
  }
}
