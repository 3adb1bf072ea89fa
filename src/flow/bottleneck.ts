/**
 * Finds the resource that producers wait for: the network, the volume of the WAL, or neither. A slow write alone does not prove that either
 * is full. If TCP has acknowledged all its bytes, the write waits for a slow server, and more brokers or fewer consumers would not speed it
 * up.
 *
 * The network counts as full in three cases:
 *
 * 1. A write to the WAL's remote replica is still being sent after 0.2 s, at two consecutive polls. The kernel then has a send queue, which
 * does not depend on the receiving process.
 * 2. Producers wait, and for 3 s the limit on the WAL's bytes in flight keeps its commits at their target time. This finds a queue behind a
 * proxy, or in an HTTP client whose sockets cannot be observed.
 * 3. Uploads have a backlog, and one of them has been sending for a second.
 *
 * A slow write is blamed on neither resource if this process was itself delayed for half of that time, as when it is short of CPU.
 *
 * `admission.ts` acts on the result, and `network/bandwidth.ts` passes it on to the other users of the network.
 */
import type { Clock } from "../base/clock.ts";
import type { Progress } from "../base/waits/progress.ts";
import type { Counter, Logger, Metrics } from "../telemetry/telemetry.ts";
import { type Bandwidth, FULL_FOR_MS } from "./network/bandwidth.ts";
import { OwnDelay } from "./own-delay.ts";
import type { StoragePort } from "./ports.ts";

export const RESOURCES = ["network", "volume"] as const;
export type Resource = (typeof RESOURCES)[number];

export interface BottleneckOptions extends StoragePort {
  readonly bandwidth: Bandwidth;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

/** The interval between two polls of the sockets' send queues in the kernel, which show whether the network is full. */
export const CHECK_INTERVAL_MS = 50;
/** If a write to the WAL's remote replica is still being sent after this time, that is a sign of a full network. */
const SIDE_SENDING_MS = 200;
/**
 * The thresholds for detecting a full network when the sockets show no queue. The WAL limits its bytes in flight so that a commit takes a
 * target time. If commits keep taking about that time for `forMs`, they are queueing in the network. A gap of more than `pauseMs` between
 * two such commits restarts the count. A slow server can also delay commits to the target time, but not steadily.
 */
const CONTROL = { forMs: 3_000, pauseMs: 1_000 };
/** The WAL counts as nearly full when this share of its space is used. The rest is reserved for producers that send little. */
const NEARLY_FULL = 7 / 8;
/**
 * An upload that is still sending its bytes is a sign of a full network. It counts as sending if it is older than `afterMs`, and has made
 * progress within the last `pauseMs`. If its socket cannot be observed, it counts only until it is `unwatchedMs` old.
 */
const UPLOAD_SENDING = { afterMs: 1_000, pauseMs: 1_000, unwatchedMs: 12_000 };
/**
 * While the network cannot keep up with the upload backlog, producers may append at this share of the upload rate. The remainder reduces
 * the backlog.
 */
const PRODUCERS_SHARE = 3 / 4;
/**
 * A late WAL commit is not blamed on the network or the volume if this process itself was delayed for at least this share of the commit's
 * time.
 */
const OWN_DELAY_SHARE = 1 / 2;

export class Bottleneck {
  /** The total time that producers have waited because the network or the volume was full. Outages do not count. */
  readonly waitedMs: Record<Resource, number> = { network: 0, volume: 0 };
  /** Measures how late the timer that calls `check` fires, which shows when this process itself was delayed. */
  readonly ownDelay = new OwnDelay();
  readonly #options: BottleneckOptions;
  readonly #waitedSeconds: Readonly<Record<Resource, Counter>>;
  /**
   * The resource (network or volume) in which bytes were last seen to queue, and when. `Bandwidth.isFull` is no substitute: it ignores the
   * volume, and it stays true while producers are merely throttled or giving way to consumers.
   */
  #queued: { readonly resource: Resource; readonly atMs: number } = { resource: "network", atMs: Number.NEGATIVE_INFINITY };
  #wasSideSending = false;
  /** The last time at which the kernel had a send queue for a write to the WAL's remote replica. */
  #seenMs = Number.NEGATIVE_INFINITY;
  /**
   * The state for detecting a full network from the duration of WAL commits (see `CONTROL`). Since `sinceMs`, the commits have steadily
   * taken about their target time. `atMs` is the last time at which a commit was delayed by a queue.
   */
  readonly #control = { sinceMs: 0, atMs: Number.NEGATIVE_INFINITY };
  #countedMs = Number.NEGATIVE_INFINITY;
  /** The upload backlog at the last poll, and the size up to which producers may add to it while uploads are behind. */
  readonly #backlog = { bytes: 0, allowedBytes: 0 };
  #logged: { readonly resource: Resource; readonly sinceMs: number } | undefined;

  constructor(options: BottleneckOptions) {
    this.#options = options;
    const help = "Time in which producers have waited because this resource could not carry more. A rate near 1 means that it is full.";
    const declare = (resource: Resource): Counter => options.metrics.counter("weir_produce_wait_seconds_total", help, { resource });
    this.#waitedSeconds = { network: declare("network"), volume: declare("volume") };
  }

  /**
   * The resource that is full: the network or the WAL's volume. It is undefined if neither is, which includes brief waits, a slow server
   * and an outage.
   */
  get resource(): Resource | undefined {
    if (this.areUploadsBehind) return "network";
    return this.#options.clock.monotonicMs() - this.#queued.atMs < FULL_FOR_MS ? this.#queued.resource : undefined;
  }

  /** The time since bytes were last seen to queue in the network. It is Infinity if the last observed queue was in the volume. */
  get sinceNetworkQueueMs(): number {
    return this.#queued.resource === "network" ? this.#options.clock.monotonicMs() - this.#queued.atMs : Number.POSITIVE_INFINITY;
  }

  /** True from the log event `overload.started` until `check` has logged `overload.ended`. */
  get isOverloaded(): boolean {
    return this.#logged !== undefined;
  }

  /**
   * True if uploads to the bucket are behind because the network is full. It is false if the cause is a slow or unavailable bucket, so
   * producers then keep filling the WAL. A WAL without a remote replica uses no bandwidth. With such a WAL, uploads count as behind only
   * when the WAL is nearly full.
   */
  get areUploadsBehind(): boolean {
    const { wal, bandwidth, getSide, getBacklogBytes, isUploadAwaited } = this.#options;
    if (bandwidth.uploads.openBytes === 0) return false;
    // While a partition move or a shutdown waits for uploads on a full network, any active upload counts as a backlog, so producers are
    // held back. Then few new records are left to upload when the move or the shutdown pauses the partitions.
    if (isUploadAwaited() && bandwidth.isFull) return [...bandwidth.uploads.open].some(({ progress }) => isBelievedToSend(progress));
    const isLong = getSide() !== undefined && getBacklogBytes() >= bandwidth.uploads.window.bytes;
    return (isLong || wal.usedShare >= NEARLY_FULL) && this.#isUploadSending(UPLOAD_SENDING.afterMs);
  }

  /**
   * Returns whether producers must wait for uploads to catch up. Producers are slowed down, but not blocked until the whole backlog is
   * gone. For example, a burst has left a backlog of 800 MB, and uploads deliver 40 MB/s. Instead of waiting for 20 s, producers may keep
   * appending at 30 MB/s.
   */
  mustAwaitUploads(): boolean {
    const { wal, getBacklogBytes, isUploadAwaited } = this.#options;
    if (!this.areUploadsBehind) return false;
    // Update the backlog before admitting more records. Otherwise the new bytes would hide the decrease from an upload that has finished
    // since the last poll.
    this.#followBacklog();
    return getBacklogBytes() >= this.#backlog.allowedBytes || wal.usedShare >= NEARLY_FULL || isUploadAwaited();
  }

  /**
   * Records that WAL commits have become ready to be acknowledged, and judges whether they met a queue. `isSideLast` says that the remote
   * replica finished after the local device. `hasQueue` says that producers wait for admission.
   */
  noteDelivered(bytes: number, tookMs: number, isSideLast: boolean, hasQueue: boolean): void {
    const { getSide, bandwidth, clock } = this.#options;
    const [window, nowMs] = [bandwidth.wal, clock.monotonicMs()];
    window.heldMs = getSide()?.intervalMs ?? 0;
    const isSeen = nowMs - this.#seenMs <= tookMs;
    const delivery = window.note(bytes, tookMs, nowMs, isSeen);
    if (delivery !== "quick" && !isSeen && this.ownDelay.sumMs(nowMs, tookMs) >= OWN_DELAY_SHARE * tookMs) {
      this.#control.sinceMs = nowMs;
      return;
    }
    const isInControl = isSideLast && hasQueue && window.isInControl(tookMs);
    if (!isInControl || nowMs - this.#control.atMs > CONTROL.pauseMs) this.#control.sinceMs = nowMs;
    if (delivery === "queued") this.#control.atMs = nowMs;
    const isShown = isInControl && (nowMs - this.#control.sinceMs >= CONTROL.forMs || this.sinceNetworkQueueMs < FULL_FOR_MS);
    if (delivery === "queued" && !isSideLast) this.#noteQueue("volume", tookMs);
    else if (delivery === "queued" && (isSeen || isShown)) this.#noteSideQueue(tookMs, hasQueue);
    // A slow write during a slow upload counts as waiting for the network too. Producers with one request in flight can fill a network
    // without causing a long queue.
    else if (isSideLast && window.isSlow(bytes, tookMs) && this.#isUploadSending(SIDE_SENDING_MS)) this.#countWait("network", tookMs);
  }

  /**
   * Polls for a full network. Call it every CHECK_INTERVAL_MS while WAL commits are in flight, producers wait, or `isOverloaded` is true.
   * `hasQueue` means that producers are waiting.
   */
  check(hasQueue: boolean): void {
    const { getSide, clock } = this.#options;
    this.ownDelay.noteRun(clock.monotonicMs());
    const isSideSending = getSide()?.isSendingSince?.(SIDE_SENDING_MS) === true;
    if (isSideSending && this.#wasSideSending) {
      this.#seenMs = clock.monotonicMs();
      this.#noteSideQueue(CHECK_INTERVAL_MS, hasQueue);
    } else if (hasQueue && this.areUploadsBehind) this.#noteQueue("network", CHECK_INTERVAL_MS);
    else if (hasQueue && this.resource !== undefined) this.#countWait(this.resource, CHECK_INTERVAL_MS);
    this.#wasSideSending = isSideSending;
    this.#followBacklog();
    this.#logEnd();
  }

  /**
   * Records that producers are being held back to leave bandwidth for lagging consumers. The network stays marked as full, but the time of
   * the last observed queue is not updated.
   */
  noteGivingWay(): void {
    this.#countWait("network", CHECK_INTERVAL_MS);
    this.#options.bandwidth.noteFull();
  }

  #followBacklog(): void {
    const { bandwidth, getBacklogBytes } = this.#options;
    const [backlog, bytes] = [this.#backlog, getBacklogBytes()];
    const allowedBytes = backlog.allowedBytes - (1 - PRODUCERS_SHARE) * Math.max(0, backlog.bytes - bytes);
    if (bytes < bandwidth.uploads.window.bytes) backlog.allowedBytes = bytes;
    else backlog.allowedBytes = this.areUploadsBehind ? allowedBytes : Math.max(allowedBytes, bytes);
    backlog.bytes = bytes;
  }

  #isUploadSending(afterMs: number): boolean {
    for (const { progress } of this.#options.bandwidth.uploads.open) {
      if (progress.ageMs < afterMs) continue;
      if (progress.isWatched ? progress.isSending(UPLOAD_SENDING.pauseMs) : isBelievedToSend(progress)) return true;
    }
    return false;
  }

  #noteSideQueue(forMs: number, hasQueue: boolean): void {
    const { bandwidth } = this.#options;
    this.#noteQueue("network", forMs);
    bandwidth.noteSideQueued();
    if (hasQueue) bandwidth.uploads.window.limitTo(bandwidth.wal.bytesPerMs * bandwidth.getWalSentShare());
  }

  #noteQueue(resource: Resource, forMs: number): void {
    const { bandwidth, clock, logger } = this.#options;
    this.#queued = { resource, atMs: clock.monotonicMs() };
    this.#countWait(resource, forMs);
    if (resource === "network") bandwidth.noteFull();
    if (this.#logged !== undefined) return;
    this.#logged = { resource, sinceMs: this.#queued.atMs };
    logger.info("overload.started", `the ${resource} of this broker is full, so producers wait and background work yields`, { resource });
  }

  #logEnd(): void {
    const { bandwidth, logger } = this.#options;
    if (this.#logged === undefined || bandwidth.wasFull || this.resource !== undefined) return;
    const { resource, sinceMs } = this.#logged;
    const seconds = Math.ceil((this.#queued.atMs - sinceMs) / 1000);
    logger.info("overload.ended", `the ${resource} of this broker has room again`, { resource, seconds });
    this.#logged = undefined;
  }

  /** Counts the last `forMs` as waiting time, except for the part that is already counted. */
  #countWait(resource: Resource, forMs: number): void {
    const nowMs = this.#options.clock.monotonicMs();
    const newMs = Math.min(forMs, nowMs - this.#countedMs);
    this.#countedMs = nowMs;
    this.waitedMs[resource] += newMs;
    this.#waitedSeconds[resource].add(newMs / 1000);
  }
}

function isBelievedToSend({ isWatched, ageMs, silentMs }: Progress): boolean {
  return (isWatched || ageMs < UPLOAD_SENDING.unwatchedMs) && silentMs < UPLOAD_SENDING.pauseMs;
}
