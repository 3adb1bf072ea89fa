/**
 * The generic cell rate algorithm, which limits a rate without a timer. Each operation costs some time, such as 1 ms at 1,000 operations a
 * second. A rate limiter adds these costs to a timestamp, `paidMs`, and waits while that timestamp is in the future.
 *
 * Returns the timestamp after one more operation. `earliestMs` limits the burst, because unused time before it gives no credit. `latestMs`
 * limits the wait, because the result never exceeds it.
 */
export function payUntilMs(paidMs: number, costMs: number, earliestMs: number, latestMs = Number.POSITIVE_INFINITY): number {
  return Math.min(Math.max(paidMs, earliestMs) + costMs, latestMs);
}
