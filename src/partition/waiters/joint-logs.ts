/**
 * Lets fetches that wait for the same set of partition logs share one waiter list. Each fetch then registers once, and not with every log.
 */
import { type FetchWaiter, WaiterList, type WaiterPlace } from "./fetch-waiter.ts";
import type { Awaitable } from "./fetch-waiters.ts";

export class JointLogs implements Awaitable, FetchWaiter {
  readonly waiters = new WaiterList();
  /** The isolation level, which all of its waiters share. */
  readonly isReadCommitted: boolean;
  readonly #logs: readonly Awaitable[];
  /** This object's entries in the waiter lists of its logs, in the order of `#logs`. It is undefined while no fetch waits on it. */
  #places: readonly WaiterPlace[] | undefined;

  constructor(logs: readonly Awaitable[], isReadCommitted: boolean) {
    this.#logs = logs;
    this.isReadCommitted = isReadCommitted;
  }

  /**
   * Subscribes to the logs while any fetch waits on this object, and unsubscribes when none does. Call it after adding or removing a
   * waiter.
   */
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
