/**
 * A limit on the memory of reads. Each claim is an object that returns its bytes once, also in parts. Claims are granted in order, and one
 * that is larger than the whole budget passes alone (`base/byte-budget.ts`).
 *
 * Whoever waits here while holding another lease of the same budget can wait for ever: such a caller uses `tryAcquire`, or a signal with a
 * deadline.
 */
import { assert } from "../../base/assert.ts";
import { ByteBudget } from "../../base/byte-budget.ts";
import { abortableWait } from "../../base/waits/abortable-wait.ts";

export interface MemoryLease {
  readonly bytes: number;
  /** Gives a part back; never grows. */
  shrinkTo(bytes: number): void;
  /** Exactly once. */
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
  /** 0 when nothing is held. */
  get usedBytes(): number {
    return this.#budget.usedBytes;
  }

  tryAcquire(bytes: number): MemoryLease | undefined {
    return this.#budget.tryClaim(bytes) ? new Lease(this.#budget, bytes) : undefined;
  }

  /** Rejects with `signal.reason` when aborted first. */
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
