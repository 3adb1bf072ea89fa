/**
 * Estimates how many PUTs a WAL would need if its replica were in a bucket, wherever the replica really is. `bucket-side.ts` sends the real
 * PUTs.
 */

/**
 * Counts PUTs by a simple model. The first commit after a pause is sent at once. Later commits share a PUT until the interval ends or the
 * object is full.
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
