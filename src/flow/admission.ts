/**
 * Back-pressure for producers. It admits only as many records as the WAL can make durable soon, and as uploads can keep up with. Beyond
 * that, producers wait in a queue, in order of arrival. A *small sender*, a producer that uses far less than its share, bypasses the queue.
 * Internal appends, such as those of coordinators, never wait here.
 *
 * Nothing here is needed for safety. Related files:
 * - `network/bandwidth.ts` limits the bytes in flight.
 * - `bottleneck.ts` finds out whether the network or the volume is full.
 * - `catch-up-share.ts` leaves bandwidth for lagging consumers.
 * - `storage/wal/reservations.ts` reserves the space in the WAL.
 */
import type { Clock, TimerHandle } from "../base/clock.ts";
import { abortableWait } from "../base/waits/abortable-wait.ts";
import { Bottleneck, type BottleneckOptions, CHECK_INTERVAL_MS, type Resource } from "./bottleneck.ts";
import { CatchUpShare } from "./catch-up-share.ts";

export interface AdmissionOptions extends BottleneckOptions {
  readonly clock: Clock;
}

interface Waiter {
  readonly bytes: number;
  readonly admit: () => void;
}

/** The bytes that a sender has appended while others had to wait. They decay exponentially, with the time constant RECENT_MS. */
interface Usage {
  bytes: number;
  atMs: number;
}

/**
 * The period over which active producers are counted. It is also the time constant with which the count of each producer's recent bytes
 * decays.
 */
const RECENT_MS = 1_000;
/**
 * Defines which producers send so little that they may bypass the queue. A producer qualifies in either of two ways:
 * - Its recent rate is at most `share` times the WAL's rate, divided by the number of producers. That number counts as at least
 *   `leastSenders`. For example, with a WAL of 120 MB/s and 4 producers, the limit is 10 MB/s.
 * - It has recently sent at most `leastBytes`, and at most `allBytes` divided by the number of producers.
 */
const SMALL = { share: 1 / 3, leastSenders: 4, leastBytes: 48 * 1024, allBytes: 1024 * 1024 };
/**
 * Producers that send little normally bypass the queue. But even they must wait once the WAL's unacknowledged bytes reach a hard limit:
 * `windows` times the usual limit, plus `bytes`.
 */
const SMALL_LIMIT = { windows: 4, bytes: 4 * 1024 * 1024 };
/**
 * Defines the throttle time in a Produce response. It is `times` the part of the request's wait that exceeds `fromMs`, and at most `maxMs`.
 * For example, a wait of 700 ms gives 800 ms. Throttled clients hold their records back, so a long queue costs no bandwidth (decision 0043
 * in docs/decisions).
 */
const THROTTLE = { fromMs: 500, times: 4, maxMs: 5_000 };

export class Admission {
  readonly catchUp: CatchUpShare;
  readonly #options: AdmissionOptions;
  readonly #queue = new Set<Waiter>();
  readonly #usages = new WeakMap<object, Usage>();
  readonly #bottleneck: Bottleneck;
  #waitingBytes = 0;
  /** The number of senders in the current period of RECENT_MS, and in the previous one. */
  #senders = { sinceMs: 0, count: 0, formerCount: 0 };
  /** When a sender was last admitted from the queue. */
  #movedMs = Number.NEGATIVE_INFINITY;
  #timer: TimerHandle | undefined;
  #isClosed = false;

  constructor(options: AdmissionOptions) {
    const { wal, metrics } = options;
    this.#options = options;
    this.#bottleneck = new Bottleneck(options);
    this.catchUp = new CatchUpShare(options);
    wal.onDelivered((bytes, tookMs, isSideLast) => {
      this.#bottleneck.noteDelivered(bytes, tookMs, isSideLast, this.#queue.size > 0);
      if (this.#queue.size > 0) this.#admitWaiting();
      if (this.#bottleneck.isOverloaded) this.#keepChecking();
    });
    metrics.observedGauge(
      "weir_produce_waiting_bytes",
      "Bytes of records that wait for the network or the volume.",
      () => this.#waitingBytes,
    );
  }

  /** The total time that producers have waited for the network, and for the WAL's volume. */
  get waitedMs(): Readonly<Record<Resource, number>> {
    return this.#bottleneck.waitedMs;
  }

  /**
   * True if background appends, such as a cluster link's backfill, must pause to leave room for producers. Normally they pause while
   * producers are queued. But on a saturated network producers are always queued, so background appends would never run. In that case only
   * their rate limiter applies.
   */
  get mustBackgroundWait(): boolean {
    const { wal, bandwidth } = this.#options;
    if (bandwidth.backgroundLimiter.pauseMs > 0) return true;
    if (bandwidth.isFull) return false;
    return this.#queue.size > 0 || 4 * wal.pendingBytes >= bandwidth.wal.bytes || this.#bottleneck.areUploadsBehind;
  }

  /** Returns the warnings that /readyz and `weir cluster` show. */
  getWarnings(): readonly string[] {
    if (this.catchUp.isInForce) return ["the network of this broker is full, so producers give way to consumers that are behind"];
    if (this.#options.bandwidth.wasFull) return ["the network of this broker is full, so producers may wait, and background work yields"];
    const isVolumeFull = this.#bottleneck.resource === "volume" || this.#options.wal.isVolumeLimiting;
    return isVolumeFull ? ["the volume of this broker's WAL is at its limit, so producers may wait"] : [];
  }

  /** Returns whether the sender may append `bytes` now, without waiting. This is on the hot path. */
  tryAdmit(sender: object, bytes: number): boolean {
    this.#keepChecking();
    const isAdmitted = (this.#queue.size === 0 && this.#hasRoom(bytes)) || this.#isClosed || this.#tryPass(sender, bytes);
    if (isAdmitted) this.catchUp.noteProduced(bytes);
    return isAdmitted;
  }

  /** Calls `reserve` when the sender is admitted. Rejects with `signal.reason` on an abort. */
  async admit<Room>(sender: object, bytes: number, signal: AbortSignal | undefined, reserve: () => Promise<Room>): Promise<Room> {
    if (this.tryAdmit(sender, bytes)) return reserve();
    return abortableWait<Promise<Room>>(signal, (resolve) => {
      const admit = (): void => {
        this.#findUsage(sender).bytes += bytes;
        this.catchUp.noteProduced(bytes);
        resolve(reserve());
      };
      const waiter = { bytes, admit };
      this.#queue.add(waiter);
      this.#waitingBytes += bytes;
      return () => this.#remove(waiter);
    });
  }

  /**
   * Returns the throttle time for a producer whose request has waited for `waitedMs`. Throttling makes records wait in the clients, where
   * waiting costs nothing. In a long queue at the broker, requests would time out and be sent again. The wait counts only up to the time
   * that the current queue needs to drain, so a producer that is alone hardly pauses.
   */
  throttle(waitedMs: number): number {
    const { bandwidth } = this.#options;
    if (waitedMs < 1 || (this.#bottleneck.resource === undefined && !this.catchUp.isInForce)) return 0;
    const queueMs = Math.min(waitedMs, this.#waitingBytes / bandwidth.wal.bytesPerMs);
    const throttleMs = Math.ceil(Math.min(THROTTLE.maxMs, Math.max(1, THROTTLE.times * (queueMs - THROTTLE.fromMs))));
    if (bandwidth.isFull) bandwidth.noteFull(throttleMs);
    return throttleMs;
  }

  /**
   * The time since a producer was last admitted from the queue, or Infinity if the queue is empty. `CallTimeout` uses it to keep a waiting
   * request from timing out while the queue advances. A timeout would only make the client send the same bytes again.
   */
  get silentMs(): number {
    return this.#queue.size > 0 ? this.#options.clock.monotonicMs() - this.#movedMs : Number.POSITIVE_INFINITY;
  }

  /** Call it when the WAL has failed or is closing. All waiting senders are admitted, and the WAL rejects them. */
  close(): void {
    this.#isClosed = true;
    this.#admitWaiting();
    this.#timer?.cancel();
  }

  /**
   * Returns whether an append fits within the limit on the WAL's unacknowledged bytes, and nothing else holds producers back. A request
   * counts as at most half of that limit. Otherwise a large one would have to wait until no bytes are unacknowledged. That may never
   * happen, because producers that send little bypass the queue.
   */
  #hasRoom(bytes: number): boolean {
    const { wal, bandwidth } = this.#options;
    const windowBytes = bandwidth.wal.bytes;
    const fits = wal.pendingBytes + Math.min(bytes, windowBytes / 2) <= windowBytes;
    return fits && this.catchUp.mayProduce && !this.#bottleneck.mustAwaitUploads();
  }

  #tryPass(sender: object, bytes: number): boolean {
    const { wal, bandwidth } = this.#options;
    const usage = this.#findUsage(sender);
    const senderCount = Math.max(SMALL.leastSenders, this.#queue.size + 1, this.#senders.count, this.#senders.formerCount);
    const smallBytes = Math.max(
      Math.min(SMALL.leastBytes, SMALL.allBytes / senderCount),
      (SMALL.share * bandwidth.wal.bytesPerMs * RECENT_MS) / senderCount,
    );
    if (usage.bytes + bytes > smallBytes || wal.pendingBytes >= SMALL_LIMIT.windows * bandwidth.wal.bytes + SMALL_LIMIT.bytes) return false;
    usage.bytes += bytes;
    return true;
  }

  #findUsage(sender: object): Usage {
    const nowMs = this.#options.clock.monotonicMs();
    const { sinceMs, count } = this.#senders;
    if (nowMs - sinceMs >= RECENT_MS)
      this.#senders = { sinceMs: nowMs, count: 0, formerCount: nowMs - sinceMs < 2 * RECENT_MS ? count : 0 };
    const usage = this.#usages.get(sender) ?? { bytes: 0, atMs: Number.NEGATIVE_INFINITY };
    this.#usages.set(sender, usage);
    if (usage.atMs < this.#senders.sinceMs) this.#senders.count += 1;
    usage.bytes *= Math.exp((usage.atMs - nowMs) / RECENT_MS);
    usage.atMs = nowMs;
    return usage;
  }

  #keepChecking(): void {
    if (this.#isClosed || this.#timer !== undefined) return;
    const { clock } = this.#options;
    this.#timer = clock.schedule(CHECK_INTERVAL_MS, this.#check);
    this.#bottleneck.ownDelay.expect(clock.monotonicMs() + CHECK_INTERVAL_MS);
  }

  /**
   * Checks periodically whether the network or the volume is full, and admits waiting producers. It stops on an idle broker, so that no
   * timer runs there.
   */
  readonly #check = (): void => {
    const [bottleneck, hasQueue] = [this.#bottleneck, this.#queue.size > 0];
    this.#timer = undefined;
    bottleneck.check(hasQueue);
    this.catchUp.check(bottleneck.sinceNetworkQueueMs);
    if (hasQueue && this.catchUp.isInForce) bottleneck.noteGivingWay();
    this.#admitWaiting();
    if (hasQueue || this.#options.wal.pendingBytes > 0 || bottleneck.isOverloaded) this.#keepChecking();
  };

  #admitWaiting(): void {
    for (const waiter of this.#queue) {
      if (!this.#isClosed && !this.#hasRoom(waiter.bytes)) return;
      this.#remove(waiter);
      this.#movedMs = this.#options.clock.monotonicMs();
      waiter.admit();
    }
  }

  #remove(waiter: Waiter): void {
    if (this.#queue.delete(waiter)) this.#waitingBytes -= waiter.bytes;
  }
}
