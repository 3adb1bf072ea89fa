/**
 * Makes the kernel drop connection attempts of banned addresses, because accepting and closing a connection costs more than many requests
 * do. Changing the kernel's filter costs about 0.2 ms for each listener. So the filter holds a limited number of addresses, and bans that
 * expire at about the same time are removed together. Connections from banned addresses beyond that limit are accepted and then closed.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";
import type { TransportListener } from "../../base/transport.ts";
import type { Counter, Logger, Metrics } from "../../telemetry/telemetry.ts";

const MAX_HOSTS = 32;
const LEAST_PAUSE_MS = 50;

export class BanFilter {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #ignored: Counter;
  readonly #listeners: TransportListener[] = [];
  /** The end of each host's ban, by the monotonic clock. */
  readonly #ends = new Map<string, number>();
  #timer: TimerHandle | undefined;
  #wakesMs = Number.POSITIVE_INFINITY;
  #isMissing = false;

  constructor({ clock, logger, metrics }: { readonly clock: Clock; readonly logger: Logger; readonly metrics: Metrics }) {
    this.#clock = clock;
    this.#logger = logger;
    this.#ignored = metrics.counter(
      "weir_connections_ignored_total",
      "Attempts to connect that the kernel has ignored, because the address fails authentication or TLS handshakes too often, or because it sends no Kafka requests. A waiting client makes about one a second.",
    );
  }

  /** Applies the bans to this listener too. */
  addListener(listener: TransportListener): void {
    this.#listeners.push(listener);
  }

  ban(host: string, untilMs: number): void {
    const isNew = !this.#ends.has(host);
    if (isNew && this.#ends.size >= MAX_HOSTS) return;
    this.#ends.set(host, untilMs);
    if (isNew) this.#ignore();
    if (untilMs < this.#wakesMs) this.#wakeAt(untilMs);
  }

  close(): void {
    this.#timer?.cancel();
    this.#ends.clear();
  }

  #wakeAt(atMs: number): void {
    this.#timer?.cancel();
    this.#wakesMs = atMs;
    this.#timer = this.#clock.schedule(Math.max(0, atMs - this.#clock.monotonicMs()), () => this.#endBans());
  }

  #endBans(): void {
    const nowMs = this.#clock.monotonicMs();
    const ended = [...this.#ends].filter(([, endMs]) => endMs <= nowMs);
    for (const [host] of ended) this.#ends.delete(host);
    if (ended.length > 0) this.#ignore();
    this.#wakesMs = Number.POSITIVE_INFINITY;
    if (this.#ends.size > 0) this.#wakeAt(Math.max(Math.min(...this.#ends.values()), nowMs + LEAST_PAUSE_MS));
  }

  #ignore(): void {
    for (const listener of this.#listeners) {
      const ignored = listener.ignore?.([...this.#ends.keys()]);
      if (ignored === undefined) this.#noteMissing();
      else this.#ignored.add(ignored);
    }
  }

  /** Logs once that the socket filter is unavailable. Bans still work without it. */
  #noteMissing(): void {
    if (this.#isMissing) return;
    this.#isMissing = true;
    const message =
      "the socket filter that drops connections from banned client addresses is unavailable; their connections are accepted and closed, which costs more CPU";
    this.#logger.info("connection.bans-unfiltered", message);
  }
}
