/**
 * Back-pressure for producers: admits only the records that the WAL can make durable soon, and that uploads keep up with. Beyond that,
 * producers wait in order of arrival. One that uses far less than its share passes the others. Internal appends, such as those of
 * coordinators, never wait here.
 *
 * Nothing here is needed for safety. Neighbours: `base/network/bandwidth.ts` has the windows, and `wal/reservations.ts` the room itself.
 */
import type { Clock, TimerHandle } from "../base/clock.ts";
import type { Bandwidth } from "../base/network/bandwidth.ts";
import { SMALL_BYTES } from "../base/network/delivery-window.ts";
import { abortableWait } from "../base/waits/abortable-wait.ts";
import type { Counter, Metrics } from "../telemetry/telemetry.ts";
import type { Reservation } from "./types.ts";
import type { Wal } from "./wal/wal.ts";

export const RESOURCES = ["network", "volume"] as const;
export type Resource = (typeof RESOURCES)[number];

export interface AdmissionOptions {
  readonly wal: Pick<Wal, "pendingBytes" | "onDelivered" | "usedShare" | "sides">;
  readonly bandwidth: Bandwidth;
  /** What uploads have yet to send. */
  readonly getBacklogBytes: () => number;
  /** A hand-over or a drain waits for uploads. */
  readonly isUploadAwaited: () => boolean;
  readonly clock: Clock;
  readonly metrics: Metrics;
}

interface Waiter {
  readonly bytes: number;
  readonly admit: () => void;
}

/** What a sender has appended while others had to wait. It decays with RECENT_MS. */
interface Usage {
  bytes: number;
  atMs: number;
}

const LOOK_EVERY_MS = 50;
const RECENT_MS = 1_000;
/** A small sender has at most this part of an even share among at least so many, or at most `leastBytes` within `allBytes`. */
const SMALL = { share: 1 / 3, leastSenders: 4, leastBytes: 48 * 1024, allBytes: 1024 * 1024 };
/** Small senders wait too if the WAL has so many windows, and so many bytes more. */
const SMALL_LIMIT = { windows: 4, bytes: 4 * 1024 * 1024 };
/** The rest of the WAL is kept for small senders. */
const NEARLY_FULL = 7 / 8;
/** Uploads are held up by the network if one has been sending for `afterMs`. An unwatched one counts as sending for `unwatchedMs`. */
const SENDING = { afterMs: 1_000, silentMs: 1_000, unwatchedMs: 12_000 };
const THROTTLE = { fromMs: 500, times: 4, maxMs: 5_000 };
/** Without a delivery for so long, senders wait for an outage. */
const DELIVERING_MS = 3_000;

export class Admission {
  /** For how long senders have waited for each resource while it delivered. */
  readonly waitedMs: Record<Resource, number> = { network: 0, volume: 0 };
  readonly #options: AdmissionOptions;
  readonly #line = new Set<Waiter>();
  readonly #usages = new WeakMap<object, Usage>();
  readonly #waitedSeconds: Readonly<Record<Resource, Counter>>;
  #waitingBytes = 0;
  /** The senders of this period of RECENT_MS, and of the one before. */
  #senders = { sinceMs: 0, count: 0, formerCount: 0 };
  /** The last delivery that has queued, and the first of those that followed each other. */
  #queued: { resource: Resource; sinceMs: number; atMs: number } = { resource: "network", sinceMs: 0, atMs: Number.NEGATIVE_INFINITY };
  /** When a sender last left the line. */
  #movedMs = Number.NEGATIVE_INFINITY;
  #countedMs = Number.NEGATIVE_INFINITY;
  #timer: TimerHandle | undefined;
  #isClosed = false;

  constructor(options: AdmissionOptions) {
    const { wal, metrics } = options;
    this.#options = options;
    wal.onDelivered((bytes, tookMs, isSideLast) => this.#noteDelivered(bytes, tookMs, isSideLast));
    const help = "Time in which producers have waited because this resource could not carry more. A rate near 1 means that it is full.";
    const declare = (resource: Resource): Counter => metrics.counter("weir_produce_wait_seconds_total", help, { resource });
    this.#waitedSeconds = { network: declare("network"), volume: declare("volume") };
    metrics.observedGauge(
      "weir_produce_waiting_bytes",
      "Bytes of records that wait for the network or the volume.",
      () => this.#waitingBytes,
    );
  }

  /** True: work that nobody waits for should pause, so that no sender has to. */
  get isBehind(): boolean {
    const { wal, bandwidth } = this.#options;
    return this.#line.size > 0 || 4 * wal.pendingBytes >= bandwidth.wal.bytes || this.#areUploadsBehind;
  }

  /** Hot path. */
  tryAdmit(sender: object, bytes: number): boolean {
    return (this.#line.size === 0 && this.#hasRoom(bytes)) || this.#isClosed || this.#tryPass(sender, bytes);
  }

  /** Calls `reserve` when it is the sender's turn. Rejects with `signal.reason`. */
  async admit(sender: object, bytes: number, signal: AbortSignal | undefined, reserve: () => Promise<Reservation>): Promise<Reservation> {
    if (this.tryAdmit(sender, bytes)) return reserve();
    return abortableWait<Promise<Reservation>>(signal, (resolve) => {
      const admit = (): void => {
        this.#findUsage(sender).bytes += bytes;
        resolve(reserve());
      };
      const waiter = { bytes, admit };
      this.#line.add(waiter);
      this.#waitingBytes += bytes;
      this.#timer ??= this.#options.clock.schedule(LOOK_EVERY_MS, this.#look);
      return () => this.#remove(waiter);
    });
  }

  /**
   * The throttle time of a sender that has waited. Clients give a request up after some seconds, and send it again. So a long line must
   * wait in the clients, where that costs nothing. A sender that is alone should not pause.
   */
  throttle(waitedMs: number): number {
    const { bandwidth } = this.#options;
    const resource = waitedMs < 1 ? undefined : this.#findResource();
    if (resource === undefined) return 0;
    const lineMs = Math.min(waitedMs, this.#waitingBytes / bandwidth.wal.bytesPerMs);
    const throttleMs = Math.ceil(Math.min(THROTTLE.maxMs, Math.max(1, THROTTLE.times * (lineMs - THROTTLE.fromMs))));
    if (bandwidth.isFull) bandwidth.noteFull(throttleMs);
    return throttleMs;
  }

  /** For `CallTimeout`. A sender is not rejected while the line moves, because it would only send the same bytes again. */
  get silentMs(): number {
    return this.#line.size > 0 && this.#findResource() !== undefined
      ? this.#options.clock.monotonicMs() - this.#movedMs
      : Number.POSITIVE_INFINITY;
  }

  /** The WAL has failed or is closing. It rejects all who wait. */
  close(): void {
    this.#isClosed = true;
    this.#admitWaiting();
    this.#timer?.cancel();
  }

  /** A request that is larger than the window needs it nearly empty. Small senders keep it from being empty. */
  #hasRoom(bytes: number): boolean {
    const { wal, bandwidth } = this.#options;
    const windowBytes = bandwidth.wal.bytes;
    const fits = wal.pendingBytes + Math.min(bytes, windowBytes / 2) <= windowBytes;
    return fits && !this.#areUploadsBehind;
  }

  /** During an outage of the bucket the WAL goes on filling. So does one that has only its device, because that takes no bandwidth. */
  get #areUploadsBehind(): boolean {
    const { wal, bandwidth, getBacklogBytes, isUploadAwaited } = this.#options;
    const { uploads } = bandwidth;
    if (uploads.openBytes === 0) return false;
    // The pause of a hand-over is short only if little arrives during the upload before it.
    const isUrgent = isUploadAwaited() && bandwidth.isFull;
    const isLong = wal.sides !== undefined && getBacklogBytes() >= uploads.window.bytes;
    if (!isUrgent && !isLong && wal.usedShare < NEARLY_FULL) return false;
    for (const { progress } of uploads.open) {
      const isBelieved = (isUrgent || progress.ageMs >= SENDING.afterMs) && (progress.isWatched || progress.ageMs < SENDING.unwatchedMs);
      if (isBelieved && progress.silentMs < SENDING.silentMs) return true;
    }
    return false;
  }

  #tryPass(sender: object, bytes: number): boolean {
    const { wal, bandwidth } = this.#options;
    const usage = this.#findUsage(sender);
    const senderCount = Math.max(SMALL.leastSenders, this.#line.size + 1, this.#senders.count, this.#senders.formerCount);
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

  #noteDelivered(bytes: number, tookMs: number, isSideLast: boolean): void {
    const { wal, bandwidth, clock } = this.#options;
    bandwidth.wal.heldMs = wal.sides?.listed.side.intervalMs ?? 0;
    const [nowMs, resource] = [clock.monotonicMs(), isSideLast ? "network" : "volume"] as const;
    if (bandwidth.wal.note(bytes, tookMs, nowMs)) {
      const sinceMs = nowMs - this.#queued.atMs < DELIVERING_MS ? Math.min(nowMs, this.#queued.sinceMs) : nowMs;
      this.#queued = { resource, sinceMs, atMs: nowMs };
      // After a single hiccup, the commits that follow are quick again.
      if (nowMs - tookMs >= sinceMs) this.#noteQueue(resource, tookMs);
    } else if (isSideLast && bandwidth.uploads.openBytes > 0 && bandwidth.wal.isSlow(bytes, tookMs)) {
      // Senders with one request in flight fill a network without a long queue.
      this.#countWait(resource, tookMs);
    } else if (this.#line.size === 0 && bytes > SMALL_BYTES) this.#queued.sinceMs = Number.POSITIVE_INFINITY;
    if (this.#line.size > 0) this.#admitWaiting();
  }

  /** Senders with few requests in flight never reach the line. They wait for their acknowledgements instead. */
  #noteQueue(resource: Resource, tookMs: number): void {
    const { bandwidth } = this.#options;
    this.#countWait(resource, tookMs);
    if (resource !== "network") return;
    bandwidth.noteSideQueued();
    if (this.#line.size > 0) bandwidth.uploads.window.limitTo(bandwidth.wal.bytesPerMs);
  }

  /** The last `forMs`, as far as they are not counted yet. */
  #countWait(resource: Resource, forMs: number): void {
    const nowMs = this.#options.clock.monotonicMs();
    const newMs = Math.min(forMs, nowMs - this.#countedMs);
    this.#countedMs = nowMs;
    this.waitedMs[resource] += newMs;
    this.#waitedSeconds[resource].add(newMs / 1000);
  }

  /** Undefined: senders wait for a moment, or for an outage. */
  #findResource(): Resource | undefined {
    if (this.#areUploadsBehind) return "network";
    return this.#options.clock.monotonicMs() - this.#queued.atMs < DELIVERING_MS ? this.#queued.resource : undefined;
  }

  readonly #look = (): void => {
    const { bandwidth, clock } = this.#options;
    const resource = this.#line.size === 0 ? undefined : this.#findResource();
    if (resource !== undefined) {
      this.#countWait(resource, LOOK_EVERY_MS);
      if (this.#areUploadsBehind) bandwidth.noteFull();
    }
    this.#admitWaiting();
    this.#timer = this.#line.size === 0 ? undefined : clock.schedule(LOOK_EVERY_MS, this.#look);
  };

  #admitWaiting(): void {
    for (const waiter of this.#line) {
      if (!this.#isClosed && !this.#hasRoom(waiter.bytes)) return;
      this.#remove(waiter);
      this.#movedMs = this.#options.clock.monotonicMs();
      waiter.admit();
    }
  }

  #remove(waiter: Waiter): void {
    if (this.#line.delete(waiter)) this.#waitingBytes -= waiter.bytes;
  }
}
