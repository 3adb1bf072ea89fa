/**
 * Tracks the partition logs that are being opened, with one attempt for each partition, and decides how long a client's request waits for
 * them.
 *
 * Waiting is costly, because a connection's responses are sent in order, so one waiting request holds up all later ones. Giving up is
 * costly too, because a producer with acks=0 or without retries loses a rejected record. So a request waits as long as any attempt makes
 * progress, even if its own partition takes a minute behind thousands of others. It gives up only if its attempt is *stuck*. That happens
 * in two cases:
 *
 * - No attempt has made progress for 6 s. Until one does, each new attempt counts as stuck after half a second.
 * - The partition's previous attempt has failed, and this one has not succeeded within half a second.
 *
 * A stuck attempt keeps running. If a retry fails slowly, requests for the partition are rejected at once for 2 s, without a new attempt.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import { Trouble } from "../../base/trouble.ts";
import { type StreamId, type StreamKey, streamKey } from "../../storage/types.ts";

export interface RunningOpeningsOptions<Result> {
  readonly clock: Pick<Clock, "monotonicMs" | "schedule">;
  readonly open: (id: StreamId) => Promise<Result>;
  /** Returns a number that changes whenever any partition log that is being opened makes progress. */
  readonly getProgress: () => number;
  readonly onFailure: (id: StreamId) => void;
}

interface Opening<Result> {
  readonly result: Promise<Result>;
  readonly firstTick: number;
  /**
   * The promise on which client requests wait for the log to open. Unlike `result`, it rejects as soon as the opening is stuck. It is
   * created for the first request that waits.
   */
  forClients: PromiseWithResolvers<Result> | undefined;
  /** The error that explains why opening the partition's log makes no progress. */
  stuckBy: unknown;
}

interface Failure {
  readonly error: unknown;
  /** The monotonic time until which clients get this error at once, without a new attempt to open the partition. */
  readonly pauseEndMs: number;
}

/**
 * The interval of the timer that checks whether the opening of logs makes progress. Waiting time is counted in these ticks and not by the
 * clock, so that a suspended process does not mistake its own pause for an unresponsive bucket.
 */
const TICK_MS = 250;
/**
 * Clients that wait for partition logs to open get an error when none of those logs has made progress for this long. The value allows for a
 * slow bucket that takes 3 s, and for a read on a dead connection, which is retried after 4 s (`objectstore/hung-calls.ts`).
 */
export const SILENT_MS = 6_000;
/**
 * A client always waits at least this long for a partition's log to open. That is enough if opening needs no reads, or only a few quick
 * ones. The value is two timer ticks, because the first tick may come at once.
 */
export const GRACE_MS = 2 * TICK_MS;
/**
 * If a repeated attempt to open a partition takes at least this long to fail, client requests start no new attempt for RETRY_PAUSE_MS. A
 * quicker failure does not hold up a connection, so the next request may try again.
 */
export const SLOW_FAILURE_MS = 100;
export const RETRY_PAUSE_MS = 2_000;

export class RunningOpenings<Result> {
  readonly #options: RunningOpeningsOptions<Result>;
  readonly #running = new Map<StreamKey, Opening<Result>>();
  /** The partitions whose last opening has failed. */
  readonly #failures = new Map<StreamKey, Failure>();
  #stuckCount = 0;
  #timer: TimerHandle | undefined;
  #tick = 0;
  #progress = 0;
  #progressTick = 0;
  #isClosed = false;

  constructor(options: RunningOpeningsOptions<Result>) {
    this.#options = options;
  }

  /** The number of logs that are being opened, without those that make no progress ("stuck"). */
  get promisingCount(): number {
    return this.#running.size - this.#stuckCount;
  }

  /** Starts to open the partition's log unless that is already under way, and waits for the result. */
  join(id: StreamId): Promise<Result> {
    return this.#findOrBegin(id).result;
  }

  /**
   * Opens the partition's log for a client's request. Unlike `join`, it rejects as soon as the opening counts as stuck, although the
   * opening continues.
   */
  joinForClient(id: StreamId): Promise<Result> {
    const key = streamKey(id);
    const failure = this.#running.has(key) ? undefined : this.#failures.get(key);
    if (failure !== undefined && this.#options.clock.monotonicMs() < failure.pauseEndMs) return Promise.reject(failure.error);
    const opening = this.#findOrBegin(id);
    if (opening.stuckBy !== undefined) return Promise.reject(opening.stuckBy);
    if (opening.forClients === undefined) {
      opening.forClients = Promise.withResolvers();
      opening.result.then(opening.forClients.resolve, opening.forClients.reject);
    }
    return opening.forClients.promise;
  }

  /** Forgets the failure of a partition that this broker no longer leads. */
  forget(id: StreamId): void {
    this.#failures.delete(streamKey(id));
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #findOrBegin(id: StreamId): Opening<Result> {
    const key = streamKey(id);
    const known = this.#running.get(key);
    if (known !== undefined) return known;
    // If no log is being opened and none has failed to open, restart the time without progress. Idle time must not count as being stuck.
    if (this.#running.size + this.#failures.size === 0) this.#progressTick = this.#tick;
    const { clock } = this.#options;
    const beganMs = clock.monotonicMs();
    const result = this.#options.open(id).then(
      (opened) => {
        this.#end(key);
        this.#failures.delete(key);
        return opened;
      },
      (error: unknown) => {
        this.#end(key);
        const nowMs = clock.monotonicMs();
        const pauseMs = this.#failures.has(key) && nowMs - beganMs >= SLOW_FAILURE_MS ? RETRY_PAUSE_MS : 0;
        this.#failures.set(key, { error, pauseEndMs: nowMs + pauseMs });
        this.#options.onFailure(id);
        throw error;
      },
    );
    const opening = { result, firstTick: this.#tick, forClients: undefined, stuckBy: undefined };
    this.#running.set(key, opening);
    this.#scheduleTick();
    return opening;
  }

  #end(key: StreamKey): void {
    if (this.#running.get(key)!.stuckBy !== undefined) this.#stuckCount -= 1;
    this.#running.delete(key);
    if (this.#running.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #scheduleTick(): void {
    if (!this.#isClosed) this.#timer ??= this.#options.clock.schedule(TICK_MS, () => this.#onTick());
  }

  #onTick(): void {
    this.#timer = undefined;
    this.#scheduleTick();
    this.#tick += 1;
    const progress = this.#options.getProgress();
    if (progress !== this.#progress) this.#progressTick = this.#tick;
    this.#progress = progress;
    const isSilent = (this.#tick - this.#progressTick) * TICK_MS >= SILENT_MS;
    if (this.promisingCount === 0 || (!isSilent && this.#failures.size === 0)) return;
    const silence = isSilent ? silentTrouble() : undefined;
    for (const [key, opening] of this.#running) {
      if (opening.stuckBy !== undefined || (this.#tick - opening.firstTick) * TICK_MS < GRACE_MS) continue;
      opening.stuckBy = this.#failures.get(key)?.error ?? silence;
      if (opening.stuckBy === undefined) continue;
      this.#stuckCount += 1;
      opening.forClients?.reject(opening.stuckBy);
    }
  }
}

function silentTrouble(): Trouble {
  return new Trouble({
    code: "partition-not-open",
    message: `its producer state is being read, and no read has been answered for ${SILENT_MS / 1_000} s`,
    retryable: true,
    remedy: "Check the object store. The partition is served as soon as its state has been read.",
  });
}
