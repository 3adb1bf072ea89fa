/**
 * Detects an outage of the object store during the recovery of a failed broker, and makes the recovery release that broker's WAL. The
 * recovery cannot finish during an outage, and the broker needs its WAL if it restarts. Slow uploads do not prove an outage, because the
 * backlog may just be large. So the watch writes a small test object.
 */

import type { TimerHandle } from "../base/clock.ts";
import { PeriodicTasks } from "../base/periodic.ts";
import { Trouble } from "../base/trouble.ts";
import type { World } from "../broker/world.ts";
import type { ObjectStore } from "../objectstore/object-store.ts";
import { probeConditionalWrites } from "../objectstore/probe-store.ts";

export const STORE_STALLED = "store-stalled";

/**
 * During a failover, a small test object is written at this interval to detect an outage of the object store. Most failovers take less than
 * one interval, and so write none.
 */
const PROBE_EVERY_MS = 2_000;
/**
 * A failover holds a lock on the failed broker's WAL. It releases the lock after this long without a successful write to the object store.
 * If the failed broker restarts, it waits at most `drain.timeout.ms` for the lock. So this time is well below that setting's default.
 */
const OUTAGE_MS = 15_000;

export class OutageWatch {
  readonly #store: ObjectStore;
  readonly #world: Pick<World, "clock" | "random" | "onBug">;
  readonly #outage = new AbortController();
  readonly #stalled = Promise.withResolvers<never>();
  readonly #tasks: PeriodicTasks;
  #limit: TimerHandle | undefined;

  /** `store` is the object store, scoped to the cluster's prefix. */
  constructor(store: ObjectStore, world: Pick<World, "clock" | "random" | "onBug">) {
    this.#store = store;
    this.#world = world;
    this.#tasks = new PeriodicTasks(world);
    this.#stalled.promise.catch(() => undefined);
    this.#extendLimit();
    this.#tasks.every(PROBE_EVERY_MS, () => this.#probe());
  }

  /** This signal aborts with Trouble STORE_STALLED when the object store has accepted no write for 15 s. */
  get signal(): AbortSignal {
    return this.#outage.signal;
  }

  /** This promise rejects with Trouble STORE_STALLED when the object store has accepted no write for 15 s. */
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
