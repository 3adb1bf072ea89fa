/**
 * Detects that a bucket has lost a WAL replica, as can happen in the outage of a zone. PUTs still succeed then, but a failover rejects a
 * replica whose header object is missing. So the header is checked within a second of each write. Acknowledgements do not wait for that
 * check.
 *
 * If the header is gone, a WAL that can switch replicas does so. Any other WAL writes the header again, but only after it has uploaded
 * everything that the bucket may have lost. For example, the loss is noticed when objects up to LSN 500 were sent. The header is rewritten
 * once everything below 500 is in segment objects. If it were rewritten sooner, a failover would mistake the remaining objects for the
 * complete replica.
 */
import { type PeriodicOptions, type PeriodicTask, PeriodicTasks } from "../../../base/periodic.ts";
import { ignoreTrouble, Trouble } from "../../../base/trouble.ts";
import type { ObjectStore } from "../../../objectstore/object-store.ts";
import type { Logger } from "../../../telemetry/telemetry.ts";

export interface HeaderWatchOptions extends PeriodicOptions {
  readonly store: ObjectStore;
  /** The key of the object that holds the WAL replica's header. The object must exist already, and `bytes` is its content. */
  readonly key: string;
  readonly bytes: Uint8Array;
  /** The WAL position (LSN) at which the replica's data begins. */
  readonly firstLsn: number;
  /** The name of the WAL replica in log and error messages. */
  readonly description: string;
  /**
   * If true, a check that the bucket still has the WAL replica's header object also runs once a minute while nothing is written. It is
   * false for the cluster's main bucket, which other health checks cover.
   */
  readonly checksWhenIdle: boolean;
  /**
   * Reads the metadata log, and rejects if a failover has fenced this broker. It is called when the header object of this broker's WAL
   * replica is missing from the bucket. A failover is one possible cause, because the controller deletes the header of a recovered WAL.
   */
  readonly confirmByLog: () => Promise<void>;
  /**
   * Called when the header object of the WAL's replica has vanished from the bucket. A failover cannot use a replica without its header, so
   * the callback switches the WAL to a new replica. It is undefined if the WAL cannot switch.
   */
  readonly onLost: ((trouble: Trouble) => void) | undefined;
  readonly logger: Logger;
}

const BUSY_PAUSE_MS = 1_000;
const IDLE_PAUSE_MS = 60_000;
const CALL = { deadlineMs: 5_000, isSingleAttempt: true };

export class HeaderWatch {
  readonly #options: HeaderWatchOptions;
  readonly #tasks: PeriodicTasks;
  readonly #checks: PeriodicTask;
  #writtenLsn: number;
  #trimmedLsn: number;
  #checkedMs = Number.NEGATIVE_INFINITY;
  /**
   * True if it is time to check that the bucket still has the WAL replica's header object. That is so after each write to the replica, and
   * after a check that failed.
   */
  #isDue = false;
  /**
   * How far the WAL replica had been written, as a log sequence number, when its header object was found missing from the bucket. The
   * bucket may also have lost any WAL object below that position. The field is undefined while the header is not known to be missing.
   */
  #lostBelowLsn: number | undefined;

  constructor(options: HeaderWatchOptions) {
    this.#options = options;
    this.#writtenLsn = options.firstLsn;
    this.#trimmedLsn = options.firstLsn;
    this.#tasks = new PeriodicTasks(options);
    this.#checks = this.#tasks.every(
      () => this.#getPauseMs(),
      (signal) => this.#check(signal).catch((error: unknown) => this.#noteFailure(error)),
    );
  }

  /**
   * Records that the WAL's replica in the bucket is written up to the position `endLsn`. Call it before the PUT of the object that ends
   * there.
   */
  noteSent(endLsn: number): void {
    this.#writtenLsn = endLsn;
  }

  noteCreated(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    this.#checks.reschedule();
  }

  noteTrimmed(lsn: number): void {
    this.#trimmedLsn = lsn;
  }

  close(): void {
    this.#tasks.close();
  }

  #getPauseMs(): number | undefined {
    const { clock, checksWhenIdle } = this.#options;
    if (this.#isDue || this.#lostBelowLsn !== undefined) return Math.max(0, this.#checkedMs + BUSY_PAUSE_MS - clock.monotonicMs());
    return checksWhenIdle ? IDLE_PAUSE_MS : undefined;
  }

  async #check(signal: AbortSignal): Promise<void> {
    const { store, key, bytes, description, confirmByLog, onLost, clock, logger } = this.#options;
    this.#checkedMs = clock.monotonicMs();
    this.#isDue = false;
    if (this.#lostBelowLsn === undefined) {
      if ((await store.head(key, { ...CALL, signal })) !== undefined) return;
      await confirmByLog();
      if (signal.aborted) return;
      const message = `${description} has lost its header, so no failover can recover the WAL from it`;
      const remedy = "check that the bucket keeps its objects, and that no lifecycle rule covers wal/";
      const next = onLost === undefined ? "it is written again after the next upload" : "the WAL switches to a new replica";
      logger.error("wal.side-lost", `${message}; ${next}`, { key, remedy });
      if (onLost !== undefined) {
        this.close();
        onLost(new Trouble({ code: "wal-side-lost", message, remedy, retryable: true }));
        return;
      }
      this.#lostBelowLsn = this.#writtenLsn;
    }
    if (this.#trimmedLsn < this.#lostBelowLsn) return;
    await confirmByLog();
    await store.createOnce(key, bytes, { ...CALL, signal });
    this.#lostBelowLsn = undefined;
  }

  /**
   * Schedules a retry after the check for the WAL replica's header object has failed. Nothing is logged, because the WAL's own PUTs already
   * report an outage of the bucket.
   */
  #noteFailure(error: unknown): void {
    if (this.#tasks.isClosed) return;
    ignoreTrouble(error);
    this.#isDue = true;
  }
}
