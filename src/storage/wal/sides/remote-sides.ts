/**
 * Replicates the WAL. It passes each commit to the remote replica (*side*) that the metadata log lists, and can switch to another replica.
 *
 * A failover reads whichever replica the log lists. So every replica that the log may list must have all acknowledged commits that are not
 * uploaded yet. A switch keeps that rule in three steps (R5 of `docs/decisions/0017-sides-and-takeovers-between-machines.md`). For example,
 * the WAL is uploaded up to LSN 100 and acknowledged up to LSN 900, and switches from replica 1 to replica 2:
 *
 * 1. `copying`: commits 100 to 900 are copied to replica 2, from the device or the memory ring. Acknowledgements wait only for replica 1.
 * 2. `joining`: replica 2 gets the rest, and then each new commit. Acknowledgements wait for both replicas.
 * 3. `proposed`: the broker asks the log to list replica 2. Acknowledgements wait for both until the outcome is certain, because the log
 *    may list either one meanwhile.
 *
 * In steps 1 and 2 the WAL is not trimmed, and a failure of replica 2 ends the switch. If replica 2 fails in step 3, acknowledgements wait
 * until the proposal is rejected or a further switch has replaced that replica.
 *
 * A replica gets views of the memory ring only while acknowledgements wait for it, and it is closed before they stop waiting. So it never
 * reads ring memory that has been reused. `cluster/sides/side-manager.ts` decides when and where to switch.
 */
import { assert } from "../../../base/assert.ts";
import { freeNow } from "../../../base/buffer-pool.ts";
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
  /** The WAL's first remote replica. Its header must be durable, and the metadata log must list it. */
  readonly first: WalSide;
  /** The WAL position at which the first records will be appended. The WAL must still be empty. */
  readonly head: WalPosition;
  /** True if a remote replica that fails is replaced by another one. Otherwise its failure fails the whole WAL. */
  readonly changesSides: boolean;
  /** True if the WAL has no local disk. Its commits then stay in its in-memory ring buffer until the callback `onTrimmed` frees them. */
  readonly isRingOnly?: boolean | undefined;
  readonly clock: Clock;
  readonly metrics: Metrics;
  /** Is called when more commits may be durable on the remote replica, so that the WAL can acknowledge them. */
  readonly onProgress: () => void;
  /** Is called when the WAL may reuse its space below `lsn`. */
  readonly onTrimmed: (lsn: Lsn) => void;
  /** Is called when the WAL must stop for good, for example because a failover has fenced its replica. */
  readonly onFailed: (trouble: Trouble) => void;
}

export type ChangeStep = "copying" | "joining" | "proposed";

export interface ChangeStatus {
  readonly to: SideStatus;
  readonly step: ChangeStep;
}

/**
 * Records a new replica as this WAL's current one in the metadata log (the change `set-side`). Resolves once the outcome is certain. The
 * result is undefined on success, and otherwise the reason for the rejection.
 */
export type ProposeSide = () => Promise<string | undefined>;

interface Change extends ChangeStatus {
  readonly to: SideFeed;
  step: ChangeStep;
  /** True once all existing WAL data has been sent to the new replica. From then on, each new commit is sent to it directly. */
  isLive: boolean;
}

/**
 * While a WAL switches to a new remote replica, its existing data is copied there. Once the copy is at most this many blocks behind, new
 * commits are acknowledged only after the new replica has them too.
 */
const JOIN_WITHIN_BLOCKS = (1024 * 1024) / WAL_BLOCK_BYTES;
/** The copy to a new replica pauses while this many blocks are sent and not yet durable there. That bounds the copy's memory. */
const COPY_WINDOW_BLOCKS = (16 * 1024 * 1024) / WAL_BLOCK_BYTES;
const CONFIRM_WITHIN_MS = 10_000;

export class RemoteSides {
  readonly #options: RemoteSidesOptions;
  readonly #writeSeconds: Histogram;
  /**
   * The commits that were sent to the remote replica but cannot be acknowledged to producers yet, in log order. Their bytes are views of
   * the WAL's memory buffer, not copies.
   */
  readonly #unreleased: SideCommit[] = [];
  /**
   * The acknowledged commits that are still in memory. A WAL without a local disk copies them to its new remote replica when it switches
   * replicas. The field is undefined if the WAL has a disk, or never switches replicas.
   */
  readonly #inRing: RingCommits | undefined;
  /**
   * The WAL positions at which the running uploads of records to segment objects end, in rising order. Once such an upload is recorded in
   * the metadata log, crash recovery starts at its end. So each new WAL replica is told these positions.
   */
  readonly #cuts = new Set<Lsn>();
  /**
   * One callback for each pending call of `confirm`, which checks that this broker is not fenced. When a switch to another WAL replica
   * ends, the callbacks are called to repeat their checks.
   */
  readonly #confirmations = new Set<() => void>();
  #listed: SideFeed;
  #change: Change | undefined;
  #committed: WalPosition;
  #trimmedLsn: Lsn;
  #releasedLsn: Lsn;
  #lastNumber: number;
  #isClosed = false;
  #onWrite: ((commit: SideCommit) => void) | undefined;
  #onFailure: (() => void) | undefined;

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

  /**
   * The WAL's remote replica according to the metadata log, as far as this broker knows. During a switch to a new replica, the log may
   * already name the new one.
   */
  get listed(): SideStatus {
    return this.#listed;
  }

  get change(): ChangeStatus | undefined {
    return this.#change;
  }

  /** The number for the WAL's next remote replica. No earlier replica of this WAL has had that number. */
  get nextNumber(): number {
    return this.#lastNumber + 1;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get durableLsn(): Lsn {
    return Math.min(this.#listed.durableLsn, this.#joined?.durableLsn ?? Infinity) as Lsn;
  }

  /**
   * Returns for how long the WAL's remote replica has delayed acknowledgements without making progress. During a switch to a new replica,
   * acknowledgements can wait for both replicas, and the longer time is returned.
   */
  getStallMs(): number {
    return Math.max(this.#listed.stallMs, this.#joined?.stallMs ?? 0);
  }

  /**
   * Returns how long the WAL should keep collecting appends into its next commit, which has `usedBytes` so far. The wait adds no latency,
   * because the commit would not be sent to the remote replica any earlier.
   */
  getWaitMs(usedBytes: number): number {
    return Math.max(this.#listed.side.getWaitMs(usedBytes), this.#joined?.side.getWaitMs(usedBytes) ?? 0);
  }

  /** Sets a listener that is called once for each new commit, even if the commit is sent to two remote replicas. */
  onWrite(listener: (commit: SideCommit) => void): void {
    this.#onWrite = listener;
  }

  /** Sets a listener that is called when a remote replica has failed. */
  onFailure(listener: () => void): void {
    this.#onFailure = listener;
  }

  write(commit: SideCommit): void {
    this.#onWrite?.(commit);
    this.#unreleased.push(commit);
    this.#listed.write(commit);
    if (this.#change?.isLive) this.#change.to.write(commit);
  }

  /**
   * Is called when the oldest unacknowledged WAL commit is durable on the remote replica and may be acknowledged. Removes it from the queue
   * of unacknowledged commits.
   */
  noteReleased(): void {
    const commit = this.#unreleased.shift();
    const change = this.#change;
    assert(commit?.lsn === this.#releasedLsn, "the sides and the WAL release different commits", this.#releasedLsn);
    assert(commit.endLsn <= this.#listed.durableLsn, "a commit is released that the listed side lacks", commit.lsn);
    const isOnNewSide = change === undefined || change.step === "copying" || commit.endLsn <= change.to.durableLsn;
    assert(isOnNewSide, "a commit is released that the new side lacks", commit.lsn);
    this.#releasedLsn = commit.endLsn;
    this.#inRing?.add(commit);
  }

  noteCut(lsn: Lsn): void {
    // A replica in a bucket must begin a new object at the WAL position where an upload ends. That is impossible if data beyond the
    // position has already been sent.
    assert(lsn >= this.#listed.sentLsn, "a cut lies in what was sent to the side", lsn, this.#listed.sentLsn);
    this.#cuts.add(lsn);
    this.#listed.side.noteCut(lsn);
    this.#change?.to.side.noteCut(lsn);
  }

  /**
   * Records that the WAL up to `position` is uploaded to segment objects, and that the metadata log has certainly committed that upload.
   * The remote replica and the local WAL may then discard that data. They keep it for as long as the WAL is being copied to a new replica.
   */
  trim(position: WalPosition): void {
    if (position.lsn <= this.#committed.lsn) return;
    this.#committed = position;
    for (const cut of this.#cuts) if (cut <= position.lsn) this.#cuts.delete(cut);
    this.#trimIfAllowed();
  }

  /**
   * Switches the WAL to a new remote replica, `side`. Resolves with undefined on success. If the switch fails, resolves with the reason.
   * The new replica is then closed, and the metadata log will never list it.
   *
   * The callback `propose` asks the metadata log to list the new replica. If `propose` throws, this method throws too. The log may then
   * list either replica, so from then on a commit is acknowledged only when both replicas have it.
   *
   * The switch is given up if acknowledgements would pause for more than about `longestPauseMs` while the new replica catches up.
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
    assert(this.#change === change && change.step === "joining", "a side is proposed that has not joined", change.step);
    assert(
      change.to.sentLsn === this.#listed.sentLsn,
      "a side is proposed that misses new commits",
      change.to.sentLsn,
      this.#listed.sentLsn,
    );
    assert(
      change.to.durableLsn >= this.#releasedLsn,
      "a side is proposed that lacks released commits",
      change.to.durableLsn,
      this.#releasedLsn,
    );
    change.step = "proposed";
    this.#trimIfAllowed();
    const refusal = await propose();
    assert(this.#change === change, "a change has ended before its outcome was certain", side.listing.number);
    if (refusal !== undefined) {
      this.#endChange(change.to);
      return new Trouble({ code: "side-refused", message: `${side.description} was rejected: ${refusal}`, retryable: true });
    }
    const former = this.#listed;
    this.#listed = change.to;
    this.#endChange(former);
    return undefined;
  }

  /**
   * Cancels a running switch of the WAL to a new remote replica. It does nothing once the metadata log was asked to name the new replica,
   * because the log may already have accepted that.
   */
  abandonChange(reason: Trouble): void {
    if (this.#change !== undefined && this.#change.step !== "proposed") this.#change.to.fail(reason);
  }

  /**
   * Checks that this broker is not fenced. A failover fences a broker by blocking its writes to the WAL's remote replica. The check covers
   * every replica that the metadata log may list, and resolves only if none was fenced when the call began.
   *
   * If the broker that stores a replica rejects the check or does not respond, the check is repeated on the replacement replica. If there
   * is no confirmation, the call rejects after CONFIRM_WITHIN_MS at the latest.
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

  /** Fails the WAL for good, so that it acknowledges nothing more. */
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

  /**
   * The new remote replica during a switch of replicas, from the moment when acknowledgements must wait for it too. It is undefined before
   * that, and when no switch is running.
   */
  get #joined(): SideFeed | undefined {
    return this.#change?.step === "copying" ? undefined : this.#change?.to;
  }

  #makeFeed(side: WalSide): SideFeed {
    const { clock, onProgress } = this.#options;
    const onFailed = (feed: SideFeed, trouble: Trouble): void => this.#noteFailure(feed, trouble);
    return new SideFeed({ side, firstLsn: this.#committed.lsn, clock, writeSeconds: this.#writeSeconds, onProgress, onFailed });
  }

  /**
   * Copies the WAL's existing data to its new remote replica. When it resolves, that replica has all acknowledged records, and new
   * acknowledgements wait for it too.
   */
  async #fill(change: Change, longestPauseMs: number): Promise<void> {
    const { to } = change;
    const { clock } = this.#options;
    const begun = to.begin({ ...this.#options.header, side: { number: to.side.listing.number, first: this.#committed } });
    // Tells the new WAL replica the positions at which the pending uploads of WAL data will end. Recovery starts where the last committed
    // upload ended, so it may start at any of them. A replica in a bucket must therefore begin a new object at each of these positions.
    for (const cut of this.#cuts) to.side.noteCut(cut);
    await begun;
    // The WAL is copied to its new remote replica in rounds. Each round copies the commits that were acknowledged during the previous
    // round. The rounds end when the remaining data stops shrinking, or is so small that acknowledgements can pause while it is copied.
    let [leftBlocks, leftBeforeBlocks] = [this.#releasedLsn - to.sentLsn, Infinity];
    // The duration of the last round of copying to the new replica. It estimates how long acknowledgements will pause while the rest is
    // copied.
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
    assert(to.sentLsn === this.#releasedLsn, "commits were released while a side joined", to.sentLsn, this.#releasedLsn);
    change.isLive = true;
    for (const commit of this.#unreleased) to.write(commit);
    await to.until(() => to.durableLsn >= this.#releasedLsn);
  }

  async #copy(to: SideFeed, untilLsn: Lsn): Promise<void> {
    const sent: { readonly endLsn: Lsn; readonly memory: Uint8Array }[] = [];
    while (to.sentLsn < untilLsn) {
      await to.until(() => to.sentLsn - to.durableLsn < COPY_WINDOW_BLOCKS);
      // The garbage collector would let a whole backlog pile up.
      while (sent[0] !== undefined && sent[0].endLsn <= to.durableLsn) freeNow(sent.shift()!.memory);
      // Stop copying if the new remote replica has failed. The WAL does not retain old data for a failed replica, so what is left to copy
      // may already be overwritten.
      if (to.failure !== undefined) return;
      assert(to.sentLsn >= this.#trimmedLsn, "a side is filled from trimmed space", to.sentLsn, this.#trimmedLsn);
      const inRing = this.#inRing?.read(to.sentLsn, untilLsn);
      const read = inRing === undefined ? await readCommits(this.#options, to.sentLsn, untilLsn) : { commits: inRing, memory: undefined };
      for (const commit of read.commits) to.write(commit);
      if (read.memory !== undefined) sent.push({ endLsn: to.sentLsn, memory: read.memory });
    }
  }

  #noteFailure(feed: SideFeed, trouble: Trouble): void {
    // If a WAL replica in a bucket rejects writes as fenced, this broker has certainly been failed over. Such a replica is fenced only
    // after the metadata log has accepted the failover. A replica on another broker can be fenced earlier, for a failover that the log then
    // rejects.
    const isTakenOver = trouble.code === SIDE_SEALED && feed.side.listing.place.kind === "bucket";
    if (isTakenOver || !this.#options.changesSides) this.fail(trouble);
    else if (feed === this.#change?.to && this.#change.step !== "proposed") this.#endChange(feed);
    this.#onFailure?.();
  }

  #endChange(dropped: SideFeed): void {
    if (this.#isClosed) return;
    assert(dropped !== this.#listed, "the listed side is given up", dropped.side.listing.number);
    assert(
      this.#listed.durableLsn >= this.#releasedLsn,
      "the side that stays lacks released commits",
      this.#listed.durableLsn,
      this.#releasedLsn,
    );
    dropped.close();
    this.#change = undefined;
    this.#trimIfAllowed();
    for (const ask of this.#confirmations) ask();
    this.#options.onProgress();
  }

  #trimIfAllowed(): void {
    const { lsn } = this.#committed;
    if (lsn === this.#trimmedLsn || (this.#change !== undefined && this.#change.step !== "proposed")) return;
    assert(lsn > this.#trimmedLsn && lsn <= this.durableLsn, "a side is trimmed outside what it has", lsn, this.durableLsn);
    this.#trimmedLsn = lsn;
    this.#listed.side.trim(lsn);
    this.#change?.to.side.trim(lsn);
    this.#inRing?.trim(lsn);
    this.#options.onTrimmed(lsn);
  }

  /**
   * Asks the current remote replica whether a failover has fenced this broker. During a switch, the new replica is asked too if the
   * metadata log may list it already. Returns false if a replica has failed and must be replaced first.
   */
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
