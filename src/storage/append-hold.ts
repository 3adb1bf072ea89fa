/**
 * Blocks appends to the WAL while a check of the bucket has found that it cannot be trusted to keep uploaded records
 * (`broker/life/wire-store-checks.ts`). Producers then wait, even if the WAL has space.
 */
export class AppendHold {
  #isHeld = false;
  readonly #waiters = new Set<() => void>();

  get isHeld(): boolean {
    return this.#isHeld;
  }

  set isHeld(isHeld: boolean) {
    this.#isHeld = isHeld;
    if (!isHeld) for (const resume of this.#waiters) resume();
  }

  /**
   * Calls `next` once appends to the WAL are allowed again. Waiting callers are resumed in the order of their arrival. Rejects with
   * `signal.reason` if the signal aborts first.
   */
  after<Value>(signal: AbortSignal | undefined, next: () => Promise<Value>): Promise<Value> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const resume = (): void => {
        this.#waiters.delete(resume);
        signal?.removeEventListener("abort", resume);
        if (signal?.aborted === true) reject(signal.reason);
        else resolve(next());
      };
      this.#waiters.add(resume);
      signal?.addEventListener("abort", resume);
    });
  }
}
