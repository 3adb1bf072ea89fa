/**
 * The SASL authentication state of one connection. Until it has authenticated, a client may send only small ApiVersions and SASL requests,
 * within `LOGIN_MS`. It may then re-authenticate as the same user and with the same mechanism (KIP-368).
 *
 * Neighbours: `security/sasl` knows the mechanisms, `api/handlers/17-sasl-handshake.ts` and `api/handlers/36-sasl-authenticate.ts` the
 * answers.
 */
import type { LoginAnswer, LoginPort } from "../api/handler.ts";
import type { Clock } from "../base/clock.ts";
import type { LoginAdvice, LoginPlace, LoginRefusal, Mechanisms, SaslExchange, SaslStep } from "../security/sasl/exchange.ts";
import type { LoginFailures } from "./login-failures.ts";
import type { MemoryGate } from "./memory-gate.ts";

/** For the whole login, from the moment the connection is served. */
export const LOGIN_MS = 10_000;
/** Between the beginnings of two re-authentications, as in Kafka. The first one may follow the login at once. */
const REAUTHENTICATION_PAUSE_MS = 1000;
const ANSWERED_TO_STRANGERS: ReadonlySet<number> = new Set([17, 18, 36]);

/** What the logins of a server have in common. */
export interface LoginRules {
  readonly clock: Clock;
  /** Request memory of all connections that have not logged in. */
  readonly gate: MemoryGate;
  /** sasl.server.max.receive.size */
  readonly maxFrameBytes: number;
  /** connection.failed.authentication.delay.ms: how long a refused client waits for its answer. */
  readonly failureDelayMs: number;
  readonly failures: LoginFailures;
  readonly mechanisms: Mechanisms;
  /** Why a client that has proved who it is may not log in. Also for certificates. */
  findObjection?(principal: string): LoginRefusal | undefined;
}

/** What a listener asks for. */
export interface ListenerLogin {
  readonly isTls: boolean;
  readonly mechanisms: readonly string[];
  /** connections.max.reauth.ms by mechanism; 0: a login lasts as long as the connection, or as the client's token. */
  readonly maxSessionMs: Readonly<Record<string, number>>;
}

interface FailedLogin extends LoginRefusal {
  readonly user?: string | undefined;
  readonly advice?: LoginAdvice;
}

export interface LoginEvents {
  /** The first login of the connection. */
  done(principal: string): void;
  /** Before the first login: why this connection is rejected, although its user may log in. */
  findObjection?(principal: string): LoginRefusal | undefined;
  /** With each login, before `done`. A new token may have other groups. */
  setGroups(groups: readonly string[] | undefined): void;
  failed(failure: FailedLogin): void;
}

interface Session {
  readonly mechanism: string;
  readonly principal: string;
  readonly isValid: () => boolean;
  readonly isByToken: boolean;
  /** By the monotonic clock. */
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

  /** The connection ends as soon as the answer is sent. */
  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  get isByToken(): boolean {
    return this.#session?.isByToken === true;
  }

  /** The log has the reason, whatever the client does now. */
  get isFailureTold(): boolean {
    return this.#isTold;
  }

  /** False once the user or the token is gone. */
  get isValid(): boolean {
    return this.#session?.isValid() ?? true;
  }

  /** The connection ends with its next answer. */
  end(): void {
    this.#hasFailed = true;
  }

  /** The connection is gone. */
  close(): void {
    this.#exchange?.close?.();
  }

  /** After SaslHandshake 0, until the login has ended. */
  get takesBareTokens(): boolean {
    return this.#takesBareTokens && this.#exchange !== undefined;
  }

  /** Why a request is refused now, for the log. */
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
    // After a login, a message without a handshake is refused and the session goes on.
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

  /** False: the session has no end, or was renewed a moment ago. The handshake is refused then, and the session goes on. */
  #tryBeginReauthentication({ endsMs }: Session): boolean {
    const nowMs = this.#rules.clock.monotonicMs();
    if (endsMs === Number.POSITIVE_INFINITY || nowMs - this.#reauthenticatedMs < REAUTHENTICATION_PAUSE_MS) return false;
    this.#reauthenticatedMs = nowMs;
    return true;
  }

  #begin(mechanism: string, step: SaslStep & { readonly kind: "done" }): LoginAnswer {
    const { principal, message, expiresAtMs, isValid, isByToken = false } = step;
    const { clock, failures } = this.#rules;
    const maxSessionMs = this.#listener.maxSessionMs[mechanism] ?? 0;
    const longestMs = maxSessionMs > 0 ? maxSessionMs : Number.POSITIVE_INFINITY;
    const sessionMs = Math.min(longestMs, expiresAtMs === undefined ? longestMs : expiresAtMs - clock.wallMs());
    const isFirst = this.#session === undefined;
    this.#session = { mechanism, principal, isValid, isByToken, endsMs: clock.monotonicMs() + sessionMs };
    failures.countSuccess(this.#place.host);
    this.#events.setGroups(step.groups);
    if (isFirst) this.#events.done(principal);
    return { kind: "done", message, sessionMs: sessionMs === Number.POSITIVE_INFINITY ? 0 : Math.max(1, Math.floor(sessionMs)) };
  }

  async #fail({ answer, message, ...failure }: SaslStep & { readonly kind: "failed" }): Promise<LoginAnswer> {
    this.#end(failure);
    await this.#rules.clock.sleep(this.#rules.failureDelayMs);
    const { fault } = failure;
    const cause = fault === "tenant-closed" || fault === "tenant-connections" ? { cause: { kind: fault } } : {};
    return { kind: "failed", answer, ...cause, ...(message === undefined ? {} : { message }) };
  }

  #endIllegally(): "illegal" {
    this.#end({ reason: "the SASL requests came in the wrong order" });
    return "illegal";
  }

  #end(failure: FailedLogin): void {
    this.#hasFailed = true;
    this.#reportFailure(failure);
  }

  /** Once, and at once: the client may leave, or go on as if it had logged in, instead of answering. */
  #reportFailure(failure: FailedLogin): void {
    if (!this.#isTold) this.#events.failed(failure);
    this.#isTold = true;
  }
}
