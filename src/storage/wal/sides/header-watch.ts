/**
 * Detects that a bucket has lost a WAL replica, as after the outage of a zone. PUTs still succeed there, but no failover accepts a replica
 * without its header. So the header is checked within a second of each write. No acknowledgement waits for that.
 *
 * A WAL that changes sides leaves this one. Any other WAL writes the header again, but only when everything that the bucket may have lost
 * is in segment objects. Otherwise a takeover would take the rest for the whole side.
 */
import { type PeriodicOptions, type PeriodicTask, PeriodicTasks } from "../../../base/periodic.ts";
import { ignoreTrouble, Trouble } from "../../../base/trouble.ts";
import type { ObjectStore } from "../../../objectstore/object-store.ts";
import type { Logger } from "../../../telemetry/telemetry.ts";

export interface HeaderWatchOptions extends PeriodicOptions {
  readonly store: ObjectStore;
  /** The header, which is durable. */
  readonly key: string;
  readonly bytes: Uint8Array;
  /** The LSN of the side's first commit. */
  readonly firstLsn: number;
  /** Names the side, for messages. */
  readonly description: string;
  /** False: only writes cause checks, because other checks watch this bucket. */
  readonly checksWhenIdle: boolean;
  /** Rejects if this broker is fenced. The sweep deletes the header of a WAL that was taken over. */
  readonly confirmByLog: () => Promise<void>;
  /** Undefined: the WAL cannot change sides. */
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
  /** An object was created after the last successful check began. */
  #isDue = false;
  /** While the header is missing: objects below this LSN may be missing too. */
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

  /** Before the PUT of an object that ends there. */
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

  /** The writes report an outage of the bucket. */
  #noteFailure(error: unknown): void {
    if (this.#tasks.isClosed) return;
    ignoreTrouble(error);
    this.#isDue = true;
  }
}
