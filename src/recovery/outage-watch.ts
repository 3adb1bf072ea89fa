/**
 * Makes the recovery of a failed broker release the WAL during an outage of the object store. It cannot finish then, and the broker needs
 * its WAL if it restarts. Slow uploads do not tell an outage from a large backlog, so a small probe object is written meanwhile.
 */

import type { TimerHandle } from "../base/clock.ts";
import { PeriodicTasks } from "../base/periodic.ts";
import { Trouble } from "../base/trouble.ts";
import type { World } from "../broker/world.ts";
import type { ObjectStore } from "../objectstore/object-store.ts";
import { probeConditionalWrites } from "../objectstore/probe-store.ts";

export const STORE_STALLED = "store-stalled";

/** Most evacuations have ended before the first probe. */
const PROBE_EVERY_MS = 2_000;
/** Well below the default of `drain.timeout.ms`, which is how long a start waits for its WAL. */
const OUTAGE_MS = 15_000;

export class OutageWatch {
  readonly #store: ObjectStore;
  readonly #world: Pick<World, "clock" | "random" | "onBug">;
  readonly #outage = new AbortController();
  readonly #stalled = Promise.withResolvers<never>();
  readonly #tasks: PeriodicTasks;
  #limit: TimerHandle | undefined;

  /** `store`: the cluster's folder. */
  constructor(store: ObjectStore, world: Pick<World, "clock" | "random" | "onBug">) {
    this.#store = store;
    this.#world = world;
    this.#tasks = new PeriodicTasks(world);
    this.#stalled.promise.catch(() => undefined);
    this.#extendLimit();
    this.#tasks.every(PROBE_EVERY_MS, () => this.#probe());
  }

  /** Aborts with Trouble STORE_STALLED. */
  get signal(): AbortSignal {
    return this.#outage.signal;
  }

  /** Rejects at the same moment. */
  get stalled(): Promise<never> {
    return this.#stalled.promise;
  }

  close(): void {
    this.#limit?.cancel();
    this.#tasks.close();
  }

  #extendLimit(): void {
    this.#limit?.cancel();
    this.#limit = this.#world.clock.schedule(OUTAGE_MS, () => {
      const message = `${this.#store.description} has not accepted a write for ${OUTAGE_MS} ms`;
      const trouble = new Trouble({ code: STORE_STALLED, message, retryable: true });
      this.close();
      this.#stalled.reject(trouble);
      this.#outage.abort(trouble);
    });
  }

  async #probe(): Promise<void> {
    try {
      await probeConditionalWrites(this.#store, this.#world.random);
      if (!this.#tasks.isClosed) this.#extendLimit();
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
    }
  }
}
