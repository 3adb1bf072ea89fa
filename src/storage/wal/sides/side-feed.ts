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
  /** For how long it has owed a response while no byte has moved. 0: it owes none. */
  readonly stallMs: number;
  /** Since it last answered a write. Infinity: it has answered none. */
  readonly sinceAnswerMs: number;
  /** It receives nothing more. */
  readonly failure: Trouble | undefined;
}

export interface SideFeedOptions {
  readonly side: WalSide;
  /** The LSN of the first commit that it will receive. */
  readonly firstLsn: Lsn;
  readonly clock: Clock;
  readonly writeSeconds: Histogram;
  /** `durableLsn` has risen. */
  readonly onProgress: () => void;
  readonly onFailed: (feed: SideFeed, trouble: Trouble) => void;
}

export class SideFeed implements SideStatus {
  readonly side: WalSide;
  readonly #options: SideFeedOptions;
  /** Commits that the side has while an earlier one is missing: LSN -> end LSN. */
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

  /** The end of the last commit that was passed to the side. */
  get sentLsn(): Lsn {
    return this.#sentLsn;
  }

  /** The end of a commit that the side has, with all commits before it. */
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

  /** Makes the header durable. Rejects with the failure. */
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
    const sentMs = this.#options.clock.monotonicMs();
    if (this.#durableLsn === this.#sentLsn) this.#progressMs = sentMs;
    this.#sentLsn = commit.endLsn;
    if (this.#failure === undefined) this.side.write(commit).then(() => this.#noteDurable(commit, sentMs), this.#onRejected);
  }

  /** Resolves when `isMet` holds, which is asked after each progress. Rejects with the failure. There is one waiter at a time. */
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

  /** The side reads no commit's bytes after this call, and its late answers are ignored. */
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
