/**
 * Sends the PUTs of a WAL replica in a bucket, with hedging and retries. Every request for a key has the same bytes, so the requests may
 * overlap. The first success decides. The other requests are then cancelled, and their responses are ignored.
 *
 * The next step depends on the response:
 * - No response within the usual p95: a duplicate request (a hedge, see `hedge-times.ts`) is sent. That happens for at most one object in
 *   ten, and not within 2 s of a 503.
 * - No byte moves for 1 s, then 2 s, and so on: another request is sent, because the connection may be dead.
 * - 412, the key exists: the key is read. The same bytes mean success. Other bytes mean that a failover has fenced this broker. A 404 is
 *   retried.
 * - 409, 503, an unknown outcome or any other error: the request is retried after a pause of at most 1 s.
 *
 * A key has at most two open requests, so a third one cancels the oldest. No hedge is sent while the network is saturated, or to a store
 * that allows only one write a second to a key. Retries end only when the replica is closed, because an outage of the bucket must not stop
 * a broker. Until then the store's session and connections are kept open, so that the first PUT after a pause needs no handshake.
 */
import { assert } from "../../../base/assert.ts";
import { drawPauseMs } from "../../../base/backoff.ts";
import type { Clock, TimerHandle } from "../../../base/clock.ts";
import type { Random } from "../../../base/random.ts";
import { Trouble } from "../../../base/trouble.ts";
import { type Progress, whenSilent } from "../../../base/waits/progress.ts";
import type { Bandwidth } from "../../../flow/network/bandwidth.ts";
import type { ObjectStore } from "../../../objectstore/object-store.ts";
import type { Logger, Metrics } from "../../../telemetry/telemetry.ts";
import { BucketMeters, type CopyReason, FailureReport } from "./bucket-report.ts";
import { HedgeTimes } from "./hedge-times.ts";
import { SENDING_PAUSE_MS, sealedTrouble } from "./wal-side.ts";

export interface BucketWriterOptions {
  /** The cluster's folder in the bucket that stores the WAL replica. */
  readonly store: ObjectStore;
  readonly bandwidth: Bandwidth;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly onBug: (error: unknown) => void;
}

export interface NewObject {
  readonly key: string;
  readonly bytes: Uint8Array;
  /**
   * If true, the object's upload fails at the first error that is not retriable, such as denied access. By default, its PUT is retried
   * after every error.
   */
  readonly givesUp?: boolean | undefined;
  /** Is called when the PUT has its final outcome and no request reads `bytes` any more, so that the buffer can be reused. */
  readonly onUnused?: (() => void) | undefined;
}

export interface CreatedObject {
  /** True if more than one PUT was sent for the key. A late one may still reach the store, and recreate the object after its deletion. */
  readonly hasLateCopies: boolean;
}

interface Creation extends NewObject, PromiseWithResolvers<CreatedObject> {
  readonly beganMs: number;
  readonly progress: Progress;
  /** The PUT requests for this object that have no response yet and were not cancelled, oldest first. */
  readonly open: Map<AbortController, Progress>;
  /** How many PUT requests for this object are still running, including cancelled ones that have not returned yet. */
  runningCount: number;
  sentCount: number;
  failureCount: number;
  silenceCount: number;
  hedgeTimer: TimerHandle | undefined;
  retryTimer: Pick<TimerHandle, "cancel"> | undefined;
}

/**
 * A slow PUT of WAL data is duplicated (hedged) after a delay that is based on the recent p95 latency. For objects above this size, the
 * delay grows in proportion: an object of 8 MiB waits twice as long.
 */
const TIMED_BYTES = 4 * 1024 * 1024;
const OBJECTS_PER_HEDGE = 10;
/**
 * A slow PUT of WAL data may be duplicated (hedged), for one in ten objects on average. The allowance accumulates while it is unused, up to
 * this many duplicates, which a burst of slow requests can then use.
 */
const MAX_SAVED_HEDGES = 5;
const NO_HEDGE_AFTER_503_MS = 2_000;
const SILENCE = { firstMs: 1_000, maxMs: 15_000 };
/**
 * A PUT of WAL data is sent again if it makes no progress for this multiple of the average PUT time, but for at least 1 s. If the whole
 * bucket is slow, earlier retries would only add load.
 */
const SILENCE_IN_USUAL_TIMES = 3;
const MAX_OPEN_REQUESTS = 2;
const BACKOFF = { firstPauseMs: 20, maxPauseMs: 1_000 };

export class BucketWriter {
  readonly #options: BucketWriterOptions;
  readonly #side: string;
  readonly #meters: BucketMeters;
  readonly #report: FailureReport;
  readonly #unsettled = new Set<Creation>();
  readonly #hedgeTimes = new HedgeTimes();
  readonly #letStoreCool: (() => void) | undefined;
  /**
   * The budget that limits duplicate (hedged) PUTs to one in ten objects. Each object adds 1, and a duplicate costs 10 (OBJECTS_PER_HEDGE).
   * The budget starts with enough for one duplicate.
   */
  #hedgeCredit = OBJECTS_PER_HEDGE;
  #noHedgeUntilMs = Number.NEGATIVE_INFINITY;
  /** The moving average of the duration of successful PUTs. */
  #usualMs = 0;
  #closedBy: Trouble | undefined;

  /** `side` is the name by which log lines and error messages refer to the WAL replica that this writer uploads. */
  constructor(side: string, options: BucketWriterOptions) {
    this.#options = options;
    this.#side = side;
    this.#meters = new BucketMeters(options.metrics);
    this.#report = new FailureReport(side, options);
    this.#letStoreCool = options.store.keepWarm?.();
  }

  /** The time since the oldest unfinished PUT of WAL data last sent or received a byte. It is Infinity if no PUT is unfinished. */
  get silentMs(): number {
    return this.#unsettled.values().next().value?.progress.silentMs ?? Number.POSITIVE_INFINITY;
  }

  /** Whether a PUT that began at least `ageMs` ago is still sending its bytes from this machine. */
  isSendingSince(ageMs: number): boolean {
    const isSending = (request: Progress): boolean => request.ageMs >= ageMs && request.isQueued(SENDING_PAUSE_MS);
    return this.#unsettled.values().some(({ open }) => open.values().some(isSending));
  }

  /** The promises for the outcomes of all WAL objects whose PUT has not finished yet. */
  get openPuts(): readonly Promise<CreatedObject>[] {
    return Array.from(this.#unsettled, ({ promise }) => promise);
  }

  /**
   * Writes an object of the WAL's replica to the bucket, and resolves once it is stored. Rejects with the error code SIDE_SEALED if the key
   * already holds other bytes, which means that a failover has fenced this broker. Also rejects after this writer was closed.
   */
  create(object: NewObject): Promise<CreatedObject> {
    assert(object.bytes.length > 0, "the owner writes an object that looks like a fence", object.key);
    if (this.#closedBy !== undefined) return Promise.reject(this.#closedBy);
    const { clock, bandwidth } = this.#options;
    const { promise, resolve, reject } = Promise.withResolvers<CreatedObject>();
    const creation: Creation = {
      key: object.key,
      bytes: object.bytes,
      givesUp: object.givesUp,
      onUnused: object.onUnused,
      promise,
      resolve,
      reject,
      beganMs: clock.monotonicMs(),
      progress: bandwidth.watch("wal", object.bytes.length),
      open: new Map(),
      runningCount: 0,
      sentCount: 0,
      failureCount: 0,
      silenceCount: 0,
      hedgeTimer: undefined,
      retryTimer: undefined,
    };
    this.#unsettled.add(creation);
    this.#hedgeCredit = Math.min(this.#hedgeCredit + 1, MAX_SAVED_HEDGES * OBJECTS_PER_HEDGE);
    const hedgeMs = this.#hedgeTimes.getMs(object.bytes.length) * countTimedParts(object);
    creation.hedgeTimer = clock.schedule(hedgeMs, () => this.#hedge(creation));
    this.#send(creation, "first");
    return creation.promise;
  }

  close(reason: Trouble): void {
    this.#closedBy ??= reason;
    this.#letStoreCool?.();
    for (const creation of this.#unsettled) this.#settle(creation, reason);
  }

  #hedge(creation: Creation): void {
    const { clock, store, bandwidth } = this.#options;
    const isAllowed = this.#hedgeCredit >= OBJECTS_PER_HEDGE && clock.monotonicMs() >= this.#noHedgeUntilMs && bandwidth.hasRoom;
    if (!isAllowed || store.limitsKeyWrites === true || creation.sentCount > 1 || creation.open.size === 0) return;
    this.#hedgeCredit -= OBJECTS_PER_HEDGE;
    this.#send(creation, "hedge");
  }

  #send(creation: Creation, reason: CopyReason): void {
    const { open } = creation;
    const [oldest] = open.keys();
    if (oldest !== undefined && open.size >= MAX_OPEN_REQUESTS && open.delete(oldest)) oldest.abort();
    const [request, progress] = [new AbortController(), creation.progress.beginAttempt()];
    open.set(request, progress);
    creation.sentCount += 1;
    creation.runningCount += 1;
    this.#meters.puts[reason].add(1);
    this.#retryWhenSilent(creation);
    this.#request(creation, request, progress).catch(this.#options.onBug);
  }

  #retryWhenSilent(creation: Creation): void {
    const firstMs = Math.max(SILENCE.firstMs, SILENCE_IN_USUAL_TIMES * this.#usualMs);
    const silenceMs = Math.ceil(Math.min(SILENCE.maxMs, firstMs * 2 ** creation.silenceCount));
    const all = {
      get silentMs() {
        return Math.min(...creation.open.values().map(({ silentMs }) => silentMs));
      },
    };
    creation.retryTimer?.cancel();
    creation.retryTimer = whenSilent(this.#options.clock, all, silenceMs, () => {
      creation.silenceCount += 1;
      const message = `${creation.key} has no response after ${silenceMs} ms`;
      this.#report.noteFailure({ code: "store-timeout", message, remedy: "Check the network and the load of the store.", retryable: true });
      this.#send(creation, "retry");
    });
  }

  async #request(creation: Creation, request: AbortController, progress: Progress): Promise<void> {
    const sentMs = this.#options.clock.monotonicMs();
    try {
      const isOwn = await this.#put(creation, request.signal, progress);
      if (isOwn && this.#unsettled.has(creation)) this.#noteSuccess(creation, sentMs);
      creation.open.delete(request);
      this.#settle(creation, isOwn ? undefined : sealedTrouble(this.#side, creation.key));
    } catch (error) {
      if (!creation.open.delete(request)) return;
      if (!(error instanceof Trouble)) throw error;
      this.#noteFailure(creation, error);
    } finally {
      creation.runningCount -= 1;
      if (creation.runningCount === 0 && !this.#unsettled.has(creation)) creation.onUnused?.();
    }
  }

  /**
   * Sends one conditional PUT, and returns whether the key now holds these bytes. If the key exists already, its content is compared,
   * because an earlier request of this broker may have created it.
   */
  async #put({ key, bytes }: NewObject, signal: AbortSignal, progress: Progress): Promise<boolean> {
    const { store } = this.#options;
    const options = { signal, progress, isSingleAttempt: true };
    if ((await store.createOnce(key, bytes, options)).outcome === "created") return true;
    signal.throwIfAborted();
    const found = await store.get(key, undefined, options);
    if (found !== undefined) return Buffer.compare(found, bytes) === 0;
    throw new Trouble({ code: "store-conflict", message: `${key} existed for a PUT and was missing for a GET`, retryable: true });
  }

  #noteSuccess(creation: Creation, sentMs: number): void {
    const { beganMs, bytes, failureCount } = creation;
    const nowMs = this.#options.clock.monotonicMs();
    this.#usualMs += (nowMs - sentMs - this.#usualMs) / 8;
    if (failureCount === 0) this.#hedgeTimes.note(bytes.length, (nowMs - beganMs) / countTimedParts(creation));
    this.#meters.seconds.observe((nowMs - beganMs) / 1_000);
    this.#meters.bytes.add(bytes.length);
    this.#report.noteSuccess();
  }

  #noteFailure(creation: Creation, trouble: Trouble): void {
    const { clock, random } = this.#options;
    this.#meters.failures.add(1);
    if (trouble.code === "store-unavailable") this.#noHedgeUntilMs = clock.monotonicMs() + NO_HEDGE_AFTER_503_MS;
    if (creation.givesUp === true && !trouble.retryable) {
      this.#settle(creation, trouble);
      return;
    }
    this.#report.noteFailure(trouble);
    creation.failureCount += 1;
    creation.retryTimer?.cancel();
    creation.retryTimer = clock.schedule(drawPauseMs(BACKOFF, creation.failureCount, random), () => this.#send(creation, "retry"));
  }

  /**
   * Ends an object's upload by resolving or rejecting its promise. Any duplicate PUTs and retries for the object are cancelled. Later calls
   * for the same object do nothing.
   */
  #settle(creation: Creation, failure: Trouble | undefined): void {
    if (!this.#unsettled.delete(creation)) return;
    creation.hedgeTimer?.cancel();
    creation.retryTimer?.cancel();
    const cancelled = [...creation.open.keys()];
    creation.open.clear();
    for (const request of cancelled) request.abort();
    if (failure === undefined) creation.resolve({ hasLateCopies: creation.sentCount > 1 });
    else creation.reject(failure);
  }
}

function countTimedParts({ bytes }: NewObject): number {
  return Math.max(1, Math.ceil(bytes.length / TIMED_BYTES));
}
