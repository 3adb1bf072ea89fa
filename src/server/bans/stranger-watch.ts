/**
 * Bans an address for a second if it connects a hundred times a second without sending a Kafka request, as a TLS client does at a plaintext
 * listener. Each such connection costs more than a request. Listeners with TLS or SASL are stricter (`login-failures.ts`).
 */
import type { Clock } from "../../base/clock.ts";

const WINDOW_MS = 1000;
const BAN_MS = 1000;
/**
 * An address is banned after this many connections in one second without a valid Kafka request. That is far more than misconfigured clients
 * make, even many behind one address.
 */
const MAX_STRANGERS = 100;
/** The maximum number of client addresses that are tracked in one second. Further addresses are not counted, and so cannot be banned. */
const MAX_REMEMBERED = 1000;

export class StrangerWatch {
  readonly #clock: Clock;
  readonly #onBan: (host: string, untilMs: number) => void;
  readonly #counts = new Map<string, number>();
  #beganMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, onBan: (host: string, untilMs: number) => void) {
    this.#clock = clock;
    this.#onBan = onBan;
  }

  /** Counts a connection from `host` that was closed before it sent a request. Returns true once for each ban. */
  note(host: string): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#beganMs >= WINDOW_MS) {
      this.#counts.clear();
      this.#beganMs = nowMs;
    }
    const count = (this.#counts.get(host) ?? 0) + 1;
    if (count > 1 || this.#counts.size < MAX_REMEMBERED) this.#counts.set(host, count);
    if (count !== MAX_STRANGERS) return false;
    this.#onBan(host, nowMs + BAN_MS);
    return true;
  }
}
