/**
 * The interface through which a `PartitionLog` wakes a waiting fetch. `fetch-waiters.ts` and the partitions of fetch sessions implement it.
 * A log has its waiters in a `WaiterList`.
 */
import { assert } from "../../base/assert.ts";

export interface FetchWaiter {
  /** It waits for what lies below the last stable offset. */
  readonly isReadCommitted: boolean;
  /** `sizeBytes` became readable in a partition it waits on. */
  addBytes(sizeBytes: number): void;
  /** A change that ends no wait: only the high watermark has risen, or the log is being handed over. */
  noteChange?(): void;
  /** Something else changed: look again. */
  wake(): void;
}

/** A waiter's place in one list. Only the list reads its fields. */
export interface WaiterPlace<Waiter = FetchWaiter> {
  /** Undefined: it has left. */
  waiter: Waiter | undefined;
  previous: WaiterPlace<Waiter> | undefined;
  /** It stays when the waiter leaves during a walk, so that the walk can go on from here. */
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
    // A place in the collector's old generation would keep all later ones alive.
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
