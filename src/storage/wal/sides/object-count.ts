/**
 * Estimates how many PUTs a WAL would need if its replica were in a bucket, wherever the replica really is. `bucket-side.ts` sends the real
 * PUTs.
 */

/**
 * Estimates how many PUTs a WAL would need if it were replicated to a bucket. The first commit after an idle time gets a PUT at once. Later
 * commits share one PUT until `intervalMs` has passed or their size reaches `sendBytes`.
 */
export class WalObjectCount {
  puts = 0;
  bytes = 0;
  readonly #intervalMs: number;
  readonly #sendBytes: number;
  #leavesMs = Number.NEGATIVE_INFINITY;
  #waitingBytes = 0;

  constructor({ intervalMs, sendBytes }: { readonly intervalMs: number; readonly sendBytes: number }) {
    this.#intervalMs = intervalMs;
    this.#sendBytes = sendBytes;
  }

  add(bytes: number, nowMs: number): void {
    if (nowMs >= this.#leavesMs) {
      this.puts++;
      this.#leavesMs = Math.max(nowMs, this.#leavesMs + this.#intervalMs);
      this.#waitingBytes = 0;
    }
    this.bytes += bytes;
    this.#waitingBytes += bytes;
    if (this.#waitingBytes >= this.#sendBytes) this.#leavesMs = nowMs;
  }
}
