/** Tracks the writes to one remote WAL replica: up to where it has all commits, for how long it has stalled, and whether it has failed. */
import { assert } from "../../../base/assert.ts";
import type { Clock } from "../../../base/clock.ts";
import { Trouble } from "../../../base/trouble.ts";
import type { Histogram } from "../../../telemetry/telemetry.ts";
import type { Lsn } from "../../types.ts";
import type { WalHeader } from "../wal-format.ts";
import type { SideCommit, WalSide } from "./wal-side.ts";

export interface SideStatus {
  readonly side: WalSide;
  /** For how long the replica has had an unanswered write while no byte has moved. It is 0 if no write is outstanding. */
  readonly stallMs: number;
  /** The time since the replica last confirmed a write. It is Infinity if the replica has confirmed none. */
  readonly sinceAnswerMs: number;
  /** The error with which the replica has failed or was closed. Once it is set, nothing more is sent to the replica. */
  readonly failure: Trouble | undefined;
}

export interface SideFeedOptions {
  readonly side: WalSide;
  /** The WAL position (LSN) of the first data that the replica will receive. */
  readonly firstLsn: Lsn;
  readonly clock: Clock;
  readonly writeSeconds: Histogram;
  /** Is called when the LSN up to which the replica has all commits (`durableLsn`) has risen. */
  readonly onProgress: () => void;
  readonly onFailed: (feed: SideFeed, trouble: Trouble) => void;
}

export class SideFeed implements SideStatus {
  readonly side: WalSide;
  readonly #options: SideFeedOptions;
  /**
   * The commits that are durable on the replica while an earlier commit is not yet. It maps the start position (LSN) of each commit to its
   * end.
   */
  readonly #ahead = new Map<Lsn, Lsn>();
  #sentLsn: Lsn;
  #durableLsn: Lsn;
  #isBeginning = false;
  #progressMs = 0;
  #answeredMs = Number.NEGATIVE_INFINITY;
  #failure: Trouble | undefined;
  #wake: (() => void) | undefined;

  constructor(options: SideFeedOptions) {
    this.side = options.side;
    this.#options = options;
    this.#sentLsn = options.firstLsn;
    this.#durableLsn = options.firstLsn;
    this.side.onFailed?.((trouble) => this.fail(trouble));
  }

  /** The WAL position (LSN) up to which data was sent to the replica. The replica may not have stored it yet. */
  get sentLsn(): Lsn {
    return this.#sentLsn;
  }

  /** The LSN below which the replica has stored every commit durably. */
  get durableLsn(): Lsn {
    return this.#durableLsn;
  }

  get stallMs(): number {
    const owedMs = this.#isBeginning || this.#durableLsn < this.#sentLsn ? this.#options.clock.monotonicMs() - this.#progressMs : 0;
    return owedMs === 0 ? 0 : Math.min(owedMs, this.side.silentMs ?? owedMs);
  }

  get sinceAnswerMs(): number {
    return this.#options.clock.monotonicMs() - this.#answeredMs;
  }

  get failure(): Trouble | undefined {
    return this.#failure;
  }

  /** Writes the replica's header, and resolves when it is durable. Rejects if the replica fails first. */
  begin(header: WalHeader): Promise<void> {
    this.#isBeginning = true;
    this.#progressMs = this.#options.clock.monotonicMs();
    this.side.begin(header).then(() => {
      this.#isBeginning = false;
      this.#wake?.();
    }, this.#onRejected);
    return this.until(() => !this.#isBeginning);
  }

  write(commit: SideCommit): void {
    assert(commit.lsn === this.#sentLsn, "a commit does not follow the last one of its side", commit.lsn, this.#sentLsn);
    assert(!this.#isBeginning, "a commit is sent before the header of its side is durable", commit.lsn);
    const sentMs = this.#options.clock.monotonicMs();
    if (this.#durableLsn === this.#sentLsn) this.#progressMs = sentMs;
    this.#sentLsn = commit.endLsn;
    if (this.#failure === undefined) this.side.write(commit).then(() => this.#noteDurable(commit, sentMs), this.#onRejected);
  }

  /**
   * Resolves when `isMet` returns true, which is tested each time the replica makes progress. Rejects if the replica fails. Only one caller
   * may wait at a time.
   */
  async until(isMet: () => boolean): Promise<void> {
    while (this.#failure === undefined && !isMet()) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    if (this.#failure !== undefined) throw this.#failure;
  }

  fail(trouble: Trouble): void {
    if (this.#failure !== undefined) return;
    this.#failure = trouble;
    this.#wake?.();
    this.#options.onFailed(this, trouble);
  }

  /**
   * Closes the remote replica of the WAL. The buffers that were passed to its `write` are not read any more. Responses that arrive later
   * are ignored.
   */
  close(): void {
    this.#failure ??= new Trouble({ code: "wal-closed", message: `${this.side.description} is closed`, retryable: true });
    this.#wake?.();
    this.side.close();
  }

  readonly #onRejected = (error: unknown): void => {
    if (!(error instanceof Trouble)) throw error;
    this.fail(error);
  };

  #noteDurable({ lsn, endLsn }: SideCommit, sentMs: number): void {
    if (this.#failure !== undefined) return;
    const nowMs = this.#options.clock.monotonicMs();
    this.#options.writeSeconds.observe((nowMs - sentMs) / 1000);
    this.#answeredMs = nowMs;
    assert(lsn >= this.#durableLsn && endLsn <= this.#sentLsn, "a side confirms a commit that is not in flight", lsn, this.#durableLsn);
    this.#ahead.set(lsn, endLsn);
    if (lsn !== this.#durableLsn) return;
    for (let next = this.#ahead.get(lsn); next !== undefined; next = this.#ahead.get(this.#durableLsn)) {
      this.#ahead.delete(this.#durableLsn);
      this.#durableLsn = next;
    }
    this.#progressMs = nowMs;
    this.#wake?.();
    this.#options.onProgress();
  }
}
