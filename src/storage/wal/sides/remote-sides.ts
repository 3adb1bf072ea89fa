/**
 * Replicates the WAL: passes each commit to the remote replica (*side*) that the metadata log lists, and switches to another replica.
 *
 * Invariant: every side that the log may list has all commits below `durableLsn`, from the committed position on. Nothing above
 * `durableLsn` is released. A change keeps it in these steps (R5 of `docs/decisions/0017-sides-and-takeovers-between-machines.md`):
 *
 * | Step       | The new side receives                  | Releases wait for | Trims | If the new side fails                       |
 * |------------|----------------------------------------|-------------------|-------|---------------------------------------------|
 * | `copying`  | released commits, from device or ring  | the old side      | wait  | the change ends                             |
 * | `joining`  | the rest, then each commit in the ring | both              | wait  | the change ends                             |
 * | `proposed` | each commit in the ring                | both              | go on | releases wait for a refusal or a new change |
 *
 * A side receives bytes of the ring only while releases wait for it, and it is closed before they stop waiting. So it never reads ring
 * memory that has been reused. When and where to change is decided by `cluster/sides/side-manager.ts`.
 */
import { assert } from "../../../base/assert.ts";
import type { Clock } from "../../../base/clock.ts";
import { Trouble } from "../../../base/trouble.ts";
import type { Histogram, Metrics } from "../../../telemetry/telemetry.ts";
import type { Lsn, WalPosition } from "../../types.ts";
import { WAL_BLOCK_BYTES } from "../wal-device.ts";
import { type CommitSource, readCommits } from "./commit-reader.ts";
import { RingCommits } from "./ring-commits.ts";
import { SideFeed, type SideStatus } from "./side-feed.ts";
import { declareSideMetrics } from "./side-metrics.ts";
import { SIDE_SEALED, type SideCommit, type WalSide } from "./wal-side.ts";

export interface RemoteSidesOptions extends CommitSource {
  /** Its header is durable, and the metadata log lists it. */
  readonly first: WalSide;
  /** The head of the WAL, which holds nothing yet. */
  readonly head: WalPosition;
  /** Another side takes the place of one that fails. */
  readonly changesSides: boolean;
  /** The device keeps no commits. The ring keeps them until `onTrimmed`. */
  readonly isRingOnly?: boolean | undefined;
  readonly clock: Clock;
  readonly metrics: Metrics;
  /** `durableLsn` may have risen. */
  readonly onProgress: () => void;
  /** The device may reuse everything below. */
  readonly onTrimmed: (lsn: Lsn) => void;
  /** The WAL must fail. */
  readonly onFailed: (trouble: Trouble) => void;
}

export type ChangeStep = "copying" | "joining" | "proposed";

export interface ChangeStatus {
  readonly to: SideStatus;
  readonly step: ChangeStep;
}

/** Sends `set-side`, and resolves when its outcome is certain. Returns why it was rejected. */
export type ProposeSide = () => Promise<string | undefined>;

interface Change extends ChangeStatus {
  readonly to: SideFeed;
  step: ChangeStep;
  /** The copy from the device is complete, and the side receives each new commit. */
  isLive: boolean;
}

/** Releases begin to wait for the new side when it lacks only so much of what is released. */
const JOIN_WITHIN_BLOCKS = (1024 * 1024) / WAL_BLOCK_BYTES;
/** The copy reads on only while the new side owes less. This bounds its memory. */
const COPY_WINDOW_BLOCKS = (16 * 1024 * 1024) / WAL_BLOCK_BYTES;
const CONFIRM_WITHIN_MS = 10_000;

export class RemoteSides {
  readonly #options: RemoteSidesOptions;
  readonly #writeSeconds: Histogram;
  /** Submitted and not released, in LSN order. Their bytes are in the ring. */
  readonly #unreleased: SideCommit[] = [];
  /** Undefined: a new side is filled from the device, or there is none. */
  readonly #inRing: RingCommits | undefined;
  /** The cuts above the committed position, in rising order. */
  readonly #cuts = new Set<Lsn>();
  /** One for each open `confirm`. They ask again when the sides that the log may list have changed. */
  readonly #confirmations = new Set<() => void>();
  #listed: SideFeed;
  #change: Change | undefined;
  #committed: WalPosition;
  #trimmedLsn: Lsn;
  #releasedLsn: Lsn;
  #lastNumber: number;
  #isClosed = false;
  #onWrite: ((commit: SideCommit) => void) | undefined;

  constructor(options: RemoteSidesOptions) {
    this.#options = options;
    const getPlace = () => this.#listed.side.listing.place;
    this.#writeSeconds = declareSideMetrics(options.metrics, getPlace, () => this.getStallMs());
    this.#inRing = options.changesSides && options.isRingOnly ? new RingCommits(options.crc32c) : undefined;
    this.#committed = options.head;
    this.#trimmedLsn = options.head.lsn;
    this.#releasedLsn = options.head.lsn;
    this.#lastNumber = options.first.listing.number;
    this.#listed = this.#makeFeed(options.first);
  }

  /** By a slot that is certain. During a change, the log may already list the next one. */
  get listed(): SideStatus {
    return this.#listed;
  }

  get change(): ChangeStatus | undefined {
    return this.#change;
  }

  /** For the next side. No side of this WAL has had it. */
  get nextNumber(): number {
    return this.#lastNumber + 1;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get durableLsn(): Lsn {
    return Math.min(this.#listed.durableLsn, this.#joined?.durableLsn ?? Infinity) as Lsn;
  }

  /** For how long a side that releases wait for has owed a response without any progress. */
  getStallMs(): number {
    return Math.max(this.#listed.stallMs, this.#joined?.stallMs ?? 0);
  }

  /** As `WalSide.getWaitMs`. */
  getWaitMs(usedBytes: number): number {
    return Math.max(this.#listed.side.getWaitMs(usedBytes), this.#joined?.side.getWaitMs(usedBytes) ?? 0);
  }

  /** `listener` sees each new commit once, whichever sides receive it. */
  onWrite(listener: (commit: SideCommit) => void): void {
    this.#onWrite = listener;
  }

  write(commit: SideCommit): void {
    this.#onWrite?.(commit);
    this.#unreleased.push(commit);
    this.#listed.write(commit);
    if (this.#change?.isLive) this.#change.to.write(commit);
  }

  /** The oldest commit that was not released is released now. */
  noteReleased(): void {
    const commit = this.#unreleased.shift();
    assert(commit !== undefined && commit.endLsn <= this.durableLsn, "a commit is released that a remote side lacks");
    this.#releasedLsn = commit.endLsn;
    this.#inRing?.add(commit);
  }

  noteCut(lsn: Lsn): void {
    this.#cuts.add(lsn);
    this.#listed.side.noteCut(lsn);
    this.#change?.to.side.noteCut(lsn);
  }

  /** `position` is the committed position of a certain slot. `onTrimmed` follows, but not while a copy needs those bytes. */
  trim(position: WalPosition): void {
    if (position.lsn <= this.#committed.lsn) return;
    this.#committed = position;
    for (const cut of this.#cuts) if (cut <= position.lsn) this.#cuts.delete(cut);
    this.#trimIfAllowed();
  }

  /**
   * Makes `side` the listed side. Returns why it has not become that. The log then never lists it, and it is closed. Rejects if `propose`
   * does. The outcome is unknown then, so releases wait for both sides from then on.
   * `longestPauseMs`: the change is given up if releases would wait about so long for the new side to catch up.
   */
  async changeTo(side: WalSide, propose: ProposeSide, longestPauseMs = Infinity): Promise<Trouble | undefined> {
    assert(this.#options.changesSides && this.#change === undefined && !this.#isClosed, "an open WAL makes one change at a time");
    assert(side.listing.number > this.#lastNumber, `side number ${side.listing.number} is used again`);
    this.#lastNumber = side.listing.number;
    const change: Change = { to: this.#makeFeed(side), step: "copying", isLive: false };
    this.#change = change;
    try {
      await this.#fill(change, longestPauseMs);
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      change.to.fail(error);
    }
    if (change.to.failure !== undefined) return change.to.failure;
    change.step = "proposed";
    this.#trimIfAllowed();
    const refusal = await propose();
    if (refusal !== undefined) {
      this.#endChange(change.to);
      return new Trouble({ code: "side-refused", message: `${side.description} was rejected: ${refusal}`, retryable: true });
    }
    const former = this.#listed;
    this.#listed = change.to;
    this.#endChange(former);
    return undefined;
  }

  /** Ends the change with `reason`, unless it has been proposed. A proposal is never withdrawn. */
  abandonChange(reason: Trouble): void {
    if (this.#change !== undefined && this.#change.step !== "proposed") this.#change.to.fail(reason);
  }

  /**
   * Resolves only if no takeover had sealed a side that the metadata log may list when the call began. If a holder rejects or is silent,
   * the side that replaces it is asked. Rejects with a Trouble, at the latest after CONFIRM_WITHIN_MS.
   */
  confirm(): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const ask = (): void => {
      if (this.#isClosed) reject(new Trouble({ code: "wal-closed", message: "the WAL is closed", retryable: true }));
      else this.#confirmOnce().then((isConfirmed) => isConfirmed && resolve(), reject);
    };
    const timer = this.#options.clock.schedule(CONFIRM_WITHIN_MS, () => {
      const message = `${this.#listed.side.description} has not confirmed this broker within ${CONFIRM_WITHIN_MS} ms`;
      reject(new Trouble({ code: "wal-unconfirmed", message, retryable: true }));
    });
    this.#confirmations.add(ask);
    ask();
    return promise.finally(() => {
      timer.cancel();
      this.#confirmations.delete(ask);
    });
  }

  /** Fails the WAL, which releases nothing more. */
  fail(trouble: Trouble): void {
    if (!this.#isClosed) this.#options.onFailed(trouble);
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#listed.close();
    this.#change?.to.close();
    for (const ask of this.#confirmations) ask();
  }

  /** The new side, once releases wait for it. */
  get #joined(): SideFeed | undefined {
    return this.#change?.step === "copying" ? undefined : this.#change?.to;
  }

  #makeFeed(side: WalSide): SideFeed {
    const { clock, onProgress } = this.#options;
    const onFailed = (feed: SideFeed, trouble: Trouble): void => this.#noteFailure(feed, trouble);
    return new SideFeed({ side, firstLsn: this.#committed.lsn, clock, writeSeconds: this.#writeSeconds, onProgress, onFailed });
  }

  /** Resolves when the new side has every released commit, and releases wait for it. */
  async #fill(change: Change, longestPauseMs: number): Promise<void> {
    const { to } = change;
    const { clock } = this.#options;
    const begun = to.begin({ ...this.#options.header, side: { number: to.side.listing.number, first: this.#committed } });
    // Any of them may become the committed position, which must not fall inside an object of a bucket.
    for (const cut of this.#cuts) to.side.noteCut(cut);
    await begun;
    // What was released during one round is copied in the next, until little is left or the copy no longer gains.
    let [leftBlocks, leftBeforeBlocks] = [this.#releasedLsn - to.sentLsn, Infinity];
    // The last round shows how long the rest will take.
    let roundMs = Infinity;
    while ((leftBlocks > JOIN_WITHIN_BLOCKS || roundMs > longestPauseMs) && leftBlocks < leftBeforeBlocks) {
      const beganMs = clock.monotonicMs();
      await this.#copy(to, this.#releasedLsn);
      await to.until(() => to.durableLsn === to.sentLsn);
      [leftBlocks, leftBeforeBlocks, roundMs] = [this.#releasedLsn - to.sentLsn, leftBlocks, clock.monotonicMs() - beganMs];
    }
    if (to.failure !== undefined) return;
    if (roundMs > longestPauseMs) {
      const message = `${to.side.description} is too slow: the last part of its copy took ${Math.round(roundMs)} ms`;
      throw new Trouble({ code: "side-stalled", message, retryable: true });
    }
    change.step = "joining";
    await this.#copy(to, this.#releasedLsn);
    if (to.failure !== undefined) return;
    change.isLive = true;
    for (const commit of this.#unreleased) to.write(commit);
    await to.until(() => to.durableLsn >= this.#releasedLsn);
  }

  async #copy(to: SideFeed, untilLsn: Lsn): Promise<void> {
    while (to.sentLsn < untilLsn) {
      await to.until(() => to.sentLsn - to.durableLsn < COPY_WINDOW_BLOCKS);
      // The end of the change lets trims go on.
      if (to.failure !== undefined) return;
      const commits = this.#inRing?.read(to.sentLsn, untilLsn) ?? (await readCommits(this.#options, to.sentLsn, untilLsn));
      for (const commit of commits) to.write(commit);
    }
  }

  #noteFailure(feed: SideFeed, trouble: Trouble): void {
    // A holder may seal its replica for a takeover that the log then rejects. A bucket is sealed only after the fence.
    const isTakenOver = trouble.code === SIDE_SEALED && feed.side.listing.place.kind === "bucket";
    if (isTakenOver || !this.#options.changesSides) this.fail(trouble);
    else if (feed === this.#change?.to && this.#change.step !== "proposed") this.#endChange(feed);
  }

  #endChange(dropped: SideFeed): void {
    if (this.#isClosed) return;
    dropped.close();
    this.#change = undefined;
    this.#trimIfAllowed();
    for (const ask of this.#confirmations) ask();
    this.#options.onProgress();
  }

  #trimIfAllowed(): void {
    const { lsn } = this.#committed;
    if (lsn === this.#trimmedLsn || (this.#change !== undefined && this.#change.step !== "proposed")) return;
    this.#trimmedLsn = lsn;
    this.#listed.side.trim(lsn);
    this.#change?.to.side.trim(lsn);
    this.#inRing?.trim(lsn);
    this.#options.onTrimmed(lsn);
  }

  /** False: a side cannot tell, and is about to be replaced. */
  async #confirmOnce(): Promise<boolean> {
    const feeds = this.#change?.step === "proposed" ? [this.#listed, this.#change.to] : [this.#listed];
    const answers = await Promise.all(feeds.map(confirmFeed));
    return answers.every((isConfirmed) => isConfirmed);
  }
}

async function confirmFeed(feed: SideFeed): Promise<boolean> {
  if (feed.failure !== undefined) return false;
  try {
    await feed.side.confirm();
    return true;
  } catch (error) {
    if (!(error instanceof Trouble) || feed.side.listing.place.kind === "bucket") throw error;
    feed.fail(error);
    return false;
  }
}
