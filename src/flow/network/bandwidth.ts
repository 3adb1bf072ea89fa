/**
 * How one process shares its network (docs/decisions/0043-the-network-is-a-resource.md). Each path to a bucket or a peer has a priority.
 * The network counts as *full* while produced bytes queue in it. `../bottleneck.ts` detects that.
 *
 * A limit of "4 s" means as many bytes as the network delivers in 4 s.
 *
 * | Priority     | Limit on bytes in flight                 | While the network is full                                |
 * |--------------|------------------------------------------|----------------------------------------------------------|
 * | `metadata`   | none                                     |                                                          |
 * | `wal`        | 0.4 s, enforced by `../admission.ts`     | late requests are not sent a second time                 |
 * | `parcels`    | 0.4 s                                    | late requests are not sent a second time                 |
 * | `uploads`    | 4 s. Producers wait if more is queued    | no more bytes in flight than the WAL's limit             |
 * | `reads`      | 1 s                                      |                                                          |
 * | `background` | 4 s                                      | like `uploads`, and at most 1/64 of the WAL's rate       |
 */
import type { Clock } from "../../base/clock.ts";
import { Progress } from "../../base/waits/progress.ts";
import { DeliveryWindow, type WindowShape } from "./delivery-window.ts";
import { OptionalRateLimiter } from "./optional-rate-limiter.ts";
import { TransferQueue, type TransferQueueOptions } from "./transfer-queue.ts";

/** The priorities whose transfers may have to queue. `background` is for merging, log compaction, tables and backfills. */
export const QUEUES = ["parcels", "uploads", "reads", "background"] as const;
export type Priority = "metadata" | "wal" | (typeof QUEUES)[number];

const MEBIBYTE = 1024 * 1024;
/** The network or the volume counts as full for this long after bytes were last seen to queue in it. */
export const FULL_FOR_MS = 3_000;
/** The time for which `wasFull` and `isCongested` stay true after the last sign of a full network. */
const LATELY_MS = 15_000;
/**
 * On a full network, background work gets the fraction `share` of the WAL's write rate. Its pauses are capped, so that it never stops
 * completely.
 */
const BACKGROUND = { share: 1 / 64, longestPauseMs: 60_000 };
/**
 * How long a request may make no progress on a full network. Such a network loses packets, and TCP retransmits after 0.2 s, 0.4 s, 0.8 s
 * and so on.
 */
const PAUSE_WHILE_FULL_MS = 3_000;
/**
 * Sets the timeout of a request whose socket's progress cannot be observed. The timeout assumes that the request is sent at the fraction
 * `share` of the measured rate, and at no more than 1 MB/s (`fastestBytesPerMs`). That cap does not apply to writes to a WAL's remote
 * replica, or to relayed records.
 */
const UNWATCHED = { share: 1 / 4, fastestBytesPerMs: 1_000 };

export class Bandwidth {
  readonly wal = new DeliveryWindow({ queueMs: 400, firstBytes: MEBIBYTE });
  readonly parcels: TransferQueue;
  readonly uploads: TransferQueue;
  readonly reads: TransferQueue;
  readonly background: TransferQueue;
  /**
   * The rate limiter for background work while the network is full. Background traffic that does not go through the queue `background` uses
   * it too.
   */
  readonly backgroundLimiter: OptionalRateLimiter;
  /** The window `wal` counts bytes before compression. This returns the share of them that the WAL's replica sends now. */
  getWalSentShare = (): number => 1;
  readonly #clock: Clock;
  /**
   * When the network last counted as full. The time can be set in the future while producers are throttled, because they then send nothing
   * that would show that the network is still full.
   */
  #fullMs = Number.NEGATIVE_INFINITY;
  #sideQueuedMs = Number.NEGATIVE_INFINITY;
  #lateMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
    const onLate = (): void => {
      this.#lateMs = clock.monotonicMs();
    };
    const makeQueue = (shape: WindowShape, rules?: Partial<TransferQueueOptions>): TransferQueue =>
      new TransferQueue({ ...shape, clock, onLate, isNetworkFull: () => this.isFull, getLimitBytes: () => Infinity, ...rules });
    const getWalSentBytes = (): number => this.wal.bytes * this.getWalSentShare();
    this.parcels = makeQueue({ queueMs: 400, firstBytes: 8 * MEBIBYTE });
    // Limit the uploads' bytes in flight further only while the network is delaying writes to the WAL's remote replica. At other times
    // producers may be waiting for the uploads themselves, and fewer parallel uploads would make them wait longer.
    const getLimitBytes = (): number => (clock.monotonicMs() - this.#sideQueuedMs < FULL_FOR_MS ? getWalSentBytes() : Infinity);
    this.uploads = makeQueue({ queueMs: 4_000, firstBytes: 512 * MEBIBYTE }, { getLimitBytes });
    this.reads = makeQueue({ queueMs: 1_000, firstBytes: 16 * MEBIBYTE });
    // On a full network, background work gets a fraction of the WAL's write rate or of the upload rate, whichever is lower. The WAL's rate
    // alone would not do, because a WAL without a remote replica can be written faster than the network could carry.
    const getBytesPerMs = (): number => BACKGROUND.share * Math.min(this.wal.bytesPerMs, this.uploads.window.bytesPerMs);
    this.backgroundLimiter = new OptionalRateLimiter(clock, BACKGROUND.longestPauseMs, () => (this.wasFull ? getBytesPerMs() : Infinity));
    const yielding = { limiter: this.backgroundLimiter, getLimitBytes: () => (this.isFull ? getWalSentBytes() : Infinity) };
    this.background = makeQueue({ queueMs: 4_000, firstBytes: 64 * MEBIBYTE }, yielding);
  }

  get isFull(): boolean {
    return this.#clock.monotonicMs() - this.#fullMs < FULL_FOR_MS;
  }

  /** True if the network has room to send a late request a second time, in parallel (a hedged request). */
  get hasRoom(): boolean {
    return !this.isFull && this.parcels.waitingCount === 0;
  }

  get wasFull(): boolean {
    return this.#clock.monotonicMs() - this.#fullMs < LATELY_MS;
  }

  /** True if the network was recently full, or transfers were late. Latencies then say nothing about a broker or a bucket. */
  get isCongested(): boolean {
    return this.#clock.monotonicMs() - Math.max(this.#fullMs, this.#lateMs) < LATELY_MS;
  }

  /**
   * Records that the network is full: producers have to wait although bytes are being delivered. `forMs` is the throttle time that the
   * producers were given.
   */
  noteFull(forMs = 0): void {
    this.#fullMs = Math.max(this.#fullMs, this.#clock.monotonicMs() + forMs);
  }

  /** Records that writes to the WAL's remote replica are queued in the network behind other bytes. */
  noteSideQueued(): void {
    this.#sideQueuedMs = this.#clock.monotonicMs();
    this.noteFull();
  }

  /** Returns the progress tracker for a request that begins now. `isPeerFull` says whether the receiver's network is full. */
  watch(priority: Priority, bytes: number, isPeerFull?: () => boolean): Progress {
    const window = priority === "wal" ? this.wal : this[priority === "metadata" ? "uploads" : priority].window;
    const fastest = priority === "wal" || priority === "parcels" ? Number.POSITIVE_INFINITY : UNWATCHED.fastestBytesPerMs;
    return new Progress(this.#clock, {
      // Even if the socket's progress can be observed, the request gets extra time for sending, because a proxy acknowledges bytes long
      // before they arrive. That time is kept short, because the estimate of the network's rate may be out of date.
      getSendingMs: (isWatched) =>
        isWatched ? window.targetMs * Math.min(2, bytes / window.bytes) : bytes / Math.min(fastest, UNWATCHED.share * window.bytesPerMs),
      getPauseMs: () => (this.isFull || isPeerFull?.() === true ? PAUSE_WHILE_FULL_MS : 0),
    });
  }
}
