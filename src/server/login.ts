/**
 * The SASL authentication state of one connection. Until a client has authenticated, it may send only small ApiVersions and SASL
 * requests. Later it may re-authenticate as the same user and with the same mechanism (KIP-368).
 *
 * The mechanisms are in `security/sasl`. `api/handlers/17-sasl-handshake.ts` and `api/handlers/36-sasl-authenticate.ts` build the
 * responses.
 */

import type { LoginAnswer, LoginPort } from "../api/handler.ts";
import type { Clock } from "../base/clock.ts";
import type { PrincipalMapping } from "../security/principal-mapping.ts";
import type { LoginAdvice, LoginPlace, LoginRefusal, Mechanisms, SaslExchange, SaslStep } from "../security/sasl/exchange.ts";
import type { LoginFailures } from "./login-failures.ts";
import type { MemoryGate } from "./memory-gate.ts";

/**
 * The timeout of the TLS handshake and the authentication together, from the moment at which the connection is served. It applies only while
 * the broker is short of connections or of memory for logins. A Java consumer that is busy takes one step in each `poll`.
 */
export const LOGIN_MS = 10_000;
/** The minimum time between the starts of two re-authentications, as in Kafka. The first one may follow the authentication at once. */
const REAUTHENTICATION_PAUSE_MS = 1000;
const ANSWERED_TO_STRANGERS: ReadonlySet<number> = new Set([17, 18, 36]);

/** The settings and state that all authentications of a server share. */
export interface LoginRules {
  readonly clock: Clock;
  /** Limits the total memory for the requests of connections that have not authenticated yet. */
  readonly gate: MemoryGate;
  /** The maximum size of a request before the client has authenticated (`sasl.server.max.receive.size`). */
  readonly maxFrameBytes: number;
  /** connection.failed.authentication.delay.ms, the delay of the response to a failed authentication. */
  readonly failureDelayMs: number;
  readonly failures: LoginFailures;
  readonly mechanisms: Mechanisms;
  /**
   * Returns a reason to reject a principal although it has authenticated. It is also called for clients that authenticate with a
   * certificate.
   */
  findObjection?(principal: string): LoginRefusal | undefined;
}

/** The authentication that a listener requires. */
export interface ListenerLogin {
  readonly isTls: boolean;
  readonly mechanisms: readonly string[];
  /** connections.max.reauth.ms by mechanism. With 0, a session lasts as long as the connection or the client's token. */
  readonly maxSessionMs: Readonly<Record<string, number>>;
}

/** How a listener identifies its clients: by SASL authentication, or else by their certificates. */
export interface ListenerIdentity {
  readonly login?: ListenerLogin;
  readonly toName?: PrincipalMapping;
  readonly isTls?: boolean;
  /** The principal of a user who has already authenticated at the HTTP API. It is set only for such a user's in-process connection. */
  readonly principal?: string;
  readonly groups?: readonly string[] | undefined;
}

interface FailedLogin extends LoginRefusal {
  readonly user?: string | undefined;
  readonly advice?: LoginAdvice;
}

export interface LoginEvents {
  /** Called after the connection's first successful authentication. */
  done(principal: string): void;
  /**
   * Returns a reason to reject this connection although its credentials are valid, such as its tenant's connection limit. It is called only
   * for the first authentication.
   */
  findObjection?(principal: string): LoginRefusal | undefined;
  /** Called after each authentication, before `done`, with the user's authorization groups. A new token may have other groups. */
  authenticated(groups: readonly string[] | undefined): void;
  failed(failure: FailedLogin): void;
  /**
   * Called if the broker cannot check the credentials now, just before it would respond with a failure. Kafka's clients never retry that
   * failure, so the connection must be closed without the response.
   */
  undecided(reason: string): void;
}

interface Session {
  readonly mechanism: string;
  readonly principal: string;
  readonly isValid: () => boolean;
  readonly hasOldPassword: (() => boolean) | undefined;
  readonly isByToken: boolean;
  /** The end of the session, by the monotonic clock. */
  readonly endsMs: number;
}

export class Login implements LoginPort {
  readonly #listener: ListenerLogin;
  readonly #place: LoginPlace;
  readonly #rules: LoginRules;
  readonly #events: LoginEvents;
  #exchange: SaslExchange | undefined;
  #session: Session | undefined;
  /** When the last re-authentication began, by the monotonic clock. */
  #reauthenticatedMs = Number.NEGATIVE_INFINITY;
  #hasFailed = false;
  #isTold = false;
  #takesBareTokens = false;

  constructor(listener: ListenerLogin, place: LoginPlace, rules: LoginRules, events: LoginEvents) {
    this.#listener = listener;
    this.#place = place;
    this.#rules = rules;
    this.#events = events;
  }

  get mechanisms(): readonly string[] {
    return this.#listener.mechanisms;
  }

  get isDone(): boolean {
    return this.#session !== undefined;
  }

  /** True if the authentication has failed or was revoked. The connection must then be closed as soon as the response is sent. */
  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  get isByToken(): boolean {
    return this.#session?.isByToken === true;
  }

  /** True if a failed authentication of this connection has been reported, so that it is not reported again when the connection closes. */
  get isFailureTold(): boolean {
    return this.#isTold;
  }

  /** False once the authenticated user or its delegation token has been deleted. */
  get isValid(): boolean {
    return this.#session?.isValid() ?? true;
  }

  /** True if the user's password has been changed since the last authentication. The session continues. */
  get hasOldPassword(): boolean {
    return this.#session?.hasOldPassword?.() === true;
  }

  /** Makes the connection end after its next response. */
  end(): void {
    this.#hasFailed = true;
  }

  /** Ends the SASL exchange, because the connection has closed. */
  close(): void {
    this.#exchange?.close?.();
  }

  /** True while the client sends raw SASL tokens, which is from SaslHandshake version 0 until the authentication ends. */
  get takesBareTokens(): boolean {
    return this.#takesBareTokens && this.#exchange !== undefined;
  }

  /**
   * Returns why a request for this API is not allowed now, because the client has not authenticated or its SASL session has expired.
   * Returns undefined if it is allowed. The reason is for the log.
   */
  findRefusal(apiKey: number): LoginRefusal | undefined {
    if (ANSWERED_TO_STRANGERS.has(apiKey)) return undefined;
    if (this.#session === undefined) return { reason: "the client sent a request before it had authenticated", fault: "not-authenticated" };
    return this.#rules.clock.monotonicMs() > this.#session.endsMs
      ? { reason: "the client sent a request after its SASL session had expired" }
      : undefined;
  }

  choose(mechanism: string, takesBareTokens = false): "chosen" | "unsupported" | "illegal" {
    if (this.#exchange !== undefined) return this.#endIllegally();
    if (this.#session !== undefined && !this.#tryBeginReauthentication(this.#session)) return "illegal";
    const factory = this.mechanisms.includes(mechanism) ? this.#rules.mechanisms.get(mechanism) : undefined;
    if (factory === undefined) {
      this.#end({ reason: "the client requests a SASL mechanism that is not enabled on this listener", fault: "mechanism-disabled" });
      return "unsupported";
    }
    this.#exchange = factory(this.#place);
    this.#takesBareTokens = takesBareTokens;
    return "chosen";
  }

  async answer(message: Uint8Array): Promise<LoginAnswer> {
    // A SaslAuthenticate without a preceding SaslHandshake is illegal. It ends an unauthenticated connection, but an authenticated session
    // continues.
    if (this.#exchange === undefined) return { kind: this.isDone ? "illegal" : this.#endIllegally() };
    const former = this.#session;
    const { mechanism } = this.#exchange;
    if (former !== undefined && former.mechanism !== mechanism) {
      this.#exchange = undefined;
      const answer = `SASL mechanism '${mechanism}' requested by client is not supported for re-authentication of mechanism '${former.mechanism}'`;
      return this.#fail({ kind: "failed", reason: "the client re-authenticates with another SASL mechanism", answer });
    }
    const step = await this.#exchange.step(message);
    if (step.kind === "continue") return step;
    if (step.kind === "refused") {
      this.#reportFailure(step);
      return { kind: "continue", message: step.message };
    }
    this.#exchange = undefined;
    if (step.kind === "failed") return this.#fail(step);
    if (step.kind === "undecided") return this.#postpone(step.reason);
    if (former !== undefined && former.principal !== step.principal) {
      const [from, to] = [former, step].map(({ principal }) => principal.replace(":", "."));
      const answer = `Cannot change principals during re-authentication from ${from}: ${to}`;
      return this.#fail({ kind: "failed", reason: "the client re-authenticates as another user", answer });
    }
    const objection =
      this.#rules.findObjection?.(step.principal) ?? (former === undefined ? this.#events.findObjection?.(step.principal) : undefined);
    if (objection === undefined) return this.#begin(mechanism, step);
    const user = step.principal.slice("User:".length);
    return this.#fail({ kind: "failed", ...objection, user, answer: `Authentication failed: ${objection.reason}` });
  }

  /**
   * Returns whether the client may re-authenticate now. It may not if its session never expires, or if its last re-authentication began
   * less than a second ago. The SaslHandshake is then rejected, and the session continues.
   */
  #tryBeginReauthentication({ endsMs }: Session): boolean {
    const nowMs = this.#rules.clock.monotonicMs();
    if (endsMs === Number.POSITIVE_INFINITY || nowMs - this.#reauthenticatedMs < REAUTHENTICATION_PAUSE_MS) return false;
    this.#reauthenticatedMs = nowMs;
    return true;
  }

  #begin(mechanism: string, step: SaslStep & { readonly kind: "done" }): LoginAnswer {
    const { principal, message, expiresAtMs, isValid, hasOldPassword, isByToken = false } = step;
    const { clock, failures } = this.#rules;
    const maxSessionMs = this.#listener.maxSessionMs[mechanism] ?? 0;
    const longestMs = maxSessionMs > 0 ? maxSessionMs : Number.POSITIVE_INFINITY;
    const sessionMs = Math.min(longestMs, expiresAtMs === undefined ? longestMs : expiresAtMs - clock.wallMs());
    const isFirst = this.#session === undefined;
    this.#session = { mechanism, principal, isValid, hasOldPassword, isByToken, endsMs: clock.monotonicMs() + sessionMs };
    failures.countSuccess();
    this.#events.authenticated(step.groups);
    if (isFirst) this.#events.done(principal);
    return { kind: "done", message, sessionMs: sessionMs === Number.POSITIVE_INFINITY ? 0 : Math.max(1, Math.floor(sessionMs)) };
  }

  async #fail({ answer, message, ...failure }: SaslStep & { readonly kind: "failed" }): Promise<LoginAnswer> {
    this.#end(failure);
    await this.#rules.clock.sleep(this.#rules.failureDelayMs);
    const { fault } = failure;
    const cause =
      fault === "tenant-closed" || fault === "tenant-connections" || fault === "keys-unavailable" ? { cause: { kind: fault } } : {};
    return { kind: "failed", answer, ...cause, ...(message === undefined ? {} : { message }) };
  }

  async #postpone(reason: string): Promise<LoginAnswer> {
    const answer = await this.#fail({ kind: "failed", reason, fault: "keys-unavailable", answer: `Authentication failed: ${reason}` });
    this.#events.undecided(reason);
    return answer;
  }

  #endIllegally(): "illegal" {
    this.#end({ reason: "the SASL requests came in the wrong order" });
    return "illegal";
  }

  #end(failure: FailedLogin): void {
    this.#hasFailed = true;
    this.#reportFailure(failure);
  }

  /**
   * Reports a failed authentication, at most once for the connection. It does not wait for the end of the SASL exchange, because the client
   * may never finish it. It may disconnect, or continue as if it had authenticated.
   */
  #reportFailure(failure: FailedLogin): void {
    if (!this.#isTold) this.#events.failed(failure);
    this.#isTold = true;
  }
}
