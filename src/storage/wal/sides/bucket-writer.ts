/**
 * Sends the PUTs of a WAL replica in a bucket, with hedging and retries. Every request for a key has the same bytes, so they may overlap.
 * The first success settles the key. The other requests are cancelled, and their responses are ignored.
 *
 * | Answer                            | What follows                                                                                   |
 * |-----------------------------------|------------------------------------------------------------------------------------------------|
 * | none within the usual p95         | a hedge (`hedge-times.ts`), for at most one object in ten, and not within 2 s of a 503         |
 * | no byte moves for 1 s, 2 s, ...   | another request, because the connection may be dead                                            |
 * | 412                               | the key is read: the same bytes are a success, other bytes are a fence, and a 404 is a failure |
 * | 409, 503, unknown, any other      | another request after a pause of at most 1 s                                                   |
 *
 * A key has at most two requests, and only a silent one is cancelled. There are no hedges while the network is full, or for a store that
 * allows one write a second to a key. Retries end only when the side is closed: an outage of the bucket must not end a broker.
 * Until then the store is kept warm, so that the first object after a pause waits for no session and no handshake.
 */
import { drawPauseMs } from "../../../base/backoff.ts";
import type { Clock, TimerHandle } from "../../../base/clock.ts";
import type { Bandwidth } from "../../../base/network/bandwidth.ts";
import { type Progress, whenSilent } from "../../../base/network/progress.ts";
import type { Random } from "../../../base/random.ts";
import { Trouble } from "../../../base/trouble.ts";
import type { ObjectStore } from "../../../objectstore/object-store.ts";
import type { Logger, Metrics } from "../../../telemetry/telemetry.ts";
import { BucketMeters, type CopyReason, FailureReport } from "./bucket-report.ts";
import { HedgeTimes } from "./hedge-times.ts";
import { SENDING_PAUSE_MS, SIDE_SEALED } from "./wal-side.ts";

export interface BucketWriterOptions {
  /** The cluster's folder in the side's bucket. */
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
  /** True: a failure that does not pass by itself, such as a denied access, rejects. */
  readonly givesUp?: boolean | undefined;
  /** The key is settled, and no request reads `bytes` any more. */
  readonly onUnused?: (() => void) | undefined;
}

export interface CreatedObject {
  /** More than one request was sent. Another one may still reach the store, and create the key again after its deletion. */
  readonly hasLateCopies: boolean;
}

interface Creation extends NewObject, PromiseWithResolvers<CreatedObject> {
  readonly beganMs: number;
  readonly progress: Progress;
  /** The requests that are neither answered nor cancelled, oldest first. */
  readonly open: Map<AbortController, Progress>;
  /** Also counts the cancelled requests that have not returned yet. */
  runningCount: number;
  sentCount: number;
  failureCount: number;
  silenceCount: number;
  hedgeTimer: TimerHandle | undefined;
  retryTimer: Pick<TimerHandle, "cancel"> | undefined;
}

/** The time of a hedge holds for so many bytes. */
const TIMED_BYTES = 4 * 1024 * 1024;
const OBJECTS_PER_HEDGE = 10;
/** What a calm time saves up for a burst of slow requests. */
const MAX_SAVED_HEDGES = 5;
const NO_HEDGE_AFTER_503_MS = 2_000;
const SILENCE = { firstMs: 1_000, maxMs: 15_000 };
/** A slow bucket takes long for every request, and more of them would make that worse. */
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
  /** Each object earns 1, and a hedge costs OBJECTS_PER_HEDGE. The first one is free. */
  #hedgeCredit = OBJECTS_PER_HEDGE;
  #noHedgeUntilMs = Number.NEGATIVE_INFINITY;
  /** A moving average of the requests that succeeded. */
  #usualMs = 0;
  #closedBy: Trouble | undefined;

  /** `side`: for messages. */
  constructor(side: string, options: BucketWriterOptions) {
    this.#options = options;
    this.#side = side;
    this.#meters = new BucketMeters(options.metrics);
    this.#report = new FailureReport(side, options);
    this.#letStoreCool = options.store.keepWarm?.();
  }

  /** As in `WalSide`. */
  get silentMs(): number {
    return this.#unsettled.values().next().value?.progress.silentMs ?? Number.POSITIVE_INFINITY;
  }

  /** As in `WalSide`. */
  isSendingSince(ageMs: number): boolean {
    const isSending = (request: Progress): boolean => request.ageMs >= ageMs && request.isSending(SENDING_PAUSE_MS);
    return this.#unsettled.values().some(({ open }) => open.values().some(isSending));
  }

  /** Resolves when the key has these bytes. Rejects with SIDE_SEALED when it has others, and with the reason of `close`. */
  create(object: NewObject): Promise<CreatedObject> {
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
      this.#settle(creation, isOwn ? undefined : this.#sealed(creation.key));
    } catch (error) {
      if (!creation.open.delete(request)) return;
      if (!(error instanceof Trouble)) throw error;
      this.#noteFailure(creation, error);
    } finally {
      creation.runningCount -= 1;
      if (creation.runningCount === 0 && !this.#unsettled.has(creation)) creation.onUnused?.();
    }
  }

  /** Whether the key has these bytes. An object that exists may be this broker's own, from another request. */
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

  /** Only the first call for a key counts. */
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

  #sealed(key: string): Trouble {
    const message = `another broker has taken this WAL over: ${this.#side} is sealed at ${key}`;
    return new Trouble({ code: SIDE_SEALED, message, retryable: false, exitCode: 70 });
  }
}

function countTimedParts({ bytes }: NewObject): number {
  return Math.max(1, Math.ceil(bytes.length / TIMED_BYTES));
}
