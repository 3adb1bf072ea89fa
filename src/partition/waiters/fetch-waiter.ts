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
export interface WaiterPlace {
  /** Undefined: it has left. */
  waiter: FetchWaiter | undefined;
  previous: WaiterPlace | undefined;
  /** It stays when the waiter leaves, so that a walk can go on from here. */
  next: WaiterPlace | undefined;
}

/**
 * The fetches that wait for a log, in the order of their arrival. It is a linked list, because a fetch without a session joins and leaves
 * the list of each of its partitions for every response. A Set would rebuild its table all the time.
 */
export class WaiterList {
  #first: WaiterPlace | undefined;
  #last: WaiterPlace | undefined;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  add(waiter: FetchWaiter): WaiterPlace {
    const place = { waiter, previous: this.#last, next: undefined };
    if (this.#last === undefined) this.#first = place;
    else this.#last.next = place;
    this.#last = place;
    this.#size += 1;
    return place;
  }

  remove(place: WaiterPlace): void {
    assert(place.waiter !== undefined, "a waiter leaves a list once");
    const { previous, next } = place;
    if (previous === undefined) this.#first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
    place.waiter = undefined;
    place.previous = undefined;
    this.#size -= 1;
  }

  /** `visit` may remove any waiter, which is then not visited. One that it adds may or may not be visited. */
  forEach(visit: (waiter: FetchWaiter) => void): void {
    for (let place = this.#first; place !== undefined; place = place.next) if (place.waiter !== undefined) visit(place.waiter);
  }
}
