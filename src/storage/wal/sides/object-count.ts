/** Counts the PUTs that a WAL would need in a bucket, wherever its replica is. `bucket-side.ts` has the real pace. */

/** The first commit after a pause leaves at once. Later ones wait for the interval, or until an object is full. */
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
