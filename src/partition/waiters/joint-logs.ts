/** Several logs as one, for fetches that wait for the same logs. Each then needs a place in one list, and not in that of every log. */
import { type FetchWaiter, WaiterList, type WaiterPlace } from "./fetch-waiter.ts";
import type { Awaitable } from "./fetch-waiters.ts";

export class JointLogs implements Awaitable, FetchWaiter {
  readonly waiters = new WaiterList();
  /** The same for all of its waiters. */
  readonly isReadCommitted: boolean;
  readonly #logs: readonly Awaitable[];
  /** In the order of `#logs`. Undefined: it is in none of their lists. */
  #places: readonly WaiterPlace[] | undefined;

  constructor(logs: readonly Awaitable[], isReadCommitted: boolean) {
    this.#logs = logs;
    this.isReadCommitted = isReadCommitted;
  }

  /** Call it after a waiter has come or left. It is in the lists of the logs while it has waiters. */
  follow(): void {
    if (this.waiters.size > 0) this.#places ??= this.#logs.map((log) => log.waiters.add(this));
    else {
      this.#places?.forEach((place, index) => void this.#logs[index]!.waiters.remove(place));
      this.#places = undefined;
    }
  }

  addBytes(sizeBytes: number): void {
    this.waiters.forEach((waiter) => void waiter.addBytes(sizeBytes));
  }

  wake(): void {
    this.waiters.forEach((waiter) => void waiter.wake());
  }
}
