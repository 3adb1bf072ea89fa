/**
 * Decides whether a transaction has been open for longer than its producer's timeout. The transaction's start is a wall-clock time, and a
 * wrong clock may have put it days into the future. The transaction would then block read_committed consumers for days. So it also times
 * out once this coordinator has seen it open for that long, measured by the monotonic clock.
 */
import type { Clock } from "../base/clock.ts";
import { NO_TIMEOUT_MS, type TransactionEntry } from "./transaction-entry.ts";

export class TransactionTimeouts {
  readonly #clock: Clock;
  /** The monotonic time (`sinceMs`) at which this coordinator first saw each transaction open. */
  readonly #seen = new WeakMap<TransactionEntry, { readonly startTimestampMs: number; readonly sinceMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  isOver(entry: TransactionEntry): boolean {
    const { state, timeoutMs, startTimestampMs } = entry.fields;
    if (entry.isPending || state !== "Ongoing" || timeoutMs === NO_TIMEOUT_MS) return false;
    if (startTimestampMs + timeoutMs < this.#clock.earliestWallMs()) return true;
    const [seen, nowMs] = [this.#seen.get(entry), this.#clock.monotonicMs()];
    if (seen?.startTimestampMs === startTimestampMs) return seen.sinceMs + timeoutMs < nowMs;
    this.#seen.set(entry, { startTimestampMs, sinceMs: nowMs });
    return false;
  }
}
