/**
 * The session of a directory bucket (S3 Express One Zone). CreateSession gives credentials that last five minutes.
 *
 * This replaces the AWS SDK's own cache, which remembers a failed CreateSession, leaves a failed renewal as an unhandled rejection, and
 * keeps a session that the server rejects. Here a session is renewed in the background, so requests wait only when there is none.
 * An idle store renews nothing, unless it is kept warm (`http/keep-warm.ts`).
 */
import type { Clock } from "../../base/clock.ts";
import type { Credentials } from "./s3-credentials.ts";

export interface Session {
  readonly credentials: Credentials;
  /** The session's lifetime by the server's clock, counted from the CreateSession response. */
  readonly lifetimeMs: number;
}

/** An S3 Express session is renewed after 60% of its lifetime, and is no longer used after 95%. */
const RENEW_AT = 0.6;
const END_AT = 0.95;
const RENEW_EVERY_MS = 2_000;
/**
 * After the server has responded that it does not support CreateSession, the request is tried again after this long. That response may have
 * come from a failing proxy.
 */
const UNSUPPORTED_FOR_MS = 60_000;

interface HeldSession {
  readonly credentials: Credentials;
  readonly renewAtMs: number;
  readonly endAtMs: number;
}

export class S3Sessions {
  readonly #create: () => Promise<Session | undefined>;
  readonly #clock: Clock;
  #held: HeldSession | undefined;
  #creating: Promise<Credentials | undefined> | undefined;
  #askedMs = Number.NEGATIVE_INFINITY;
  #isUnsupported = false;

  /** `create` sends CreateSession, and must have its own timeout. It resolves with undefined if the server does not support sessions. */
  constructor(create: () => Promise<Session | undefined>, clock: Clock) {
    this.#create = create;
    this.#clock = clock;
  }

  get areSupported(): boolean {
    return !this.#isUnsupported;
  }

  /** Returns the session's credentials, or undefined if the server does not support sessions. Rejects if no session can be created. */
  async provide(): Promise<Credentials | undefined> {
    const [held, nowMs] = [this.#held, this.#clock.monotonicMs()];
    if (this.#isUnsupported) {
      if (nowMs - this.#askedMs >= UNSUPPORTED_FOR_MS) this.#renew().catch(() => {});
      return undefined;
    }
    if (held === undefined || nowMs >= held.endAtMs) return this.#renew();
    // The session is renewed in the background. A failure is ignored while the session is still valid, and a later request tries again.
    // Only a request after the session's expiry gets the error.
    if (nowMs >= held.renewAtMs && nowMs - this.#askedMs >= RENEW_EVERY_MS) this.#renew().catch(() => {});
    return held.credentials;
  }

  /** Discards the session with this token, because the server has rejected it. If the session was replaced meanwhile, nothing happens. */
  noteRefused(sessionToken: string): void {
    if (this.#held?.credentials.sessionToken === sessionToken) this.#held = undefined;
  }

  #renew(): Promise<Credentials | undefined> {
    this.#creating ??= this.#createOnce().finally(() => {
      this.#creating = undefined;
    });
    return this.#creating;
  }

  async #createOnce(): Promise<Credentials | undefined> {
    const askedMs = this.#clock.monotonicMs();
    this.#askedMs = askedMs;
    const session = await this.#create();
    this.#isUnsupported = session === undefined;
    if (session === undefined) return undefined;
    const { credentials, lifetimeMs } = session;
    this.#held = { credentials, renewAtMs: askedMs + RENEW_AT * lifetimeMs, endAtMs: askedMs + END_AT * lifetimeMs };
    return credentials;
  }
}
