/**
 * Deletes the temporary objects that relay records between zones (parcels) a minute after this broker wrote them. `controller/gc/` deletes
 * those that a broker leaves behind.
 */
import type { Clock } from "../../base/clock.ts";
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { type PeriodicTask, PeriodicTasks } from "../../base/periodic.ts";
import { Trouble } from "../../base/trouble.ts";
import { deleteAll, listWholeFolder, type ObjectStore } from "../../objectstore/object-store.ts";
import type { Logger } from "../../telemetry/telemetry.ts";

export interface ParcelBinOptions {
  /** The object store, scoped to the cluster's prefix. */
  readonly store: ObjectStore;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly onBug: (error: unknown) => void;
}

const KEPT_MS = 60_000;
const DELETE_EVERY_MS = 10_000;
/** The maximum number of keys in one delete request. */
const KEYS_AT_ONCE = 1_000;
/**
 * The maximum number of temporary objects that are queued for deletion. If deletions keep failing, the oldest keys are dropped from the
 * queue. Those objects are found again later by listing the folder.
 */
const KEYS_MAX = 100_000;
const LAST_DELETION_MS = 1_000;

export class ParcelBin {
  readonly #options: ParcelBinOptions;
  readonly #tasks: PeriodicTasks;
  readonly #deletions: PeriodicTask;
  /** The time at which each key is deleted, in ascending order. */
  readonly #dueMs = new BoundedMap<string, number>(KEYS_MAX);
  /**
   * The folder of this broker's temporary objects (parcels), if it may hold forgotten ones. It is set when the deletion queue overflows and
   * drops keys. It is cleared when a listing of the folder has found and deleted those objects.
   */
  #forgottenFolder: string | undefined;

  constructor(options: ParcelBinOptions) {
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    this.#deletions = this.#tasks.every(
      () => (this.#dueMs.size === 0 && this.#forgottenFolder === undefined ? undefined : DELETE_EVERY_MS),
      () => this.#deleteDue(options.clock.monotonicMs(), DELETE_EVERY_MS),
    );
  }

  /**
   * Schedules the deletion of a temporary relay object (a parcel) in one minute. Call it before the object's PUT, because a PUT that seems
   * to fail may still create the object.
   */
  add(key: string): void {
    if (this.#dueMs.size === KEYS_MAX) this.#forgottenFolder = key.slice(0, key.lastIndexOf("/") + 1);
    this.#dueMs.set(key, this.#options.clock.monotonicMs() + KEPT_MS);
    this.#deletions.wake();
  }

  stop(): void {
    this.#tasks.close();
  }

  /**
   * Deletes all of this broker's temporary relay objects now, for a shutdown. Those that are not deleted within a second are left to the
   * controller's periodic cleanup of the bucket.
   */
  deleteAll(): Promise<void> {
    return this.#deleteDue(Number.POSITIVE_INFINITY, LAST_DELETION_MS);
  }

  async #deleteForgotten(endMs: number, deadlineMs: number): Promise<void> {
    const { store, clock } = this.#options;
    if (this.#forgottenFolder === undefined) return;
    for await (const objects of listWholeFolder(store, this.#forgottenFolder, { deadlineMs })) {
      if (clock.monotonicMs() >= endMs) return;
      const keys = objects.map(({ key }) => key).filter((key) => !this.#dueMs.has(key));
      if (keys.length > 0) await deleteAll(store, keys, { deadlineMs });
    }
    this.#forgottenFolder = undefined;
  }

  async #deleteDue(byMs: number, withinMs: number): Promise<void> {
    const { store, clock, logger } = this.#options;
    const endMs = clock.monotonicMs() + withinMs;
    const due: string[] = [];
    for (const [key, dueMs] of this.#dueMs) {
      if (dueMs > byMs) break;
      due.push(key);
    }
    try {
      while (due.length > 0 && clock.monotonicMs() < endMs) {
        const keys = due.splice(0, KEYS_AT_ONCE);
        const kept = await store.delete(keys, { deadlineMs: withinMs });
        const left = new Set(kept.map(({ key }) => key));
        for (const key of keys) if (!left.has(key)) this.#dueMs.delete(key);
        if (kept[0] !== undefined) throw kept[0].trouble;
      }
      if (due.length === 0) await this.#deleteForgotten(endMs, withinMs);
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      logger.warn(
        "objects.delete-failed",
        `temporary objects that relayed records between zones could not be deleted; the deletion is retried: ${error.message}`,
        {
          code: error.code,
        },
      );
    }
  }
}
