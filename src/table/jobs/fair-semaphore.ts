/**
 * A semaphore for Iceberg tables. A free permit goes to the waiting table that holds the fewest. Ties go to the table that is first in the
 * queue.
 */
import { abortableWait } from "../../base/waits/abortable-wait.ts";

export class FairSemaphore {
  readonly #places: number;
  readonly #placesOfOne: number;
  /** The waiters of each table, with the tables in queue order. No set is empty. */
  readonly #waiting = new Map<string, Set<() => void>>();
  readonly #held = new Map<string, number>();
  #heldCount = 0;

  constructor(places: number, placesOfOne = places) {
    this.#places = places;
    this.#placesOfOne = placesOfOne;
  }

  get waitingCount(): number {
    return this.#waiting.values().reduce((sum, { size }) => sum + size, 0);
  }

  /** Returns whether another table is waiting, and would get the permit if `table` released one. */
  isWanted(table: string): boolean {
    return this.#waiting.keys().some((other) => other !== table && this.#countHeld(other) < this.#countHeld(table));
  }

  /** Holds a permit until `work` has settled. If `signal` aborts during the wait, it rejects with `signal.reason`. */
  async pass<Result>(table: string, signal: AbortSignal, work: () => Promise<Result>): Promise<Result> {
    await abortableWait(signal, (resolve) => {
      const enter = (): void => resolve();
      this.#waiting.getOrInsertComputed(table, () => new Set()).add(enter);
      this.#admit();
      return () => this.#remove(table, enter);
    });
    try {
      return await work();
    } finally {
      this.#count(table, -1);
      this.#admit();
    }
  }

  #admit(): void {
    while (this.#heldCount < this.#places) {
      let next: string | undefined;
      for (const table of this.#waiting.keys()) {
        if (this.#countHeld(table) < (next === undefined ? this.#placesOfOne : this.#countHeld(next))) next = table;
        if (next !== undefined && this.#countHeld(next) === 0) break;
      }
      if (next === undefined) return;
      const enter = this.#waiting.get(next)!.values().next().value!;
      this.#remove(next, enter);
      this.#count(next, 1);
      enter();
    }
  }

  #remove(table: string, enter: () => void): void {
    const queue = this.#waiting.get(table);
    if (queue?.delete(enter) === true && queue.size === 0) this.#waiting.delete(table);
  }

  #countHeld(table: string): number {
    return this.#held.get(table) ?? 0;
  }

  /** Changes the table's permit count, and moves the table to the end of the queue. */
  #count(table: string, change: number): void {
    const queue = this.#waiting.get(table);
    if (this.#waiting.delete(table)) this.#waiting.set(table, queue!);
    this.#heldCount += change;
    this.#held.set(table, this.#countHeld(table) + change);
    if (this.#countHeld(table) === 0) this.#held.delete(table);
  }
}
