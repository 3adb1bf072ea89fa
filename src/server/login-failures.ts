/**
 * Logs failed authentications and TLS handshakes, once a minute for each client address and reason. An address that fails 20 times in a
 * second is banned for a second, because each attempt costs a handshake.
 *
 * A client that opens a thousand connections a second would begin hundreds of handshakes and password checks before twenty of them have
 * failed. So authentications in progress count as failures too, once the address has more failures than successes. All clients of an
 * address can still reconnect at once, even with a broken one among them.
 *
 * After a ban the address is a suspect for a while. A few failures then cause the next ban, and only a few of its clients may authenticate
 * at the same time. Each success allows one more failure.
 *
 * Repeated bans do not get longer. Working clients may share an address (NAT, a proxy) with a broken one. They compete with it for the few
 * attempts between two bans, so long bans would lock them out.
 */
import type { Clock } from "../base/clock.ts";
import { hostOf } from "../base/ip-address.ts";
import type { LoginAdvice } from "../security/sasl/exchange.ts";
import type { Counter, Logger, Metrics } from "../telemetry/telemetry.ts";

const BAN_MS = 1000;
const MAX_FAILURES = 20;
/** For this long after its ban, a client address is treated as suspect. It is then banned again after fewer failed authentications. */
const SUSPECT_MS = 10_000;
/**
 * A recently banned address is banned again after this many failed authentications in a second. It may also have only this many
 * authentications in progress at once.
 */
const SUSPECT_ATTEMPTS = 3;
/**
 * A recently banned address may have only a few authentications in progress. When it is at that limit, its new connections are ignored for
 * this long.
 */
const QUEUE_MS = 100;
/**
 * Once an address has this many failed authentications in a second, and more failures than successes, its authentications in progress count
 * as failures too.
 */
const TELLING_FAILURES = 3;
/** The maximum number of client addresses whose failed authentications are counted. Further addresses are not banned. */
const MAX_REMEMBERED = 10_000;

export interface LoginFailure extends Partial<LoginAdvice> {
  readonly remote: string;
  readonly listener: string;
  /** Why the authentication has failed. It is one of a small set of fixed texts. */
  readonly reason: string;
  /** The user's name, which is set only if that user exists. */
  readonly user?: string | undefined;
  readonly message?: string;
}

/** Counts the failed and the successful authentications of one client address, in the second that began at `beganMs`. */
interface Recent {
  beganMs: number;
  count: number;
  successes: number;
  /** The end of the last ban, or -Infinity if the address was not banned recently. */
  bannedUntilMs: number;
}

export interface LoginFailuresOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** Called when a host's ban begins or is extended. `untilMs` is its end, by the monotonic clock. */
  readonly onBan?: (host: string, untilMs: number) => void;
}

export class LoginFailures {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #onBan: (host: string, untilMs: number) => void;
  readonly #succeeded: Counter;
  readonly #failed: Counter;
  /** The number of authentications in progress, by address. */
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
   * Counts the start of an authentication, or of a TLS handshake on a listener without SASL. The caller calls the returned function when
   * the attempt or its connection ends. Only the first call has an effect.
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

  /** Records a successful authentication, or a successful TLS handshake on a listener without SASL. */
  rememberSuccess(host: string): void {
    const recent = this.#recent.get(host);
    if (recent === undefined) return;
    recent.successes++;
    // Most clients of this address authenticate successfully, so the stricter limits that follow a ban are lifted.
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

  /** Returns whether new connections from this address to the listener must be closed now. */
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

  /** Removes expired entries. It is called periodically. */
  sweep(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [host, recent] of this.#recent) {
      if (nowMs >= recent.beganMs + BAN_MS && !isSuspect(recent, nowMs)) this.#recent.delete(host);
    }
  }

  /** Records a failed attempt from this address, and bans the address after too many. */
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

  /** Logs that a client of a banned address is rejected. */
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
