/**
 * Deletes the objects of a side that lie below the WAL's committed position.
 *
 * Invariant: only keys that this owner has created are deleted, so a fence never is. What is left is swept when the WAL is retired.
 */
import type { Clock } from "../../../base/clock.ts";
import { Trouble } from "../../../base/trouble.ts";
import type { KeptObject, ObjectStore } from "../../../objectstore/object-store.ts";
import type { Logger } from "../../../telemetry/telemetry.ts";
import type { Lsn } from "../../types.ts";

export interface BucketTrimmerOptions {
  readonly store: ObjectStore;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly onBug: (error: unknown) => void;
}

export interface StoredObject {
  readonly key: string;
  readonly endLsn: Lsn;
  /** As in `CreatedObject`. The key is deleted again with the next trim. */
  readonly hasLateCopies: boolean;
}

/** The SDK writes the XML of a request in one turn of the event loop, which acknowledgements wait for. 1,000 keys take 10 ms. */
const KEYS_PER_REQUEST = 100;
const MAX_REPEATED_KEYS = 500;
const REPORT_EVERY_MS = 60_000;

export class BucketTrimmer {
  readonly #options: BucketTrimmerOptions;
  #stored: StoredObject[] = [];
  /** Keys that are deleted again with the next trim. */
  #repeated: string[] = [];
  #reportedMs = Number.NEGATIVE_INFINITY;

  constructor(options: BucketTrimmerOptions) {
    this.#options = options;
  }

  add(object: StoredObject): void {
    this.#stored.push(object);
  }

  trim(lsn: Lsn): void {
    const dead = this.#stored.filter(({ endLsn }) => endLsn <= lsn);
    this.#stored = this.#stored.filter(({ endLsn }) => endLsn > lsn);
    const keys = [...this.#repeated, ...dead.map(({ key }) => key)];
    this.#repeated = [];
    this.#repeat(dead.filter(({ hasLateCopies }) => hasLateCopies).map(({ key }) => key));
    if (keys.length > 0) this.#delete(keys).catch(this.#options.onBug);
  }

  async #delete(keys: readonly string[]): Promise<void> {
    const { clock, logger } = this.#options;
    const kept = await this.#deleteInParts(keys);
    this.#repeat(kept.map(({ key }) => key));
    const trouble = kept[0]?.trouble;
    if (trouble === undefined || clock.monotonicMs() - this.#reportedMs < REPORT_EVERY_MS) return;
    this.#reportedMs = clock.monotonicMs();
    const message = `some trimmed objects of the WAL could not be deleted, the deletion is retried: ${trouble.message}`;
    logger.warn("objects.delete-failed", message, { code: trouble.code, count: kept.length, deleted: keys.length - kept.length });
  }

  /** A request that fails as a whole ends the trim. */
  async #deleteInParts(keys: readonly string[]): Promise<readonly KeptObject[]> {
    const kept: KeptObject[] = [];
    for (let at = 0; at < keys.length; at += KEYS_PER_REQUEST) {
      try {
        kept.push(...(await this.#options.store.delete(keys.slice(at, at + KEYS_PER_REQUEST))));
      } catch (trouble) {
        if (!(trouble instanceof Trouble)) throw trouble;
        return [...kept, ...keys.slice(at).map((key) => ({ key, trouble }))];
      }
    }
    return kept;
  }

  #repeat(keys: readonly string[]): void {
    this.#repeated = [...new Set([...this.#repeated, ...keys])].slice(0, MAX_REPEATED_KEYS);
  }
}
