/**
 * Logs failed authentications and TLS handshakes, once a minute for each client address and reason.
 *
 * A failure only delays its own connection, as in Kafka, because working clients may share an address with a broken one (NAT, a proxy). An
 * address is banned for a second only while its handshakes use up the CPU. It must have failed 200 times within a second, while the event
 * loop was 90 % busy for at least half of that second. Its new connections are then closed before their handshake.
 */
import type { Clock } from "../base/clock.ts";
import { hostOf } from "../base/ip-address.ts";
import { type LoopTime, wasLoopBusy } from "../flow/saturation.ts";
import type { LoginAdvice } from "../security/sasl/exchange.ts";
import type { Counter, Logger, Metrics } from "../telemetry/telemetry.ts";

const BAN_MS = 1000;
/** With TLS and SCRAM, this many attempts take more than a quarter of a second of the event loop. */
export const MAX_FAILURES = 200;
/** Reading the event loop's time costs a system call, so only one in this many failures does it. */
const CHECKED_EVERY = 20;
/** The maximum number of client addresses whose failures are counted in a second. Further addresses are not banned. */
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

export interface LoginFailuresOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** Without it, or if its time is NaN, no address is banned. */
  readonly processor?: { readBusyMs(): number };
}

export class LoginFailures {
  readonly #options: LoginFailuresOptions;
  readonly #succeeded: Counter;
  readonly #failed: Counter;
  readonly #ignored: Counter;
  /** The failures of each address since `#began`. */
  readonly #counts = new Map<string, number>();
  #began: LoopTime = { atMs: Number.NEGATIVE_INFINITY, busyMs: 0 };
  /** The end of each address's ban, by the monotonic clock. */
  readonly #bans = new Map<string, number>();
  #hasBanned = false;

  constructor(options: LoginFailuresOptions) {
    const { metrics } = options;
    this.#options = options;
    const count = (result: string): Counter => metrics.counter("weir_logins_total", "SASL authentications of clients.", { result });
    this.#succeeded = count("succeeded");
    this.#failed = count("failed");
    this.#ignored = metrics.counter(
      "weir_connections_ignored_total",
      "Connections and HTTP logins that were rejected unchecked, because failed logins or TLS handshakes of their address use up the CPU.",
    );
  }

  countSuccess(): void {
    this.#succeeded.add(1);
  }

  note(failure: LoginFailure): void {
    this.#failed.add(1);
    this.remember(failure.remote, failure.listener);
    this.#log(failure);
  }

  /** Returns whether a new connection from this address must be closed now, and counts it if so. */
  isBanned(remote: string): boolean {
    if (this.#bans.size === 0 || this.#options.clock.monotonicMs() >= (this.#bans.get(hostOf(remote)) ?? 0)) return false;
    this.#ignored.add(1);
    return true;
  }

  /** Removes expired bans. It is called periodically. */
  sweep(): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const [host, untilMs] of this.#bans) if (nowMs >= untilMs) this.#bans.delete(host);
  }

  /** Records a failed attempt from this address, and bans the address if such attempts use up the CPU. */
  remember(remote: string, listener: string): void {
    if (this.#options.clock.monotonicMs() - this.#began.atMs >= BAN_MS) {
      this.#counts.clear();
      this.#began = this.#readLoop();
    }
    const host = hostOf(remote);
    const count = (this.#counts.get(host) ?? 0) + 1;
    if (count > 1 || this.#counts.size < MAX_REMEMBERED) this.#counts.set(host, count);
    const isDue =
      count >= MAX_FAILURES && count % CHECKED_EVERY === 0 && this.#options.clock.monotonicMs() - this.#began.atMs >= BAN_MS / 2;
    if (isDue && wasLoopBusy(this.#began, this.#readLoop())) this.#ban({ remote, listener });
  }

  #ban(place: { readonly remote: string; readonly listener: string }): void {
    const { clock, logger } = this.#options;
    this.#counts.delete(hostOf(place.remote));
    this.#bans.set(hostOf(place.remote), clock.monotonicMs() + BAN_MS);
    this.#log({ ...place, reason: "failed-logins", message: "a client's address has failed authentication or TLS handshakes too often" });
    logger.warn("connection.ignored", "the failed logins of an address use up the CPU; its new connections are closed for a second", place);
    if (!this.#hasBanned)
      logger.info("connection.bans-unfiltered", "only a firewall can spare the CPU that accepting such connections takes");
    this.#hasBanned = true;
  }

  #readLoop(): LoopTime {
    return { atMs: this.#options.clock.monotonicMs(), busyMs: this.#options.processor?.readBusyMs() ?? Number.NaN };
  }

  #log({ message = "a client failed to authenticate", ...fields }: LoginFailure): void {
    this.#options.logger.warn("login.failed", message, fields);
  }
}
