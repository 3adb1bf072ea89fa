/**
 * The generic cell rate algorithm, which keeps to a rate without a timer. A limiter stores the time until which its use is paid, and
 * waits while that time lies ahead. For example, at 1,000 operations a second each operation costs 1 ms.
 *
 * Returns that time after one more use. Unused time before `earliestMs` is lost, and a debt beyond `latestMs` is forgiven.
 */
export function payUntilMs(paidMs: number, costMs: number, earliestMs: number, latestMs = Number.POSITIVE_INFINITY): number {
  return Math.min(Math.max(paidMs, earliestMs) + costMs, latestMs);
}
