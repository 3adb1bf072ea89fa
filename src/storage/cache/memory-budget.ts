/**
 * Limits the memory that reads may use. A caller acquires a number of bytes as a lease, and returns them all at once or in parts. Leases
 * are granted in the order of the requests. A request that is larger than the whole budget is granted when no other lease is held
 * (`base/byte-budget.ts`).
 *
 * A caller that waits for a lease while it holds another one of the same budget can deadlock. Such a caller must use `tryAcquire`, or pass
 * a signal with a deadline.
 */
import { assert } from "../../base/assert.ts";
import { ByteBudget } from "../../base/byte-budget.ts";
import { abortableWait } from "../../base/waits/abortable-wait.ts";

export interface MemoryLease {
  readonly bytes: number;
  /** Reduces this lease to `bytes`, and returns the rest to the memory budget. It does nothing if the lease is not larger than `bytes`. */
  shrinkTo(bytes: number): void;
  /** Returns all bytes of this lease to the memory budget. It must be called exactly once. */
  release(): void;
}

export class MemoryBudget {
  readonly #budget: ByteBudget;

  constructor(capacityBytes: number) {
    this.#budget = new ByteBudget(capacityBytes);
  }

  get capacityBytes(): number {
    return this.#budget.capacityBytes;
  }
  /** The total size of the leases that are currently held. */
  get usedBytes(): number {
    return this.#budget.usedBytes;
  }

  tryAcquire(bytes: number): MemoryLease | undefined {
    return this.#budget.tryClaim(bytes) ? new Lease(this.#budget, bytes) : undefined;
  }

  /** Waits until the budget has `bytes` free, and returns a lease for them. Rejects with `signal.reason` if the signal aborts first. */
  async acquire(bytes: number, signal?: AbortSignal): Promise<MemoryLease> {
    signal?.throwIfAborted();
    if (!this.#budget.tryClaim(bytes)) await this.#wait(bytes, signal);
    return new Lease(this.#budget, bytes);
  }

  #wait(bytes: number, signal: AbortSignal | undefined): Promise<void> {
    return abortableWait(signal, (resolve) => {
      const wait = this.#budget.waitFor(bytes, resolve);
      return () => wait.cancel();
    });
  }
}

class Lease implements MemoryLease {
  readonly #budget: ByteBudget;
  #held: number;
  #isReleased = false;

  constructor(budget: ByteBudget, bytes: number) {
    this.#budget = budget;
    this.#held = bytes;
  }

  get bytes(): number {
    return this.#held;
  }

  shrinkTo(bytes: number): void {
    if (bytes >= this.#held) return;
    const given = this.#held - bytes;
    this.#held = bytes;
    this.#budget.release(given);
  }

  release(): void {
    assert(!this.#isReleased, "a lease is released once");
    this.#isReleased = true;
    this.shrinkTo(0);
  }
}
