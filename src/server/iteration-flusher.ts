/** Batches the responses of one event-loop iteration: one write for each connection, and one deferred call for all of them. */

import type { Clock } from "../base/clock.ts";
import { noteWork } from "../base/work/loop-work.ts";

export interface Flushable {
  flushIteration(): void;
}

export class IterationFlusher {
  readonly #clock: Clock;
  #waiting: Flushable[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Schedules a flush of `connection`, which must not be scheduled already. */
  add(connection: Flushable): void {
    if (this.#waiting.push(connection) === 1) this.#clock.defer(this.#flushAll);
  }

  readonly #flushAll = (): void => {
    noteWork("sending responses");
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const connection of waiting) connection.flushIteration();
  };
}
