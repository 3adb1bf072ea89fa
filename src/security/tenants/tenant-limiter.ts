/**
 * Enforces one tenant's rate limits on this broker. The requests of its users wait here, in order of arrival, before they take memory or
 * are decoded.
 *
 * A client quota works differently. It pauses a connection only after its request was served, and allows a burst of ten seconds' worth of
 * its rate. For a tenant that would not do, because each new connection would get one request for free, and the burst would slow down other
 * tenants. Here the largest burst is `BURST_S` seconds' worth of the rate, plus one request.
 *
 * The Produce requests of clients that have left wait apart. They get only the rate that connected clients do not need.
 */

import type { Clock, TimerHandle } from "../../base/clock.ts";
import { RateMeter } from "../../base/rates/rate-meter.ts";
import type { TenantLimits } from "../../metadata/maps/tenants.ts";
import type { RequestLimiter, RequestQuota } from "../quotas.ts";

export const TENANT_QUOTAS: readonly RequestQuota[] = ["produce", "fetch", "request"];

export const BURST_S = 0.1;
/**
 * The longest time that a fetch waits for its tenant's fetch limit. One that would wait longer is answered at once, with a throttle time
 * and no records.
 */
export const LONGEST_FETCH_WAIT_MS = 1_000;
/** The longest interval between two checks of a tenant's queued requests, so that they notice soon if the tenant's limit is changed. */
const RECHECK_MS = 100;
/**
 * The longest time that the rate limiter spends on starting a tenant's queued requests in one event-loop iteration. The limit is needed
 * because many requests are due at once after the broker's process was paused.
 */
const SLICE_MS = 0.25;

interface Waiting {
  readonly bytes: number;
  readonly order: number;
}

interface Due extends Waiting {
  readonly quota: RequestQuota;
  readonly begin: () => void;
}

const makeQueues = (): Readonly<Record<RequestQuota, Map<() => void, Waiting>>> => ({
  produce: new Map(),
  fetch: new Map(),
  request: new Map(),
});

export class TenantLimiter implements RequestLimiter {
  readonly #clock: Clock;
  readonly #getLimits: () => TenantLimits;
  readonly #meters: Readonly<Record<RequestQuota, RateMeter>>;
  /** The queue of each quota, keyed by the function that starts the request. */
  readonly #queues = makeQueues();
  readonly #lastQueues = makeQueues();
  #waitingProduceBytes = 0;
  #arrivals = 0;
  #timer: TimerHandle | undefined;
  #dueMs = Number.POSITIVE_INFINITY;
  #isReleasing = false;

  constructor(clock: Clock, getLimits: () => TenantLimits) {
    this.#clock = clock;
    this.#getLimits = getLimits;
    const nowMs = clock.monotonicMs();
    this.#meters = { produce: new RateMeter(nowMs), fetch: new RateMeter(nowMs), request: new RateMeter(nowMs) };
  }

  /** Returns the limit in bytes a second, or in percent for "request". */
  getRate(quota: RequestQuota): number | undefined {
    const limits = this.#getLimits();
    return quota === "produce" ? limits.produceBytesPerSecond : quota === "fetch" ? limits.fetchBytesPerSecond : limits.requestPercentage;
  }

  /**
   * Returns true if the request may begin now. Otherwise it is queued, and `begin` is called later. The bytes of a Produce request count
   * from when it begins.
   */
  tryAdmit(quota: RequestQuota, bytes: number, begin: () => void, isLast = false): boolean {
    const isFirst = this.#queues[quota].size + (isLast ? this.#lastQueues[quota].size : 0) === 0;
    if (isFirst && this.#getWaitMs(quota) === 0 && this.#findNextOf(this.#queues) === undefined) {
      if (quota === "produce") this.count(quota, bytes);
      return true;
    }
    (isLast ? this.#lastQueues : this.#queues)[quota].set(begin, { bytes, order: this.#arrivals++ });
    if (quota === "produce" && !isLast) this.#waitingProduceBytes += bytes;
    this.#schedule();
    return false;
  }

  remove(begin: () => void): void {
    this.#waitingProduceBytes -= this.#queues.produce.get(begin)?.bytes ?? 0;
    for (const quota of TENANT_QUOTAS) if (!this.#queues[quota].delete(begin)) this.#lastQueues[quota].delete(begin);
  }

  refund(bytes: number): void {
    this.count("produce", -bytes);
    this.#schedule();
  }

  count(quota: RequestQuota, amount: number): void {
    const rate = this.getRate(quota);
    if (rate === undefined) return;
    const nowMs = this.#clock.monotonicMs();
    // `getRoom` is called only for its side effect of giving the meter the current rate. A change of the rate resets the meter, so that
    // must happen before the amount is counted.
    this.#meters[quota].getRoom(nowMs, rate, BURST_S);
    this.#meters[quota].count(nowMs, amount);
  }

  /** Returns the time until a further request would be admitted. */
  getThrottleMs(quota: RequestQuota): number {
    return this.#getExcessMs(quota, quota === "produce" ? this.#waitingProduceBytes : 0);
  }

  #getExcessMs(quota: RequestQuota, ahead = 0): number {
    const rate = this.getRate(quota);
    return rate === undefined ? 0 : Math.ceil(this.#meters[quota].waitMs(this.#clock.monotonicMs(), rate, BURST_S, ahead));
  }

  /**
   * Each kind of tenant quota has a queue of requests. Returns how long the first request in the queue of `quota` must still wait. Every
   * request also waits for the quota on request time. A fetch skips the wait for its byte quota if that wait would exceed
   * LONGEST_FETCH_WAIT_MS.
   */
  #getWaitMs(quota: RequestQuota): number {
    const ownMs = quota === "request" ? 0 : this.#getExcessMs(quota);
    return Math.max(quota === "fetch" && ownMs > LONGEST_FETCH_WAIT_MS ? 0 : ownMs, this.#getExcessMs("request"));
  }

  /**
   * Returns the oldest queued request whose limits allow it to begin now. It may overtake older requests in other queues, so that an
   * exhausted byte limit does not delay heartbeats.
   */
  #findNext(): Due | undefined {
    return this.#findNextOf(this.#queues) ?? this.#findNextOf(this.#lastQueues);
  }

  #findNextOf(queues: ReturnType<typeof makeQueues>): Due | undefined {
    let next: Due | undefined;
    for (const quota of TENANT_QUOTAS) {
      if (queues[quota].size === 0 || this.#getWaitMs(quota) > 0) continue;
      const [begin, waiting] = queues[quota].entries().next().value!;
      if (next === undefined || waiting.order < next.order) next = { ...waiting, quota, begin };
    }
    return next;
  }

  #schedule(): void {
    if (this.#isReleasing) return;
    const waits = TENANT_QUOTAS.flatMap((quota) =>
      this.#queues[quota].size + this.#lastQueues[quota].size === 0 ? [] : this.#getWaitMs(quota),
    );
    const delayMs = Math.min(RECHECK_MS, ...waits);
    const dueMs = this.#clock.monotonicMs() + delayMs;
    if (waits.length === 0 || dueMs >= this.#dueMs) return;
    this.#timer?.cancel();
    this.#dueMs = dueMs;
    this.#timer = this.#clock.schedule(delayMs, this.#release);
  }

  readonly #release = (): void => {
    this.#dueMs = Number.POSITIVE_INFINITY;
    this.#isReleasing = true;
    const endMs = this.#clock.monotonicMs() + SLICE_MS;
    for (let next = this.#findNext(); next !== undefined; next = this.#findNext()) {
      this.remove(next.begin);
      if (next.quota === "produce") this.count("produce", next.bytes);
      next.begin();
      // After a fetch, the next request waits for the next event-loop iteration, because only then are the fetch's bytes counted.
      if (next.quota === "fetch" || this.#clock.monotonicMs() >= endMs) {
        this.#clock.defer(this.#release);
        return;
      }
    }
    this.#isReleasing = false;
    this.#schedule();
  };
}
