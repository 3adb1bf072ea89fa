/**
 * Logs failed authentications and TLS handshakes, once a minute for each address and reason. An address that fails often is banned for a
 * short time, because each attempt costs a handshake.
 *
 * A client that opens a thousand connections a second would have hundreds of handshakes and password checks begun before twenty of them
 * have failed. So authentications that are under way count too, once more of the address have failed than succeeded. All clients of an
 * address can come back at once, also with a broken one among them.
 *
 * After a ban the address is a suspect for a while: a few failures are enough for the next ban, and only a few of its clients authenticate
 * at the same time. Each that succeeds makes room for another one. Bans never grow. Behind one address (NAT, a proxy) may be many clients
 * with one that is broken. They share the few attempts of each second with it, and would wait for half a minute if a ban did.
 */
import type { Clock } from "../base/clock.ts";
import { hostOf } from "../base/ip-address.ts";
import type { LoginAdvice } from "../security/sasl/exchange.ts";
import type { Counter, Logger, Metrics } from "../telemetry/telemetry.ts";

const BAN_MS = 1000;
const MAX_FAILURES = 20;
/** For so long after a ban, an address has fewer attempts. */
const SUSPECT_MS = 10_000;
/** After a ban: the failures in a second that cause the next one, and the limit on concurrent authentications. */
const SUSPECT_ATTEMPTS = 3;
/** Clients of a suspect that come while others of it log in wait for so long. */
const QUEUE_MS = 100;
/** From so many failures on, logins under way are taken for further ones. */
const TELLING_FAILURES = 3;
/** Addresses that are remembered; further ones are not banned. */
const MAX_REMEMBERED = 10_000;

export interface LoginFailure extends Partial<LoginAdvice> {
  readonly remote: string;
  readonly listener: string;
  /** One of few texts. */
  readonly reason: string;
  /** Only the name of a user that exists. */
  readonly user?: string | undefined;
  readonly message?: string;
}

/** What an address has done in a second. */
interface Recent {
  beganMs: number;
  count: number;
  successes: number;
  /** -Infinity: it was not banned lately. */
  bannedUntilMs: number;
}

export interface LoginFailuresOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** New connections of the host are not wanted until then, by the monotonic clock. Also when a ban becomes longer. */
  readonly onBan?: (host: string, untilMs: number) => void;
}

export class LoginFailures {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #onBan: (host: string, untilMs: number) => void;
  readonly #succeeded: Counter;
  readonly #failed: Counter;
  /** By address: logins that have neither succeeded nor ended. */
  readonly #unfinished = new Map<string, number>();
  readonly #recent = new Map<string, Recent>();

  constructor({ clock, logger, metrics, onBan = () => {} }: LoginFailuresOptions) {
    this.#clock = clock;
    this.#onBan = onBan;
    this.#logger = logger;
    const count = (result: string): Counter => metrics.counter("weir_logins_total", "SASL authentications of clients.", { result });
    this.#succeeded = count("succeeded");
    this.#failed = count("failed");
  }

  /**
   * A client of the address begins to log in, or its TLS handshake where no login follows. The answer is called when it has, or when its
   * connection ends: once.
   */
  begin(host: string): () => void {
    this.#unfinished.set(host, (this.#unfinished.get(host) ?? 0) + 1);
    let isOver = false;
    return () => {
      if (isOver) return;
      isOver = true;
      const left = (this.#unfinished.get(host) ?? 1) - 1;
      if (left === 0) this.#unfinished.delete(host);
      else this.#unfinished.set(host, left);
    };
  }

  countSuccess(host: string): void {
    this.#succeeded.add(1);
    this.rememberSuccess(host);
  }

  /** Also by a TLS handshake, where no login follows. */
  rememberSuccess(host: string): void {
    const recent = this.#recent.get(host);
    if (recent === undefined) return;
    recent.successes++;
    // Most of its clients are honest, and may all come.
    if (recent.successes - recent.count >= SUSPECT_ATTEMPTS) recent.bannedUntilMs = Number.NEGATIVE_INFINITY;
  }

  note(failure: LoginFailure): void {
    this.#failed.add(1);
    this.remember(failure.remote, failure.listener);
    this.log(failure);
  }

  log({ message = "a client failed to authenticate", ...fields }: LoginFailure): void {
    this.#logger.warn("login.failed", message, fields);
  }

  /** Whether connections from there to the listener are closed now. */
  isBanned(remote: string, listener: string): boolean {
    const host = hostOf(remote);
    const recent = this.#recent.get(host);
    if (recent === undefined) return false;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs < recent.bannedUntilMs) return true;
    const unfinished = this.#unfinished.get(host) ?? 0;
    if (isSuspect(recent, nowMs)) {
      if (unfinished < SUSPECT_ATTEMPTS) return false;
      this.#ban(host, recent, QUEUE_MS, { remote, listener });
      return true;
    }
    const isTelling = nowMs - recent.beganMs < BAN_MS && recent.count >= TELLING_FAILURES && recent.count > recent.successes;
    if (!isTelling || recent.count + unfinished < MAX_FAILURES) return false;
    this.#ban(host, recent, BAN_MS, { remote, listener });
    return true;
  }

  /** Called now and then: forgets what is over. */
  sweep(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [host, recent] of this.#recent) {
      if (nowMs >= recent.beganMs + BAN_MS && !isSuspect(recent, nowMs)) this.#recent.delete(host);
    }
  }

  /** A connection from there has failed. */
  remember(remote: string, listener: string): void {
    const host = hostOf(remote);
    const nowMs = this.#clock.monotonicMs();
    let recent = this.#recent.get(host);
    if (recent === undefined) {
      if (this.#recent.size >= MAX_REMEMBERED) return;
      recent = { beganMs: nowMs, count: 0, successes: 0, bannedUntilMs: Number.NEGATIVE_INFINITY };
      this.#recent.set(host, recent);
    }
    if (nowMs - recent.beganMs >= BAN_MS) Object.assign(recent, { beganMs: nowMs, count: 0, successes: 0 });
    recent.count++;
    const isTooMuch = isSuspect(recent, nowMs) ? recent.count - recent.successes >= SUSPECT_ATTEMPTS : recent.count >= MAX_FAILURES;
    if (isTooMuch) this.#ban(host, recent, BAN_MS, { remote, listener });
  }

  /** A client of a banned address is turned away. */
  logBan(place: { readonly remote: string; readonly listener: string }): void {
    const message =
      "a client's address has failed authentication or TLS handshakes too often; its new connections are ignored for a second";
    this.log({ ...place, reason: "failed-logins", message });
  }

  #ban(host: string, recent: Recent, forMs: number, place: { readonly remote: string; readonly listener: string }): void {
    const untilMs = this.#clock.monotonicMs() + forMs;
    recent.bannedUntilMs = untilMs;
    this.logBan(place);
    this.#onBan(host, untilMs);
  }
}

const isSuspect = ({ bannedUntilMs }: Recent, nowMs: number): boolean => nowMs < bannedUntilMs + SUSPECT_MS;
