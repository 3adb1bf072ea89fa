/**
 * Warns while the broker's cloud credentials cannot be renewed. Requests to the object store succeed until the old credentials expire, so
 * nothing else shows that an outage is coming.
 */
import type { Clock, TimerHandle } from "../base/clock.ts";
import type { Logger, Metrics } from "../telemetry/telemetry.ts";
import type { SourceError } from "./http/credential-source.ts";
import { getGeneralRemedy } from "./troubles.ts";

const LOG_EVERY_MS = 60_000;
const RETRY_EVERY_MS = 30_000;

interface Failing {
  readonly sinceMs: number;
  loggedMs: number;
  /** The monotonic time at which the credentials expire. It is infinite if they do not. */
  endMs: number;
  readonly loggedCodes: Set<string>;
  retry: () => void;
  timer?: TimerHandle;
}

export class CredentialWatch {
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** The sources whose last renewal has failed, by `CredentialSource.id`. */
  readonly #failing = new Map<string, Failing>();

  constructor(clock: Clock, logger: Logger, metrics: Pick<Metrics, "observedGauge" | "observedSeries">) {
    this.#clock = clock;
    this.#logger = logger;
    metrics.observedGauge(
      "weir_credentials_renewal_failing",
      "1 while the broker's cloud credentials cannot be renewed, otherwise 0.",
      () => (this.#failing.size === 0 ? 0 : 1),
    );
    metrics.observedSeries(
      "weir_credentials_left_seconds",
      "Time until the credentials expire that cannot be renewed. It is absent while renewals succeed.",
      [],
      () => {
        const endMs = Math.min(...[...this.#failing.values()].map((each) => each.endMs));
        return Number.isFinite(endMs) ? [{ labels: {}, value: Math.max(0, endMs - clock.monotonicMs()) / 1_000 }] : [];
      },
    );
  }

  /**
   * Records that a renewal of cloud credentials has failed. Each new kind of failure is logged at once, and a lasting one once a minute.
   * `leftMs` is the time until the current credentials expire, and is infinite if they do not. `retry` is called every 30 s until a renewal
   * succeeds. Otherwise an idle object store client would never try again, and the alert would never end.
   */
  noteFailure(id: string, { code, message, remedy }: SourceError, leftMs: number, retry: () => void): void {
    const nowMs = this.#clock.monotonicMs();
    const failing = this.#failing.getOrInsert(id, { sinceMs: nowMs, loggedMs: nowMs, endMs: 0, loggedCodes: new Set(), retry });
    failing.retry = retry;
    if (failing.timer === undefined) this.#retryLater(failing);
    failing.endMs = nowMs + leftMs;
    if (failing.loggedCodes.has(code) && nowMs - failing.loggedMs < LOG_EVERY_MS) return;
    failing.loggedCodes.add(code);
    failing.loggedMs = nowMs;
    const end = leftMs <= 0 ? "have expired" : Number.isFinite(leftMs) ? `expire in ${Math.ceil(leftMs / 1_000)} s` : "do not expire";
    this.#logger.warn("credentials.renewal-failed", `the credentials cannot be renewed, and the present ones ${end}: ${message}`, {
      code,
      remedy: remedy ?? getGeneralRemedy(code),
    });
  }

  noteRenewal(id: string, source: string): void {
    const failing = this.#failing.get(id);
    if (failing === undefined) return;
    this.#failing.delete(id);
    failing.timer?.cancel();
    const failedMs = Math.round(this.#clock.monotonicMs() - failing.sinceMs);
    this.#logger.info("credentials.renewed", `credentials are available again from ${source}`, { failedMs });
  }

  #retryLater(failing: Failing): void {
    failing.timer = this.#clock.schedule(RETRY_EVERY_MS, () => {
      this.#retryLater(failing);
      failing.retry();
    });
  }
}
