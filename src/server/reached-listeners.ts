/**
 * Tracks which listeners clients can actually reach at their advertised address. Only requests that must go to a partition leader or a
 * coordinator count, because other requests may arrive through a bootstrap address, which leads to any broker.
 */
import type { Clock } from "../base/clock.ts";

/**
 * The API keys of the frequent requests that clients send to a specific broker: Produce, Fetch, OffsetCommit, Heartbeat,
 * ConsumerGroupHeartbeat, ShareGroupHeartbeat, ShareFetch and StreamsGroupHeartbeat.
 */
export const BOUND_API_KEYS: ReadonlySet<number> = new Set([0, 1, 8, 12, 68, 76, 78, 88]);
const WITHIN_MS = 8_000;

export class ReachedListeners {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #reachedMs = new Map<string, number>();

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /** Records that a client has used this listener. It is called for every request, so it must be cheap. */
  note(listenerName: string, apiKey: number, nowMs: number): void {
    if (BOUND_API_KEYS.has(apiKey)) this.#reachedMs.set(listenerName, nowMs);
  }

  list(sinceMs = this.#clock.monotonicMs() - WITHIN_MS): readonly string[] {
    return [...this.#reachedMs].flatMap(([name, atMs]) => (atMs > sinceMs ? [name] : []));
  }
}
