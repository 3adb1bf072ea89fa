/**
 * A FIFO queue of requests that wait for memory. Large requests may use only a share of the memory. While the first large request waits for
 * room in that share, small requests may overtake it.
 */
export interface Waiting {
  readonly isLarge: boolean;
}

export class WaiterQueue<Waiter extends Waiting> {
  readonly #waiters: Waiter[] = [];
  #largeCount = 0;

  get length(): number {
    return this.#waiters.length;
  }

  add(waiter: Waiter): void {
    this.#waiters.push(waiter);
    if (waiter.isLarge) this.#largeCount += 1;
  }

  /** Returns false if the waiter is no longer in the queue. */
  remove(waiter: Waiter): boolean {
    const index = this.#waiters.indexOf(waiter);
    if (index < 0) return false;
    this.#waiters.splice(index, 1);
    if (waiter.isLarge) this.#largeCount -= 1;
    return true;
  }

  /** Returns the waiter to serve next. `fitsShare` says whether a large waiter fits within the memory limit for large requests. */
  next(fitsShare: (waiter: Waiter) => boolean): Waiter | undefined {
    const first = this.#waiters[0];
    if (first === undefined || this.#largeCount === 0) return first;
    const firstLarge = first.isLarge ? first : this.#waiters.find(({ isLarge }) => isLarge);
    return firstLarge === undefined || fitsShare(firstLarge) ? first : this.#waiters.find(({ isLarge }) => !isLarge);
  }

  /**
   * Returns whether a new request may skip the queue. Any request may if the queue is empty. A small request also may if all waiters are
   * large, and are blocked by the memory limit for large requests.
   */
  letsPass(isLarge: boolean, fitsShare: (waiter: Waiter) => boolean): boolean {
    return this.#waiters.length === 0 || (!isLarge && this.next(fitsShare) === undefined);
  }

  /** Empties the queue, and returns all waiters. */
  clear(): readonly Waiter[] {
    this.#largeCount = 0;
    return this.#waiters.splice(0);
  }
}
