/**
 * The fetches that wait for a log, in the order of their arrival. It is a linked list, because a fetch without a session joins and leaves
 * the list of each of its partitions for every response. A Set would rebuild its table all the time.
 */
import { assert } from "../base/assert.ts";
import type { FetchWaiter } from "./fetch-waiter.ts";

/** A waiter's place in one list. Only the list reads its fields. */
export interface WaiterPlace {
  /** Undefined: it has left. */
  waiter: FetchWaiter | undefined;
  previous: WaiterPlace | undefined;
  /** It stays when the waiter leaves, so that a walk can go on from here. */
  next: WaiterPlace | undefined;
}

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
