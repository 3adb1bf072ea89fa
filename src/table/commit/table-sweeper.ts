/**
 * Expires the snapshots and deletes the unused files of one Iceberg table once an hour (`Tables.maintain`). The minute within the hour is a
 * hash of the topic's id. That spreads the tables over the hour. It also lets a broker that takes over a table keep the same schedule,
 * without the schedule being stored.
 */
import type { TimerHandle } from "../../base/clock.ts";
import { keepTrouble, type Trouble } from "../../base/trouble.ts";
import type { Lifetimes, TableVersion } from "../iceberg/tables.ts";
import type { CommitPorts } from "./commit-ports.ts";
import { type SharedLimits, withPermit } from "./shared-limits.ts";

const HOUR_MS = 3_600_000;
/**
 * Both constants are fractions of the maintenance period, which is normally an hour. A broker that takes over a table less than `CATCH_UP`
 * (1 minute) after the scheduled time runs the maintenance at once, because the previous broker may have been interrupted. `RETRY` (10
 * minutes) is the delay after a retryable failure.
 */
const CATCH_UP = 1 / 60;
const RETRY = 1 / 6;
/** The delay until the maintenance is tried again if the table is not loaded or is stopped. */
const OPEN_WAIT_MS = 5_000;

export interface SweptTable {
  /** Returns the loaded version of the table, or undefined if the table is not loaded or is stopped. */
  getVersion(): TableVersion | undefined;
  getLifetimes(): Lifetimes;
  onEnd(trouble: Trouble | undefined): void;
}

export class TableSweeper {
  readonly #ports: CommitPorts;
  readonly #permits: SharedLimits;
  readonly #table: SweptTable;
  readonly #signal: AbortSignal;
  readonly #periodMs: number;
  readonly #phaseMs: number;
  #timer: TimerHandle | undefined;

  /** The sweeper stops when `signal` aborts. The signal's reason is a Trouble. */
  constructor(ports: CommitPorts, permits: SharedLimits, topicId: string, table: SweptTable, signal: AbortSignal) {
    this.#ports = ports;
    this.#permits = permits;
    this.#table = table;
    this.#signal = signal;
    this.#periodMs = ports.tableSweepMs ?? HOUR_MS;
    this.#phaseMs = Bun.hash.crc32(topicId) % this.#periodMs;
    signal.addEventListener("abort", () => this.#timer?.cancel(), { once: true });
    const leftMs = this.#findLeftMs();
    this.#schedule(leftMs > (1 - CATCH_UP) * this.#periodMs ? 0 : leftMs);
  }

  #findLeftMs(): number {
    return this.#periodMs - ((this.#ports.clock.wallMs() + this.#phaseMs) % this.#periodMs);
  }

  #schedule(delayMs: number): void {
    if (!this.#signal.aborted) this.#timer = this.#ports.clock.schedule(delayMs, () => this.#run().catch(this.#ports.onBug));
  }

  async #run(): Promise<void> {
    const known = this.#table.getVersion();
    if (known === undefined) return this.#schedule(OPEN_WAIT_MS);
    const trouble = await withPermit(this.#permits.sweeps, this.#signal, () => this.#maintain(known)).catch(keepTrouble);
    if (this.#signal.aborted) return;
    this.#table.onEnd(trouble);
    const [leftMs, periodMs] = [this.#findLeftMs(), this.#periodMs];
    // The timer may have fired slightly early, so that the scheduled time of this run is still ahead. Skip that time, or the table's
    // maintenance would run twice in a row.
    const nextMs = leftMs < CATCH_UP * periodMs ? leftMs + periodMs : leftMs;
    this.#schedule(trouble?.retryable ? Math.min(RETRY * periodMs, nextMs) : nextMs);
  }

  /**
   * Expires the table's old snapshots and deletes its unused files. It reloads the table first, because the version in memory may be an
   * hour old if the table is idle.
   */
  async #maintain({ name, uuid }: TableVersion): Promise<undefined> {
    const { tables, home } = this.#ports;
    const version = await tables.load(name);
    if (version?.uuid === uuid && version.origin?.home === home) await tables.maintain(version, this.#table.getLifetimes(), this.#signal);
  }
}
