/**
 * Decides when the remote replica (side) of a mirrored WAL moves, and to which broker or bucket. `RemoteSides` makes each change safe, so
 * nothing here can lose a record.
 *
 * A replica is replaced if it fails or stalls for 1 s, or if the broker that stores it drains. It moves to another place that the setting
 * `wal` allows (a preferred place), and otherwise to the cluster's bucket. There the WAL counts as degraded, and the replica leaves as soon
 * as a preferred place is available. The WAL never runs on its device alone.
 *
 * A replica that works moves only to a better place: away from a slow or cordoned broker, or where `auto:` wants it.
 */
import type { Clock } from "../../base/clock.ts";
import { type PeriodicTask, PeriodicTasks } from "../../base/periodic.ts";
import { Trouble } from "../../base/trouble.ts";
import type { Condition } from "../../protocol/causes/conditions.ts";
import type { ChangeStatus, RemoteSides } from "../../storage/wal/sides/remote-sides.ts";
import { type ChangeCounters, declareMirrorMetrics } from "../../storage/wal/sides/side-metrics.ts";
import { CLUSTER_STORE, type SideListing, type SidePlace, trySideStore, type WalSide } from "../../storage/wal/sides/wal-side.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";
import { FailureSeries } from "./failure-series.ts";
import type { Drawback, SidePreference } from "./side-preference.ts";
import { StallMeter } from "./stall-meter.ts";

export interface NewSide extends WalSide {
  /** Frees the space of a WAL replica that the metadata log has never listed, and never will. The replica is already closed. */
  discard?(): void;
  /** Registers a listener that is called when the broker that stores the replica drains. The replica keeps working until it is replaced. */
  onAskedToMove?(listener: () => void): void;
}

export interface SideManagerOptions {
  readonly sides: RemoteSides;
  readonly preference: SidePreference;
  readonly makeSide: (listing: SideListing) => NewSide;
  /** Records the WAL's new remote replica in the metadata log. Resolves with the reason if that is refused. */
  readonly setSide: (listing: SideListing) => Promise<string | undefined>;
  /** Returns true if the metadata log says that all records of this WAL are in segment objects. The WAL then needs no replica any more. */
  readonly isRetired: () => boolean;
  /**
   * Returns true if this broker has asked to be failed over. Its WAL replica is then not replaced, although the broker that stores the
   * replica fences it. Switching to a new replica would cancel the failover.
   */
  readonly isYielding: () => boolean;
  /** Returns true if the metadata log was read a moment ago. */
  readonly isLogAvailable: () => boolean;
  /** Returns the used share of the WAL's space, from 0 to 1. */
  readonly getUsedShare: () => number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly onBug: (error: unknown) => void;
}

const FALLBACK: SidePlace = { kind: "bucket", store: CLUSTER_STORE };
const CHECK_INTERVAL_MS = 50;
const STALL_LIMIT_MS = 1_000;
/** The interval while all is well. A stall or a late ping is still seen before it reaches its limit, and a failure is checked at once. */
const CALM_INTERVAL_MS = STALL_LIMIT_MS / 2;
/**
 * A new WAL replica that no producer waits for yet is abandoned if it does not respond for this long. This is longer than `STALL_LIMIT_MS`,
 * because the first request may need a new connection and credentials.
 */
const UNAWAITED_STALL_LIMIT_MS = 5_000;
/** The pause after a failed attempt to move the WAL's replica to the cluster's bucket, before the next attempt. */
const FALLBACK_PAUSE_MS = 1_000;
/**
 * The limits for moving a WAL replica that still works. Such a move is optional, so it must not pause producers for long or fill the WAL.
 * No WAL space is freed while a new replica catches up. So a move begins only while the WAL is less than half full, and is given up at
 * three quarters.
 */
const OPTIONAL_CHANGE = { beginsBelowShare: 1 / 2, endsAtShare: 3 / 4, longestPauseMs: 200 };
/**
 * Write latencies at which another broker's volume counts as slower than the cluster's bucket. A WAL write to the bucket takes 50 to 200
 * ms. At `surelyMs` or more, a WAL replica on that broker moves to the bucket. At `perhapsMs` or more, a replica in the bucket does not
 * move to that broker.
 */
const SLOWER_THAN_FALLBACK = { surelyMs: 200, perhapsMs: 100 };
/**
 * A warning is logged once the WAL's remote replica has been faulty, or outside its configured place, for this long. A starting broker
 * needs less time than this to set up its replica, so a normal start logs no warning.
 */
const WARN_AFTER_MS = 2_000;

export class SideManager {
  readonly #options: SideManagerOptions;
  readonly #tasks: PeriodicTasks;
  readonly #checks: PeriodicTask;
  #pauseMs = CHECK_INTERVAL_MS;
  readonly #listedStall: StallMeter;
  readonly #newStall: StallMeter;
  readonly #changes: ChangeCounters;
  readonly #askedToMove = new WeakSet<WalSide>();
  /** The recent failures of attempts to move the replica away from a slow or cordoned broker. */
  readonly #failedEscapes = new FailureSeries();
  /** The reason why the WAL's current remote replica does not work, as of the last check. It is undefined if the replica works. */
  #fault: string | undefined;
  #isChanging = false;
  #nextFallbackMs = 0;
  /** The last time at which the WAL had a working replica in a place that the setting `wal` allows. */
  #soundMs: number;
  #hasWarned = false;
  #isDraining = false;
  #wasStuck = false;

  constructor(options: SideManagerOptions) {
    const { clock, metrics } = options;
    this.#options = options;
    this.#listedStall = new StallMeter(clock, CHECK_INTERVAL_MS);
    this.#newStall = new StallMeter(clock, CHECK_INTERVAL_MS);
    this.#soundMs = clock.monotonicMs();
    this.#changes = declareMirrorMetrics(metrics, () => this.#isDegraded);
    this.#tasks = new PeriodicTasks(options);
    this.#checks = this.#tasks.nowAndEvery(
      () => this.#pauseMs,
      () => this.#check(),
    );
    options.sides.onFailure(() => this.#checkSoon());
  }

  /** A warning for /readyz if the WAL's replica is faulty, is outside its configured place, or cannot move to a better one. */
  get warning(): Condition | undefined {
    if (this.#isDegraded) {
      const fallback = this.#options.preference.findMisfit?.() === undefined ? "side-fallback" : "side-too-large";
      const cause = this.#fault === undefined ? fallback : "side-stalled";
      return this.#hasWarned ? { text: this.#describeDegradation(), cause } : undefined;
    }
    if (this.#options.preference.isStuck !== true) return undefined;
    return { text: `the WAL's replica cannot move to the better place: ${this.obstacle ?? this.reason}`, cause: "side-stuck" };
  }

  /**
   * Explains why the WAL's remote replica is on another broker or in a zone bucket, for `weir cluster brokers`. It is undefined if the
   * settings leave no choice, or if the replica is faulty or has fallen back to the cluster's bucket.
   */
  get reason(): string | undefined {
    const { sides, preference } = this.#options;
    return this.#isDegraded ? undefined : preference.explain?.(sides.listed.side.listing.place);
  }

  /**
   * Says why the WAL's remote replica stays on a broker that is slow or cordoned. It is undefined if the replica is not on such a broker,
   * or if it can move to a better place.
   */
  get obstacle(): string | undefined {
    const drawback = this.#isDegraded ? undefined : this.#findDrawback(this.#options.sides.listed.side.listing.place);
    if (drawback === undefined || this.#findEscape(drawback) !== undefined) return undefined;
    return `${drawback.reason}, but no other broker or zone bucket can take the replica`;
  }

  /**
   * Called when this broker begins to drain. From then on a WAL replica that works is not moved, because a better place is no longer worth
   * copying the WAL.
   */
  beginDrain(): void {
    this.#isDraining = true;
  }

  close(): void {
    this.#tasks.close();
    this.#options.preference.close();
  }

  get #isDegraded(): boolean {
    return this.#fault !== undefined || !this.#options.preference.isPreferred(this.#options.sides.listed.side.listing.place);
  }

  #check(): void {
    const { sides, isRetired } = this.#options;
    if (sides.isClosed || isRetired()) {
      this.close();
      return;
    }
    this.#noteFault(this.#findFault());
    const newStallMs = this.#newStall.check(sides.change?.to.stallMs ?? 0);
    if (sides.change !== undefined) this.#watchChange(sides.change, newStallMs);
    else if (!this.#isChanging) this.#changeIfNeeded();
    this.#report();
    this.#pauseMs = this.#choosePauseMs();
  }

  #choosePauseMs(): number {
    const { sides, preference } = this.#options;
    const { side, stallMs } = sides.listed;
    if (this.#isDegraded || this.#isChanging || this.#askedToMove.has(side) || stallMs >= CHECK_INTERVAL_MS) return CHECK_INTERVAL_MS;
    return Math.min(CALM_INTERVAL_MS, preference.getCheckWithinMs?.(side.listing.place) ?? Infinity);
  }

  #checkSoon(): void {
    this.#pauseMs = 0;
    this.#checks.reschedule();
  }

  #findFault(): string | undefined {
    const { sides, preference } = this.#options;
    const { side, stallMs, sinceAnswerMs, failure } = sides.listed;
    const isStalled = this.#listedStall.check(stallMs, this.#pauseMs) >= STALL_LIMIT_MS;
    if (failure !== undefined) return failure.message;
    if (isStalled) return `it has not acknowledged a write for ${STALL_LIMIT_MS} ms`;
    return preference.isPreferred(side.listing.place) ? preference.findFault(side.listing.place, sinceAnswerMs) : undefined;
  }

  #noteFault(fault: string | undefined): void {
    const { sides, preference } = this.#options;
    const { place } = sides.listed.side.listing;
    if (fault !== undefined && this.#fault === undefined && preference.isPreferred(place) && !isFallback(place)) preference.noteLost(place);
    this.#fault = fault;
  }

  #changeIfNeeded(): void {
    const { sides, clock, onBug } = this.#options;
    const { side, failure } = sides.listed;
    const isAskedToMove = this.#askedToMove.has(side);
    if (side.listing.place.kind === "peer" && this.#options.isYielding()) return;
    if (!this.#isDegraded && !isAskedToMove) {
      this.#changeIfBetter();
      return;
    }
    // If the WAL replica is faulty, producers are waiting, so the choice is urgent. An urgent choice skips the brokers and buckets that
    // have failed recently, and falls back to the cluster's bucket instead. That does not help if the faulty replica is already in that
    // bucket, so the choice is then not urgent.
    const choice = this.#choose(this.#fault !== undefined && !isFallback(side.listing.place));
    const place = typeof choice === "string" ? FALLBACK : choice;
    // Do not replace a replica in the cluster's bucket with another one there, unless it has failed outright. If it is only stalled, the
    // new one would stall too.
    if (isFallback(place) && isFallback(side.listing.place) && failure === undefined) return;
    if (isFallback(place) && clock.monotonicMs() < this.#nextFallbackMs) return;
    const reason = this.#fault ?? (isAskedToMove ? "its holder drains" : "the configured place for the WAL replica is available");
    this.#change(place, reason).catch(onBug);
  }

  /**
   * Returns the best place for a new WAL replica, or the reason why there is none. A place that may be slower than the cluster's bucket is
   * rejected, unless the current replica is in that bucket and is failing.
   */
  #choose(isUrgent: boolean): SidePlace | string {
    const { sides, preference } = this.#options;
    const choice = preference.choose(isUrgent);
    if (typeof choice === "string" || (this.#fault !== undefined && isFallback(sides.listed.side.listing.place))) return choice;
    const drawback = this.#findDrawback(choice);
    return drawback !== undefined && mayBeSlowerThanFallback(drawback) ? drawback.reason : choice;
  }

  #findDrawback(place: SidePlace): Drawback | undefined {
    const { preference } = this.#options;
    return preference.isPreferred(place) ? preference.findDrawback?.(place) : undefined;
  }

  /** Returns a better place for a replica that is on a slow or cordoned broker, or undefined if there is none. */
  #findEscape({ rank, slowWriteMs = 0 }: Drawback): SidePlace | undefined {
    const choice = this.#options.preference.choose();
    if (typeof choice !== "string" && (this.#findDrawback(choice)?.rank ?? 0) < rank) return choice;
    return slowWriteMs >= SLOWER_THAN_FALLBACK.surelyMs ? FALLBACK : undefined;
  }

  #changeIfBetter(): void {
    const { sides, preference, isYielding, clock, logger, onBug } = this.#options;
    const { place } = sides.listed.side.listing;
    const mayMove = !this.#isDraining && !isYielding() && this.#findReasonToStay(OPTIONAL_CHANGE.beginsBelowShare) === undefined;
    const drawback = this.#findDrawback(place);
    const refuge = drawback && mayMove && !this.#failedEscapes.isPaused(clock.monotonicMs()) ? this.#findEscape(drawback) : undefined;
    if (drawback !== undefined && refuge !== undefined) {
      // The move may pause producers for longer than usual, by the duration of one write on the slow broker. Producers already wait that
      // long for each acknowledgement.
      const longestPauseMs = OPTIONAL_CHANGE.longestPauseMs + (drawback.slowWriteMs ?? 0);
      this.#change(refuge, drawback.reason, longestPauseMs, this.#failedEscapes).catch(onBug);
      return;
    }
    const better = preference.takeBetter?.(place, mayMove);
    const { warning } = this;
    if (warning !== undefined && !this.#wasStuck) logger.warn("wal.side-stuck", warning.text);
    this.#wasStuck = warning !== undefined;
    if (better === undefined) return;
    this.#change(better.place, better.reason, better.mayPause ? undefined : OPTIONAL_CHANGE.longestPauseMs).catch(onBug);
  }

  /**
   * Returns a reason not to move a WAL replica that works, or undefined if there is none. There are two reasons:
   * - The used fraction of the WAL has reached `fullShare`.
   * - The metadata log is unavailable. The move must be recorded there, and until it is, acknowledgements depend on both the old and the
   *   new replica.
   */
  #findReasonToStay(fullShare: number): string | undefined {
    const { getUsedShare, isLogAvailable } = this.#options;
    if (getUsedShare() >= fullShare) return "the WAL is filling up";
    return isLogAvailable() ? undefined : "the metadata log cannot be read";
  }

  /**
   * Checks an ongoing move of the WAL's remote replica, and abandons it in these cases:
   * - The new replica stalls, unless the old one is faulty and there is no other place to go.
   * - The old replica still works, and its slow broker has recovered, the WAL is filling up, or the metadata log is unavailable.
   */
  #watchChange({ to, step }: ChangeStatus, stallMs: number): void {
    const { sides } = this.#options;
    const isOptional = !this.#isDegraded && !this.#askedToMove.has(sides.listed.side);
    if (isOptional && isFallback(to.side.listing.place) && !mayBeSlowerThanFallback(this.#findDrawback(sides.listed.side.listing.place))) {
      const message = `${sides.listed.side.description} responds again`;
      sides.abandonChange(new Trouble({ code: "side-recovered", message, retryable: true }));
      return;
    }
    const reasonToStay = isOptional ? this.#findReasonToStay(OPTIONAL_CHANGE.endsAtShare) : undefined;
    if (reasonToStay !== undefined) {
      sides.abandonChange(new Trouble({ code: "side-stalled", message: reasonToStay, retryable: true }));
      return;
    }
    const isAwaited = this.#fault !== undefined || step !== "copying";
    if (stallMs < (isAwaited ? STALL_LIMIT_MS : UNAWAITED_STALL_LIMIT_MS)) return;
    if (this.#fault !== undefined && isFallback(to.side.listing.place) && typeof this.#choose(true) === "string") return;
    sides.abandonChange(
      new Trouble({
        code: "side-stalled",
        message: `${to.side.description} has not responded for ${Math.round(stallMs)} ms`,
        retryable: true,
      }),
    );
  }

  async #change(place: SidePlace, reason: string, longestPauseMs?: number, failures?: FailureSeries): Promise<void> {
    const { sides, preference, makeSide, setSide, isRetired, clock, logger } = this.#options;
    const startedMs = clock.monotonicMs();
    const side = makeSide({ number: sides.nextNumber, place });
    side.onAskedToMove?.(() => {
      this.#askedToMove.add(side);
      preference.noteLost(place);
      this.#checkSoon();
    });
    const fields = { from: sides.listed.side.description, to: side.description, reason };
    this.#isChanging = true;
    let trouble: Trouble | undefined;
    try {
      trouble = await sides.changeTo(side, () => setSide(side.listing), longestPauseMs);
    } catch (error) {
      if (!(error instanceof Trouble)) throw error;
      // An error here means that this broker's registration has ended. The WAL is then marked as failed, unless a drain has just finished
      // and the WAL is no longer needed.
      if (!isRetired()) sides.fail(error);
      return;
    }
    this.#isChanging = false;
    if (trouble !== undefined) side.discard?.();
    if (this.#tasks.isClosed || sides.isClosed) return;
    const tookMs = Math.round(clock.monotonicMs() - startedMs);
    if (trouble === undefined) {
      this.#fault = undefined;
      this.#changes.succeeded.add(1);
      logger.info("wal.side-changed", `the WAL is now mirrored to ${side.description}`, { ...fields, tookMs });
    } else {
      if (isFallback(place)) this.#nextFallbackMs = clock.monotonicMs() + FALLBACK_PAUSE_MS;
      else preference.noteDeclined(place, trouble);
      failures?.noteFailure(clock.monotonicMs());
      this.#changes.failed.add(1);
      logger.info("wal.side-declined", `the WAL's remote replica cannot be moved yet: ${trouble.message}`, {
        ...fields,
        code: trouble.code,
        tookMs,
      });
    }
    this.#check();
  }

  #report(): void {
    const { sides, clock, logger } = this.#options;
    const degradedMs = Math.round(clock.monotonicMs() - this.#soundMs);
    if (this.#isDegraded) {
      if (this.#hasWarned || degradedMs < WARN_AFTER_MS) return;
      logger.warn("wal.mirror-degraded", this.#describeDegradation());
      this.#hasWarned = true;
      return;
    }
    if (this.#hasWarned) logger.info("wal.mirror-restored", `the WAL is mirrored to ${sides.listed.side.description}`, { degradedMs });
    this.#hasWarned = false;
    this.#soundMs = clock.monotonicMs();
  }

  #describeDegradation(): string {
    const { sides, preference } = this.#options;
    if (this.#fault !== undefined) return `acknowledgements wait for ${sides.listed.side.description}: ${this.#fault}`;
    const choice = preference.findMisfit?.() ?? this.#choose(false);
    const reason = typeof choice === "string" ? choice : "the WAL replica in the configured place is catching up";
    return `the WAL is mirrored to the cluster's bucket, which is as durable but slower: ${reason}`;
  }
}

function mayBeSlowerThanFallback(drawback: Drawback | undefined): boolean {
  return (drawback?.slowWriteMs ?? 0) >= SLOWER_THAN_FALLBACK.perhapsMs;
}

function isFallback(place: SidePlace): boolean {
  return trySideStore(place) === CLUSTER_STORE;
}
