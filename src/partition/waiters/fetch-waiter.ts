/**
 * The interface through which a `PartitionLog` wakes a waiting fetch. `fetch-waiters.ts` and the partitions of fetch sessions implement it.
 * A log has its waiters in a `WaiterList`.
 */
import { assert } from "../../base/assert.ts";

export interface FetchWaiter {
  /** True if the fetch waits only for records below the last stable offset. */
  readonly isReadCommitted: boolean;
  /** Called when `sizeBytes` have become readable in a partition that the fetch waits for. */
  addBytes(sizeBytes: number): void;
  /**
   * Called for a change that does not end the fetch's wait. Either the high watermark has risen while the last stable offset has not, or
   * the partition is moving to another leader.
   */
  noteChange?(): void;
  /** Called when the fetch must check its partitions again, because of a change that `addBytes` and `noteChange` do not cover. */
  wake(): void;
}

/** A node of the doubly linked list of fetches that wait for a log. Only `WaiterList` reads its fields. */
export interface WaiterPlace<Waiter = FetchWaiter> {
  /** The waiting fetch, or undefined once it has been removed from the list. */
  waiter: Waiter | undefined;
  previous: WaiterPlace<Waiter> | undefined;
  /** This link is kept if the waiter is removed during an iteration, so that the iteration can continue from here. */
  next: WaiterPlace<Waiter> | undefined;
}

/**
 * The fetches that wait for a log, in the order of their arrival. It is a linked list, because a fetch without a session joins and leaves
 * the list of each of its partitions for every response. A Set would rebuild its table all the time.
 */
export class WaiterList<Waiter = FetchWaiter> {
  #first: WaiterPlace<Waiter> | undefined;
  #last: WaiterPlace<Waiter> | undefined;
  #size = 0;
  #walkCount = 0;

  get size(): number {
    return this.#size;
  }

  add(waiter: Waiter): WaiterPlace<Waiter> {
    const place = { waiter, previous: this.#last, next: undefined };
    if (this.#last === undefined) this.#first = place;
    else this.#last.next = place;
    this.#last = place;
    this.#size += 1;
    return place;
  }

  remove(place: WaiterPlace<Waiter>): void {
    assert(place.waiter !== undefined, "a waiter leaves a list once");
    const { previous, next } = place;
    if (previous === undefined) this.#first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
    place.waiter = undefined;
    place.previous = undefined;
    // The removed node's `next` is cleared, unless an iteration in progress needs it. A removed node in the garbage collector's old
    // generation would otherwise keep all later nodes alive.
    if (this.#walkCount === 0) place.next = undefined;
    this.#size -= 1;
  }

  /** `visit` may remove any waiter, which is then not visited. One that it adds may or may not be visited. */
  forEach(visit: (waiter: Waiter) => void): void {
    this.#walkCount += 1;
    for (let place = this.#first; place !== undefined; place = place.next) if (place.waiter !== undefined) visit(place.waiter);
    this.#walkCount -= 1;
  }
}
