/**
 * Deletes the objects of a WAL replica once their records are in segment objects. Keys whose deletion has failed are not kept in memory,
 * because a bucket may reject deletions for days. A listing finds them again.
 *
 * A fence (the empty object that blocks an old broker's next PUT) is never deleted. Objects that remain when the replica is closed are
 * deleted by the controller (`controller/gc/wal-sweep.ts`).
 */
import { assert } from "../../../base/assert.ts";
import { type PeriodicOptions, type PeriodicTask, PeriodicTasks } from "../../../base/periodic.ts";
import { keepTrouble } from "../../../base/trouble.ts";
import { listWholeFolder, type ObjectStore } from "../../../objectstore/object-store.ts";
import type { Logger } from "../../../telemetry/telemetry.ts";
import type { Lsn } from "../../types.ts";
import { isFence, parseSideKey } from "./bucket-keys.ts";

export interface BucketTrimmerOptions extends PeriodicOptions {
  readonly store: ObjectStore;
  /** The key prefix under which the WAL replica's objects are stored in the bucket. */
  readonly folder: string;
  readonly logger: Logger;
}

export interface StoredObject {
  readonly key: string;
  readonly endLsn: Lsn;
  /**
   * True if a delayed duplicate of this WAL object's PUT may still arrive, and recreate the object after its deletion. The object is then
   * deleted a second time, by the next call of `trim`.
   */
  readonly hasLateCopies: boolean;
}

/**
 * The most keys in one delete request. The AWS SDK builds the request's XML synchronously, which delays acknowledgements. That takes 10 ms
 * for 1,000 keys.
 */
const KEYS_PER_REQUEST = 100;
const RETRY_AFTER_MS = 10_000;
const REPORT_EVERY_MS = 60_000;

export class BucketTrimmer {
  readonly #options: BucketTrimmerOptions;
  readonly #tasks: PeriodicTasks;
  readonly #retries: PeriodicTask;
  #stored: StoredObject[] = [];
  /**
   * The keys of WAL objects that the last call of `trim` deleted, and that the next call deletes again. A delayed duplicate of an object's
   * PUT may have recreated it in between.
   */
  #repeated: readonly string[] = [];
  #trimmedLsn = 0;
  /** The time to wait before the deletion of unneeded WAL objects is retried. It is undefined if no deletion has failed. */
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
    // No WAL object may span the position below which objects are deleted, because recovery begins with the object whose key has exactly
    // that position.
    assert(dead.length === 0 || dead.some(({ endLsn }) => endLsn === lsn), "an object spans the trimmed position", lsn);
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

  /**
   * Lists the WAL replica's objects in the bucket, and deletes those that begin below `#trimmedLsn`. The WAL is uploaded to long-term
   * storage up to that position. No object spans the position, so the deleted ones hold nothing that is still needed.
   */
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

  /**
   * Deletes WAL objects from the bucket, many per request. Returns false if some could not be deleted. If a whole request fails, no further
   * request is sent.
   */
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
