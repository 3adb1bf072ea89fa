/**
 * Limits the HTTP API's record requests at one broker. It bounds the memory that reads use, and tracks how long quotas throttle each user.
 */
import { ByteBudget } from "../../../base/byte-budget.ts";
import type { Clock } from "../../../base/clock.ts";
import { ApiProblem } from "../problems.ts";

export function busy(what: string): ApiProblem {
  return new ApiProblem(503, "broker-busy", what, { remedy: "try again, or use another broker", headers: { "retry-after": "1" } });
}

export function throttled(waitMs: number): ApiProblem {
  const headers = { "retry-after": `${Math.ceil(waitMs / 1000)}` };
  return new ApiProblem(429, "quota-exceeded", `this user exceeded a quota, and is throttled for another ${Math.ceil(waitMs)} ms`, {
    headers,
  });
}

/** The memory that one request has reserved from a shared limit. */
export class Claim {
  readonly #budget: ByteBudget;
  #bytes = 0;

  constructor(budget: ByteBudget) {
    this.#budget = budget;
  }

  /**
   * Reserves `bytes` more memory, and returns whether that succeeded. It releases the old amount and then reserves the new total.
   * ByteBudget allows a reservation above its limit only if nothing else is reserved, so this lets a request that runs alone exceed the
   * limit.
   */
  tryGrow(bytes: number): boolean {
    this.#budget.release(this.#bytes);
    const hasGrown = this.#budget.tryClaim(this.#bytes + bytes);
    if (hasGrown) this.#bytes += bytes;
    else if (!this.#budget.tryClaim(this.#bytes)) this.#bytes = 0;
    return hasGrown;
  }

  [Symbol.dispose](): void {
    this.#budget.release(this.#bytes);
    this.#bytes = 0;
  }
}

export class RecordLimits {
  /** The memory limit that all reads share. When it is reached, a read responds with the records that it already has. */
  readonly reads: ByteBudget;
  readonly #clock: Clock;
  /**
   * For each principal, the time until which a quota throttles its HTTP requests. Kafka's usual throttling pauses the client's connection.
   * That would not slow an HTTP client, because each HTTP request opens new Kafka connections.
   */
  readonly #throttleEndsMs = new Map<string, number>();

  constructor(clock: Clock, memoryBytes: number) {
    this.#clock = clock;
    this.reads = new ByteBudget(memoryBytes);
  }

  noteThrottle(principal: string, throttleMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [each, endMs] of this.#throttleEndsMs) if (endMs <= nowMs) this.#throttleEndsMs.delete(each);
    this.#throttleEndsMs.set(principal, Math.max(nowMs + throttleMs, this.#throttleEndsMs.get(principal) ?? 0));
  }

  getThrottleMs(principal: string): number {
    return Math.max(0, (this.#throttleEndsMs.get(principal) ?? 0) - this.#clock.monotonicMs());
  }
}
