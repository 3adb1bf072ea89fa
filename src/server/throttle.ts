/** Decides whether a connection may read its next request, or is throttled by a client quota or by its tenant's limits. */

import type { TimerHandle } from "../base/clock.ts";
import { fetchApi } from "../protocol/messages/fetch.ts";
import { produceApi } from "../protocol/messages/produce.ts";
import { saslAuthenticateApi } from "../protocol/messages/sasl-authenticate.ts";
import { saslHandshakeApi } from "../protocol/messages/sasl-handshake.ts";
import { shareFetchApi } from "../protocol/messages/share-fetch.ts";
import type { User } from "../security/authorizer.ts";
import type { RequestLimiter, RequestQuota } from "../security/quotas.ts";
import type { ServerShared } from "./server-shared.ts";

type Shared = Pick<ServerShared<unknown>, "clock" | "tenants">;

export class Throttle {
  readonly #shared: Shared;
  readonly #readOn: () => void;
  /** The end of the throttle time by the monotonic clock, or 0 if the connection is not throttled. */
  #pausedUntilMs = 0;
  #timer: TimerHandle | undefined;
  #waitsAt: RequestLimiter | undefined;
  /** True if the tenant's rate limiter has admitted the next request. */
  #hasTurn = false;
  #isLast = false;
  /** True if the request that the tenant's rate limiter was last asked about is a Produce. */
  #isProduce = false;

  /** `readOn` is called when the connection is no longer throttled, and may read its next request. */
  constructor(shared: Shared, readOn: () => void) {
    this.#shared = shared;
    this.#readOn = readOn;
  }

  get isPaused(): boolean {
    return this.#pausedUntilMs > 0;
  }

  get isWaiting(): boolean {
    return this.isPaused || this.#waitsAt !== undefined;
  }

  /**
   * Returns whether the rate limiter of the user's tenant applies to this connection. If so, each request must wait until `mayBegin` allows
   * it.
   */
  isRateLimited(user: User): boolean {
    return this.#hasTurn || this.#waitsAt !== undefined || this.#shared.tenants?.findLimiter(user) !== undefined;
  }

  /** Throttles the connection for `delayMs`. If it is already throttled for longer, nothing changes. */
  pause(delayMs: number): void {
    const { clock } = this.#shared;
    const untilMs = clock.monotonicMs() + delayMs;
    if (untilMs <= this.#pausedUntilMs) return;
    this.#pausedUntilMs = untilMs;
    this.#timer?.cancel();
    this.#timer = clock.schedule(delayMs, () => {
      this.#pausedUntilMs = 0;
      if (!this.isWaiting) this.#readOn();
    });
  }

  /**
   * Returns whether quotas let the connection read a request of `bytes` now. The request's API key begins at `chunk[at]`. After a result of
   * true, the caller must read the request, because the tenant's rate limiter has counted it.
   */
  mayBegin(user: User, bytes: number, chunk: Uint8Array, at: number): boolean {
    if (this.isWaiting) return false;
    const limiter = this.#hasTurn ? undefined : this.#shared.tenants?.findLimiter(user);
    this.#hasTurn = false;
    // The API key has two bytes, and the first is 0 for every supported API, so only the second is read. If that byte has not arrived yet,
    // the request counts as Produce.
    const quota = findQuota(chunk[at + 1] ?? produceApi.key);
    if (limiter === undefined || quota === undefined) return true;
    this.#isProduce = quota === "produce";
    if (limiter.tryAdmit(quota, bytes, this.#takeTurn, this.#isLast && this.#isProduce)) return true;
    this.#waitsAt = limiter;
    return false;
  }

  /**
   * Lets the tenant's other connections produce first from now on, because this one's client has left. Other requests keep their place.
   * Otherwise an old OffsetCommit would overwrite those that the client sends on its next connection.
   */
  goLast(): void {
    if (this.#isLast) return;
    this.#isLast = true;
    if (this.#waitsAt === undefined || !this.#isProduce) return;
    this.#waitsAt.remove(this.#takeTurn);
    this.#waitsAt = undefined;
    if (!this.isWaiting) this.#readOn();
  }

  /** Gives the tenant the rate back that a Produce has taken, because it is dropped. */
  refund(user: User, bytes: number): void {
    this.#shared.tenants?.findLimiter(user)?.refund(bytes);
  }

  close(): void {
    this.#timer?.cancel();
    this.#waitsAt?.remove(this.#takeTurn);
  }

  readonly #takeTurn = (): void => {
    this.#waitsAt = undefined;
    this.#hasTurn = true;
    if (!this.isWaiting) this.#readOn();
  };
}

/** Returns the tenant quota that applies to an API. SASL requests have none, so they never wait. */
function findQuota(apiKey: number): RequestQuota | undefined {
  if (apiKey === produceApi.key) return "produce";
  if (apiKey === fetchApi.key || apiKey === shareFetchApi.key) return "fetch";
  return apiKey === saslHandshakeApi.key || apiKey === saslAuthenticateApi.key ? undefined : "request";
}
