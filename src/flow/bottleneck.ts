/**
 * Finds the resource that producers wait for: the network, the volume of the WAL, or neither. Late is not full. A request whose bytes have
 * all been acknowledged waits for a slow server, and more brokers or fewer consumers would not speed it up.
 *
 * The network is full in three cases:
 *
 * 1. A write to the WAL's side is still sending after 0.2 s, at two looks in a row. The kernel then has a queue, which does not wait for
 *    the receiving process.
 * 2. Producers wait, and for 3 s the WAL's window keeps deliveries at its target time. This finds a queue behind a proxy, or in an HTTP
 *    client whose sockets cannot be seen.
 * 3. Uploads are behind, and one of them has been sending for a second.
 *
 * A delivery is blamed on neither resource if this process was late itself for half of that time, as when it is short of CPU.
 *
 * Neighbours: `admission.ts` acts on the result, and `network/bandwidth.ts` passes it on to the other users of the network.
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

export const LOOK_EVERY_MS = 50;
const SIDE_SENDING_MS = 200;
/** The responses of a slow server also pass the target time, but they do not stay there. */
const CONTROL = { forMs: 3_000, pauseMs: 1_000 };
/** The rest of the WAL is kept for small senders. */
const NEARLY_FULL = 7 / 8;
/** An upload whose bytes cannot be seen counts as sending for `unwatchedMs`. */
const UPLOAD_SENDING = { afterMs: 1_000, pauseMs: 1_000, unwatchedMs: 12_000 };
/** While uploads are behind, producers get this part of what uploads deliver. The rest shortens the backlog. */
const PRODUCERS_SHARE = 3 / 4;
const OWN_DELAY_SHARE = 1 / 2;

export class Bottleneck {
  /** For how long senders have waited for each resource while it delivered. */
  readonly waitedMs: Record<Resource, number> = { network: 0, volume: 0 };
  /** Of the timer that calls `look`. */
  readonly ownDelay = new OwnDelay();
  readonly #options: BottleneckOptions;
  readonly #waitedSeconds: Readonly<Record<Resource, Counter>>;
  /** The last queue itself. The time in `Bandwidth` is later while producers pause or give way, and has no queue of the volume. */
  #queued: { readonly resource: Resource; readonly atMs: number } = { resource: "network", atMs: Number.NEGATIVE_INFINITY };
  #wasSideSending = false;
  /** When the kernel has last shown a queue before the side. */
  #seenMs = Number.NEGATIVE_INFINITY;
  /** Since when the window has kept deliveries at its target time, and the last of them that has queued. */
  readonly #control = { sinceMs: 0, atMs: Number.NEGATIVE_INFINITY };
  #countedMs = Number.NEGATIVE_INFINITY;
  /** The backlog of uploads at the last look, and up to which size producers may add to it while uploads are behind. */
  readonly #backlog = { bytes: 0, allowedBytes: 0 };
  #logged: { readonly resource: Resource; readonly sinceMs: number } | undefined;

  constructor(options: BottleneckOptions) {
    this.#options = options;
    const help = "Time in which producers have waited because this resource could not carry more. A rate near 1 means that it is full.";
    const declare = (resource: Resource): Counter => options.metrics.counter("weir_produce_wait_seconds_total", help, { resource });
    this.#waitedSeconds = { network: declare("network"), volume: declare("volume") };
  }

  /** Undefined: senders wait for a moment, for a slow server, or for an outage. */
  get resource(): Resource | undefined {
    if (this.areUploadsBehind) return "network";
    return this.#options.clock.monotonicMs() - this.#queued.atMs < FULL_FOR_MS ? this.#queued.resource : undefined;
  }

  /** Infinity: the last queue was not in the network. */
  get sinceNetworkQueueMs(): number {
    return this.#queued.resource === "network" ? this.#options.clock.monotonicMs() - this.#queued.atMs : Number.POSITIVE_INFINITY;
  }

  /** The log has the start of an overload, and `look` has yet to log its end. */
  get isOverloaded(): boolean {
    return this.#logged !== undefined;
  }

  /** While the bucket is slow or unavailable, the WAL goes on filling. So does one that has only its device, because that takes no bandwidth. */
  get areUploadsBehind(): boolean {
    const { wal, bandwidth, getSide, getBacklogBytes, isUploadAwaited } = this.#options;
    if (bandwidth.uploads.openBytes === 0) return false;
    // The pause of a hand-over is short only if little arrives during the upload before it.
    if (isUploadAwaited() && bandwidth.isFull) return [...bandwidth.uploads.open].some(({ progress }) => isBelievedToSend(progress));
    const isLong = getSide() !== undefined && getBacklogBytes() >= bandwidth.uploads.window.bytes;
    return (isLong || wal.usedShare >= NEARLY_FULL) && this.#isUploadSending(UPLOAD_SENDING.afterMs);
  }

  /**
   * A backlog is no debt. Example: a burst has left 800 MB, and uploads deliver 40 MB/s. Producers do not wait 20 s for all of it. They may
   * append 30 MB/s meanwhile.
   */
  mustAwaitUploads(): boolean {
    const { wal, getBacklogBytes, isUploadAwaited } = this.#options;
    if (!this.areUploadsBehind) return false;
    // The bytes that are admitted now would hide an upload that has ended since the last look.
    this.#followBacklog();
    return getBacklogBytes() >= this.#backlog.allowedBytes || wal.usedShare >= NEARLY_FULL || isUploadAwaited();
  }

  /** As in `Wal.onDelivered`. `hasLine`: producers wait for room in the window. */
  noteDelivered(bytes: number, tookMs: number, isSideLast: boolean, hasLine: boolean): void {
    const { getSide, bandwidth, clock } = this.#options;
    const [window, nowMs] = [bandwidth.wal, clock.monotonicMs()];
    window.heldMs = getSide()?.intervalMs ?? 0;
    const isSeen = nowMs - this.#seenMs <= tookMs;
    const delivery = window.note(bytes, tookMs, nowMs, isSeen);
    if (delivery !== "quick" && !isSeen && this.ownDelay.sumMs(nowMs, tookMs) >= OWN_DELAY_SHARE * tookMs) {
      this.#control.sinceMs = nowMs;
      return;
    }
    const isInControl = isSideLast && hasLine && window.isInControl(tookMs);
    if (!isInControl || nowMs - this.#control.atMs > CONTROL.pauseMs) this.#control.sinceMs = nowMs;
    if (delivery === "queued") this.#control.atMs = nowMs;
    const isShown = isInControl && (nowMs - this.#control.sinceMs >= CONTROL.forMs || this.sinceNetworkQueueMs < FULL_FOR_MS);
    if (delivery === "queued" && !isSideLast) this.#noteQueue("volume", tookMs);
    else if (delivery === "queued" && (isSeen || isShown)) this.#noteSideQueue(tookMs, hasLine);
    // Senders with one request in flight fill a network without a long queue.
    else if (isSideLast && window.isSlow(bytes, tookMs) && this.#isUploadSending(SIDE_SENDING_MS)) this.#countWait("network", tookMs);
  }

  /** Call it every LOOK_EVERY_MS while commits are on their way, producers wait, or `isOverloaded` holds. */
  look(hasLine: boolean): void {
    const { getSide, clock } = this.#options;
    this.ownDelay.noteRun(clock.monotonicMs());
    const isSideSending = getSide()?.isSendingSince?.(SIDE_SENDING_MS) === true;
    if (isSideSending && this.#wasSideSending) {
      this.#seenMs = clock.monotonicMs();
      this.#noteSideQueue(LOOK_EVERY_MS, hasLine);
    } else if (hasLine && this.areUploadsBehind) this.#noteQueue("network", LOOK_EVERY_MS);
    else if (hasLine && this.resource !== undefined) this.#countWait(this.resource, LOOK_EVERY_MS);
    this.#wasSideSending = isSideSending;
    this.#followBacklog();
    this.#logEnd();
  }

  /** Producers wait because they give way to consumers. That is no new sign of a queue. */
  noteGivingWay(): void {
    this.#countWait("network", LOOK_EVERY_MS);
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

  #noteSideQueue(forMs: number, hasLine: boolean): void {
    const { bandwidth } = this.#options;
    this.#noteQueue("network", forMs);
    bandwidth.noteSideQueued();
    if (hasLine) bandwidth.uploads.window.limitTo(bandwidth.wal.bytesPerMs);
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

  /** The last `forMs`, as far as they are not counted yet. */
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
