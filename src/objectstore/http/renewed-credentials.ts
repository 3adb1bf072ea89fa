/**
 * Caches the credentials of any cloud vendor. It renews them without a restart when they are about to expire, and when the server rejects
 * them.
 *
 * The caches of the vendors' libraries are turned off, because they have three faults. They keep credentials without an expiry for ever.
 * They read their files only once. They let requests wait or fail during a renewal, although the old credentials are valid for some more
 * minutes.
 *
 * Here, no request waits for a renewal while the cached credentials are valid.
 */
import { longestPauseMs } from "../../base/backoff.ts";
import type { Clock } from "../../base/clock.ts";
import { withDeadline } from "../../base/waits/deadline.ts";

/** Credentials that may expire. Two sets of credentials count as equal if all their string members are equal. */
export interface Expiring {
  /** Without an expiration, the credentials are valid until the server rejects them. */
  readonly expiration?: Date | undefined;
}

/** How long before their expiry credentials are renewed. The AWS SDK uses the same time. */
const RENEW_BEFORE_MS = 300_000;
/** The minimum interval between requests to the credential source while it has no newer credentials. */
const ASK_EVERY_MS = 2_000;
/** The backoff for repeating a request that the credential source has not answered. */
const ASK_AGAIN = { firstPauseMs: 10_000, maxPauseMs: 60_000 };
/**
 * How long requests wait for a renewal after the server has rejected the credentials. Then the rejected credentials are used again, because
 * the server may have been wrong.
 */
const REFUSED_WAIT_MS = 2_000;

interface Renewal<Held> extends PromiseWithResolvers<Held> {
  readonly beganMs: number;
  questions: number;
}

export class RenewedCredentials<Held extends Expiring> {
  readonly #ask: (context: unknown) => Promise<Held>;
  readonly #clock: Clock;
  readonly #getSkewMs: () => number;
  #current: Held | undefined;
  #renewal: Renewal<Held> | undefined;
  #askedMs = Number.NEGATIVE_INFINITY;
  #replacedMs = Number.NEGATIVE_INFINITY;
  #isRefused = false;
  #generation = 0;
  #hasWorked = false;

  /**
   * `ask` fetches credentials from their source, and must not cache them. It receives the `context` of `provide`. `getSkewMs` returns
   * `ObjectStore.clockSkewMs`, because the server's clock decides when credentials expire.
   */
  constructor(ask: (context: unknown) => Promise<Held>, clock: Clock, getSkewMs: () => number = () => 0) {
    this.#getSkewMs = getSkewMs;
    this.#ask = ask;
    this.#clock = clock;
  }

  /** Whether the server has ever accepted a request with credentials from this source. */
  get hasWorked(): boolean {
    return this.#hasWorked;
  }

  /** Returns the cached credentials, or undefined if there are none or if a renewal is due. */
  tryGetFresh(): Held | undefined {
    return this.#current === undefined || this.#shouldRenew(this.#current) ? undefined : this.#current;
  }

  /** Returns the credentials for a request. Rejects with the source's error if there are no valid ones. */
  readonly provide = async (context?: unknown): Promise<Held> => {
    const current = this.#current;
    if (current !== undefined && !this.#shouldRenew(current)) return current;
    if (current === undefined || this.#isOver(current)) return this.#renew(context);
    // A failed renewal is ignored here, because the current credentials have not expired and can still sign the request.
    const renewed = this.#renew(context).catch(() => {});
    if (this.#isRefused) await this.#awaitBriefly(renewed);
    return this.#current ?? current;
  };

  noteAccepted(): void {
    this.#hasWorked = true;
    this.#isRefused = false;
  }

  /** This number increases with each renewal that returns different credentials. */
  get generation(): number {
    return this.#generation;
  }

  /**
   * Records that the server has rejected the credentials of `generation`. Unless newer ones exist, the next request asks the source again.
   */
  noteRefused(generation: number): void {
    if (generation >= this.#generation) this.#isRefused = true;
  }

  /**
   * Tries to replace the credentials of `generation`, which the server has rejected. It asks the source at once, and waits only briefly.
   * Returns whether newer credentials exist.
   */
  async replace(generation: number): Promise<boolean> {
    const nowMs = this.#clock.monotonicMs();
    if (generation >= this.#generation && (this.#renewal !== undefined || nowMs - this.#replacedMs >= ASK_EVERY_MS)) {
      this.#replacedMs = nowMs;
      await this.#awaitBriefly(this.#renew(undefined).catch(() => {}));
    }
    return generation < this.#generation;
  }

  #shouldRenew(current: Held): boolean {
    const isDue = this.#isRefused || (current.expiration !== undefined && this.#leftMs(current.expiration) < RENEW_BEFORE_MS);
    return isDue && (this.#renewal !== undefined || this.#clock.monotonicMs() - this.#askedMs >= ASK_EVERY_MS);
  }

  #isOver({ expiration }: Held): boolean {
    return expiration !== undefined && this.#leftMs(expiration) <= 0;
  }

  #leftMs(expiration: Date): number {
    return expiration.getTime() - (this.#clock.wallMs() + this.#getSkewMs());
  }

  /**
   * Asks the source for new credentials. If the source does not respond, a later call asks again, and the first response to any of these
   * requests counts. A request that hangs is not cancelled, because the source may only be slow.
   */
  #renew(context: unknown): Promise<Held> {
    const nowMs = this.#clock.monotonicMs();
    if (this.#renewal !== undefined && nowMs - this.#askedMs < longestPauseMs(ASK_AGAIN, this.#renewal.questions))
      return this.#renewal.promise;
    this.#renewal ??= { ...Promise.withResolvers<Held>(), beganMs: nowMs, questions: 0 };
    const renewal = this.#renewal;
    renewal.questions++;
    this.#askedMs = nowMs;
    this.#ask(context).then(
      (found) => {
        if (this.#renewal !== renewal) return;
        this.#renewal = undefined;
        this.#adopt(found);
        renewal.resolve(found);
      },
      (error: unknown) => {
        if (this.#renewal === renewal) this.#renewal = undefined;
        renewal.reject(error);
      },
    );
    return renewal.promise;
  }

  /** Waits for the renewal, but at most until `REFUSED_WAIT_MS` after it began. */
  async #awaitBriefly(renewed: Promise<unknown>): Promise<void> {
    const leftMs = (this.#renewal?.beganMs ?? Number.NEGATIVE_INFINITY) + REFUSED_WAIT_MS - this.#clock.monotonicMs();
    if (leftMs > 0) await withDeadline(this.#clock, leftMs, renewed);
  }

  #adopt(found: Held): void {
    const listTexts = (held: Expiring = {}) => Object.values(held).filter((value) => typeof value === "string");
    const isSame = this.#current !== undefined && listTexts(found).sort().join("\n") === listTexts(this.#current).sort().join("\n");
    if (!isSame) {
      this.#isRefused = false;
      this.#generation++;
    }
    this.#current = found;
  }
}
