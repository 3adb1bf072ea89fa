/**
 * Deletes the objects of a WAL replica once their records are in segment objects. Keys whose deletion has failed are not kept in memory,
 * because a bucket may reject deletions for days. A listing finds them again.
 *
 * Invariant: a fence is never deleted. What is left when the side is closed is swept (`controller/gc/wal-sweep.ts`).
 */
import { type PeriodicOptions, type PeriodicTask, PeriodicTasks } from "../../../base/periodic.ts";
import { keepTrouble } from "../../../base/trouble.ts";
import { listWholeFolder, type ObjectStore } from "../../../objectstore/object-store.ts";
import type { Logger } from "../../../telemetry/telemetry.ts";
import type { Lsn } from "../../types.ts";
import { isFence, parseSideKey } from "./bucket-keys.ts";

export interface BucketTrimmerOptions extends PeriodicOptions {
  readonly store: ObjectStore;
  /** From `sidePrefix`. */
  readonly folder: string;
  readonly logger: Logger;
}

export interface StoredObject {
  readonly key: string;
  readonly endLsn: Lsn;
  /** As in `CreatedObject`. The key is deleted again with the next trim. */
  readonly hasLateCopies: boolean;
}

/** The SDK writes the XML of a request in one turn of the event loop, which acknowledgements wait for. 1,000 keys take 10 ms. */
const KEYS_PER_REQUEST = 100;
const RETRY_AFTER_MS = 10_000;
const REPORT_EVERY_MS = 60_000;

export class BucketTrimmer {
  readonly #options: BucketTrimmerOptions;
  readonly #tasks: PeriodicTasks;
  readonly #retries: PeriodicTask;
  #stored: StoredObject[] = [];
  /** Keys of the last trim that are deleted again with the next one. */
  #repeated: readonly string[] = [];
  #trimmedLsn = 0;
  /** Undefined: no deletion has failed. */
  #retryPauseMs: number | undefined;
  #reportedMs = Number.NEGATIVE_INFINITY;

  constructor(options: BucketTrimmerOptions) {
    this.#options = options;
    this.#tasks = new PeriodicTasks(options);
    this.#retries = this.#tasks.every(
      () => this.#retryPauseMs,
      () => this.#deleteLeftovers(),
    );
  }

  add(object: StoredObject): void {
    this.#stored.push(object);
  }

  trim(lsn: Lsn): void {
    const dead = this.#stored.filter(({ endLsn }) => endLsn <= lsn);
    this.#stored = this.#stored.filter(({ endLsn }) => endLsn > lsn);
    this.#trimmedLsn = lsn;
    const keys = [...this.#repeated, ...dead.map(({ key }) => key)];
    this.#repeated = dead.filter(({ hasLateCopies }) => hasLateCopies).map(({ key }) => key);
    this.#delete(keys).catch(this.#options.onBug);
    if (this.#retryPauseMs === undefined) return;
    this.#retryPauseMs = 0;
    this.#retries.reschedule();
  }

  close(): void {
    this.#tasks.close();
  }

  /** No object crosses the committed position, so one that begins below it is dead. */
  async #deleteLeftovers(): Promise<void> {
    const { store, folder } = this.#options;
    this.#retryPauseMs = undefined;
    try {
      for await (const objects of listWholeFolder(store, folder)) {
        const dead = objects.filter((object) => !isFence(object) && (parseSideKey(object.key)?.lsn ?? Infinity) < this.#trimmedLsn);
        if (this.#tasks.isClosed || !(await this.#delete(dead.map(({ key }) => key)))) return;
      }
    } catch (error) {
      this.#noteFailure(error, {});
    }
  }

  /** False: some are left. A request that fails as a whole ends it. */
  async #delete(keys: readonly string[]): Promise<boolean> {
    let deleted = 0;
    let failure: unknown;
    try {
      for (let at = 0; at < keys.length; at += KEYS_PER_REQUEST) {
        const some = keys.slice(at, at + KEYS_PER_REQUEST);
        const kept = await this.#options.store.delete(some);
        deleted += some.length - kept.length;
        failure ??= kept[0]?.trouble;
      }
    } catch (error) {
      failure = error;
    }
    if (failure !== undefined) this.#noteFailure(failure, { count: keys.length - deleted, deleted });
    return failure === undefined;
  }

  #noteFailure(error: unknown, counts: { readonly count?: number; readonly deleted?: number }): void {
    const { clock, logger } = this.#options;
    const { code, message } = keepTrouble(error);
    this.#retryPauseMs = RETRY_AFTER_MS;
    this.#retries.wake();
    if (clock.monotonicMs() - this.#reportedMs < REPORT_EVERY_MS) return;
    this.#reportedMs = clock.monotonicMs();
    const text = `some WAL objects that are no longer needed could not be deleted from the bucket, and the deletion is retried: ${message}`;
    logger.warn("objects.delete-failed", text, { code, ...counts });
  }
}
