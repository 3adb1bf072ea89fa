/**
 * Caches the credentials of any cloud vendor, and renews them without a restart (decision 0074).
 *
 * - A renewal begins early and runs in the background. No request waits for it while the cached credentials are valid.
 * - While renewals fail, the cached credentials are used until the server rejects them, even after their expiry. AWS keeps accepting an
 *   instance's credentials during an outage of its metadata service.
 * - After a rejection or a denial, the source is asked again at a limited rate.
 *
 * The caches of the vendors' libraries are turned off. They keep credentials without an expiry for ever, read their files only once, and
 * either hide a failed renewal or let requests fail with it.
 */
import { longestPauseMs } from "../../base/backoff.ts";
import type { Clock } from "../../base/clock.ts";
import { withDeadline } from "../../base/waits/deadline.ts";
import type { CredentialWatch } from "../credential-watch.ts";
import { describeError } from "../troubles.ts";
import { type CredentialSource, SourceError } from "./credential-source.ts";

/** Credentials that may expire. Two sets of credentials count as equal if all their string members are equal. */
export interface Expiring {
  /** Without an expiration, the credentials are valid until the server rejects them. */
  readonly expiration?: Date | undefined;
}

export interface RenewalOptions {
  /**
   * Returns the object store's clock minus this machine's clock. It is needed because the store's clock decides when credentials expire.
   */
  readonly getSkewMs?: () => number;
  readonly watch?: CredentialWatch | undefined;
}

/** Credentials with at least this lifetime are renewed after half of it. Those with a shorter lifetime are renewed after a quarter. */
const LONG_LIFETIME_MS = 600_000;
/** The minimum interval between two requests for new credentials. */
const ASK_EVERY_MS = 2_000;
const MAX_FAILURE_PAUSE_MS = 30_000;
/**
 * While there are no usable credentials, a failed request for them is retried without a pause, up to this many times in a row. So a
 * short-lived CLI command survives a single failure.
 */
const QUICK_RETRIES = 3;
/** The backoff for repeating a request for credentials that has received no response. */
const ASK_AGAIN = { firstPauseMs: 10_000, maxPauseMs: 60_000 };
/**
 * The backoff between renewals of credentials while the object store denies access. A wrong access policy denies new credentials too, and
 * must not cause a flood of requests to the credential service.
 */
const AFTER_DENIAL = { firstPauseMs: ASK_EVERY_MS, maxPauseMs: 16_000 };
/**
 * How long object store requests wait for a renewal when the cached credentials have expired or were rejected. After that, the cached
 * credentials are tried anyway, because the store may still accept them.
 */
const BRIEF_WAIT_MS = 2_000;
/**
 * How long an object store request waits for credentials if there are no usable ones. It is long enough for an unanswered request for
 * credentials to be repeated once, after 10 s (`ASK_AGAIN`).
 */
const LONGEST_WAIT_MS = 12_000;
/** A renewal of credentials that has received no response for this long is reported as failed. */
const SILENT_MS = 4_000;

interface Renewal extends PromiseWithResolvers<void> {
  readonly beganMs: number;
  questions: number;
}

export class RenewedCredentials<Held extends Expiring> {
  readonly #source: CredentialSource<Held>;
  readonly #clock: Clock;
  readonly #options: RenewalOptions;
  #context: unknown;
  #current: Held | undefined;
  #renewal: Renewal | undefined;
  /** Why the last renewal has failed, and how many have failed in a row. */
  #failure: SourceError | undefined;
  #failures = 0;
  #askedMs = Number.NEGATIVE_INFINITY;
  #replacedMs = Number.NEGATIVE_INFINITY;
  #denials = 0;
  #isRefused = false;
  #generation = 0;
  #hasWorked = false;

  constructor(source: CredentialSource<Held>, clock: Clock, options: RenewalOptions = {}) {
    this.#source = source;
    this.#clock = clock;
    this.#options = options;
  }

  /** Whether the server has ever accepted a request with credentials from this source. */
  get hasWorked(): boolean {
    return this.#hasWorked;
  }

  /** This number increases with each renewal that returns different credentials. */
  get generation(): number {
    return this.#generation;
  }

  /** Describes for messages where the credentials come from, and whose they are. It is undefined until there are credentials. */
  get description(): string | undefined {
    return this.#current && this.#source.describe();
  }

  /** Returns the cached credentials, or undefined if there are none or if a renewal is due. */
  tryGetFresh(): Held | undefined {
    return this.#renewal !== undefined || this.#isDue() ? undefined : this.#tryGetUsable();
  }

  /** Returns the credentials for a request. Rejects with a SourceError if there are no usable ones. */
  readonly provide = async (context?: unknown): Promise<Held> => {
    this.#context = context ?? this.#context;
    const fresh = this.tryGetFresh();
    if (fresh !== undefined) return fresh;
    const isQuick = this.#tryGetUsable() === undefined && this.#failures <= QUICK_RETRIES;
    const renewed = this.#renewal !== undefined || isQuick || this.#isDue() ? this.#renew() : undefined;
    const isDoubtful = this.#current === undefined || this.#isRefused || (this.#getLeftMs() <= 0 && this.#failure === undefined);
    if (isDoubtful) {
      await this.#awaitBriefly();
      if (this.#renewal !== undefined || this.#failure !== undefined) this.#adoptRecalled();
    }
    if (this.#tryGetUsable() === undefined && renewed !== undefined) await withDeadline(this.#clock, LONGEST_WAIT_MS, renewed);
    const usable = this.#tryGetUsable();
    if (usable !== undefined) return usable;
    throw (this.#renewal === undefined ? this.#failure : undefined) ?? this.describeSilence();
  };

  /** Returns the error for an object store call that has timed out while it waited for credentials. */
  describeSilence(): SourceError {
    return new SourceError("timeout", `no response from ${this.#source.describe()}`);
  }

  noteAccepted(): void {
    this.#hasWorked = true;
    this.#isRefused = false;
  }

  /**
   * Records that the server has rejected the credentials of `generation` as invalid or expired. Unless newer ones exist, the next request
   * asks the source again.
   */
  noteRefused(generation: number): void {
    if (generation >= this.#generation) this.#isRefused = true;
  }

  /**
   * Tries to renew the credentials after the object store has rejected or denied a request. `generation` identifies the credentials of that
   * request. A denial counts too, because a revoked session looks like a missing permission. Waits at most 2 s, and returns whether newer
   * credentials exist.
   */
  async replace(generation: number): Promise<boolean> {
    if (generation < this.#generation) return true;
    const sinceMs = this.#clock.monotonicMs() - this.#replacedMs;
    if (sinceMs > 2 * AFTER_DENIAL.maxPauseMs) this.#denials = 0;
    const isDue = sinceMs >= (this.#isRefused ? ASK_EVERY_MS : longestPauseMs(AFTER_DENIAL, this.#denials));
    if (isDue) {
      this.#replacedMs = this.#clock.monotonicMs();
      this.#denials++;
      void this.#renew();
    }
    await this.#awaitBriefly();
    return generation < this.#generation;
  }

  /** Returns the cached credentials, unless the object store has rejected them and their expiry time has also passed. */
  #tryGetUsable(): Held | undefined {
    return this.#isRefused && this.#getLeftMs() <= 0 ? undefined : this.#current;
  }

  /**
   * Returns whether the credentials should be renewed now. This is computed at each call, and not scheduled once. Their expiry is measured
   * by the object store's clock, which is not known before the store's first response.
   */
  #isDue(): boolean {
    const sinceMs = this.#clock.monotonicMs() - this.#askedMs;
    if (sinceMs < ASK_EVERY_MS) return false;
    if (this.#current === undefined || this.#isRefused) return true;
    const lifetimeMs = this.#getLeftMs() + sinceMs;
    if (this.#failure !== undefined) return sinceMs >= Math.min(MAX_FAILURE_PAUSE_MS, lifetimeMs / 20);
    return sinceMs >= lifetimeMs / (lifetimeMs >= LONG_LIFETIME_MS ? 2 : 4);
  }

  #getLeftMs(held = this.#current): number {
    if (held?.expiration === undefined) return Number.POSITIVE_INFINITY;
    return held.expiration.getTime() - (this.#clock.wallMs() + (this.#options.getSkewMs?.() ?? 0));
  }

  /**
   * Asks the source for new credentials, and resolves when it has given some or has failed. If the source does not respond, a later call
   * asks again, and the first response to any of these requests counts. A request that hangs is not cancelled, because the source may only
   * be slow.
   */
  #renew(): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    if (this.#renewal !== undefined) {
      if (nowMs - this.#renewal.beganMs >= SILENT_MS && this.#failure?.fault !== "timeout") this.#noteFailure(this.describeSilence());
      const leftMs = this.#getLeftMs();
      // An unanswered request for credentials is normally repeated with a backoff. If the current credentials expire soon, it is repeated
      // earlier: after a quarter of their remaining time, but at least 4 s.
      const urgentMs = leftMs > 0 ? Math.max(SILENT_MS, leftMs / 4) : Number.POSITIVE_INFINITY;
      if (nowMs - this.#askedMs < Math.min(urgentMs, longestPauseMs(ASK_AGAIN, this.#renewal.questions))) return this.#renewal.promise;
      if (this.#failure !== undefined) this.#noteFailure(this.#failure);
    }
    this.#renewal ??= { ...Promise.withResolvers<void>(), beganMs: nowMs, questions: 0 };
    const renewal = this.#renewal;
    renewal.questions++;
    this.#askedMs = nowMs;
    const end = (note: () => void): void => {
      if (this.#renewal === renewal) this.#renewal = undefined;
      note();
      renewal.resolve();
    };
    this.#source.ask(this.#context).then(
      (found) => {
        // Several requests for credentials may be in flight. A late response is still used if another request has failed meanwhile. It is
        // ignored if another request has already delivered credentials.
        if (this.#renewal === renewal || this.#failure !== undefined) end(() => this.#noteAnswer(found));
      },
      (error: unknown) => {
        if (this.#renewal !== renewal) return;
        end(() => this.#noteFailure(error instanceof SourceError ? error : new SourceError("missing", describeError(error))));
      },
    );
    return renewal.promise;
  }

  #noteAnswer(found: Held): void {
    this.#adopt(found);
    const source = this.#source.describe();
    // New credentials that have already expired count as a failed renewal, but only once the object store has responded. Until then its
    // clock is unknown, and they may only seem expired because this machine's clock is wrong.
    if (this.#getLeftMs() <= 0 && (this.#hasWorked || this.#isRefused)) {
      this.#noteFailure(new SourceError("unavailable", `${source} gives credentials that have expired`));
      return;
    }
    this.#failure = undefined;
    this.#failures = 0;
    this.#options.watch?.noteRenewal(this.#source.id, source);
  }

  /**
   * Records a failed renewal of credentials, and reports it to the log and the metrics. If there have never been any credentials, it is not
   * reported, because each object store request then fails with this error anyway.
   */
  #noteFailure(failure: SourceError): void {
    this.#failure = failure;
    this.#failures++;
    if (this.#current === undefined) return;
    this.#options.watch?.noteFailure(this.#source.id, failure, this.#getLeftMs(), () => {
      if (this.#isDue()) void this.#renew();
    });
  }

  /** Waits for a running renewal, but at most until `BRIEF_WAIT_MS` after it began. */
  async #awaitBriefly(): Promise<void> {
    if (this.#renewal === undefined) return;
    const leftMs = this.#renewal.beganMs + BRIEF_WAIT_MS - this.#clock.monotonicMs();
    if (leftMs > 0) await withDeadline(this.#clock, leftMs, this.#renewal.promise);
  }

  #adoptRecalled(): void {
    const recalled = this.#source.recall?.();
    if (recalled !== undefined && (this.#current === undefined || this.#getLeftMs(recalled) > 0)) this.#adopt(recalled);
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
