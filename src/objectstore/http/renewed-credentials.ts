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
  /** Returns `ObjectStore.clockSkewMs`, because the server's clock decides when credentials expire. */
  readonly getSkewMs?: () => number;
  readonly watch?: CredentialWatch | undefined;
}

/** Credentials that last so long are renewed after half of their time, and shorter ones after a quarter. */
const LONG_LIFETIME_MS = 600_000;
/** The minimum interval between requests to the source. */
const ASK_EVERY_MS = 2_000;
const MAX_FAILURE_PAUSE_MS = 30_000;
/** Without usable credentials, so many failures in a row are retried at once, so that a short command survives one of them. */
const QUICK_RETRIES = 3;
/** The backoff for repeating a request that the source has not answered. */
const ASK_AGAIN = { firstPauseMs: 10_000, maxPauseMs: 60_000 };
/** The backoff between renewals while requests are denied. A wrong policy denies all credentials, and must not flood the source. */
const AFTER_DENIAL = { firstPauseMs: ASK_EVERY_MS, maxPauseMs: 16_000 };
/** How long requests wait for a renewal if there are doubtful credentials. Then these are tried, because the server may accept them. */
const BRIEF_WAIT_MS = 2_000;
/** How long a request waits for the source if there are no usable credentials. It includes the first repetition of `ASK_AGAIN`. */
const LONGEST_WAIT_MS = 12_000;
/** The time after which an unanswered renewal is reported as failed. */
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

  /** Names the source and the identity. It is undefined until there are credentials. */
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

  /** Returns the error for a call that has run out of time while it waited for `provide`. */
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
   * Tries to replace the credentials of `generation`, with which a request was rejected or denied. A revoked session looks like a missing
   * permission. It waits only briefly, and returns whether newer credentials exist.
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

  /** Credentials are unusable only if the clock and the server agree that they have expired. */
  #tryGetUsable(): Held | undefined {
    return this.#isRefused && this.#getLeftMs() <= 0 ? undefined : this.#current;
  }

  /** The pause is computed anew each time, because the server's clock is not known before its first response. */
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
      // Credentials that are about to expire cannot wait for the whole backoff.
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
        // A response that comes after another request's failure still counts, but not one that comes after a success.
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
    // Before the server has responded, credentials may only seem expired because this machine's clock is wrong.
    if (this.#getLeftMs() <= 0 && (this.#hasWorked || this.#isRefused)) {
      this.#noteFailure(new SourceError("unavailable", `${source} gives credentials that have expired`));
      return;
    }
    this.#failure = undefined;
    this.#failures = 0;
    this.#options.watch?.noteRenewal(this.#source.id, source);
  }

  /** Without credentials nothing is reported here, because each request then fails with the error. */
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
