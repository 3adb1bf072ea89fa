/** A FIFO queue of waiters for memory. Small ones overtake only while the first large one waits for the share that large ones may use. */
export interface Waiting {
  readonly isLarge: boolean;
}

export class WaitingLine<Waiter extends Waiting> {
  readonly #waiters: Waiter[] = [];
  #largeCount = 0;

  get length(): number {
    return this.#waiters.length;
  }

  add(waiter: Waiter): void {
    this.#waiters.push(waiter);
    if (waiter.isLarge) this.#largeCount += 1;
  }

  /** False when it does not wait any more. */
  remove(waiter: Waiter): boolean {
    const index = this.#waiters.indexOf(waiter);
    if (index < 0) return false;
    this.#waiters.splice(index, 1);
    if (waiter.isLarge) this.#largeCount -= 1;
    return true;
  }

  /** Whose turn it is. `fitsShare`: of a large one. */
  next(fitsShare: (waiter: Waiter) => boolean): Waiter | undefined {
    const first = this.#waiters[0];
    if (first === undefined || this.#largeCount === 0) return first;
    const firstLarge = first.isLarge ? first : this.#waiters.find(({ isLarge }) => isLarge);
    return firstLarge === undefined || fitsShare(firstLarge) ? first : this.#waiters.find(({ isLarge }) => !isLarge);
  }

  /** Whether a newcomer would overtake nobody whose turn it is. */
  letsPass(isLarge: boolean, fitsShare: (waiter: Waiter) => boolean): boolean {
    return this.#waiters.length === 0 || (!isLarge && this.next(fitsShare) === undefined);
  }

  /** All, who then wait no more. */
  clear(): readonly Waiter[] {
    this.#largeCount = 0;
    return this.#waiters.splice(0);
  }
}
