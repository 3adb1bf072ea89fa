/**
 * A clock for failure detection. A broker that is suspected of having failed responds through the metadata log. This clock runs only while
 * this broker could see such a response. It stands still while this broker's event loop is stalled or its polls of the log are late.
 *
 * For example, a suspected broker has 2 s left to respond, and the bucket is then unavailable for a minute. The clock stops within 1 s, so
 * the suspect still has time when the bucket returns. A pause of this process does not count against the suspect either.
 */
import type { Clock } from "../../base/clock.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";

/**
 * A broker times the silence of other brokers with a clock that it advances at each health check. If two checks are further apart than
 * this, the broker's own event loop was stalled, so that time is not counted.
 */
const MAX_STEP_MS = 500;
/** The clock for failure detection stops when the metadata log was last polled longer ago than this. Normally it is polled every 250 ms. */
const MAX_POLL_AGE_MS = 1_000;
/** A broker that has not been able to read the metadata log for this long counts as cut off from the bucket. */
const CUT_OFF_MS = 5_000;
/**
 * If no poll of the metadata log has succeeded for this long, that counts as a short outage of the bucket. A healthy bucket responds within
 * `MAX_POLL_AGE_MS`, so this time is reached only if several polls in a row have failed.
 */
const GAP_MS = 2_500;

export class ObserverClock {
  readonly #clock: Pick<Clock, "monotonicMs">;
  #tickedAtMs: number;
  /** When the last successful poll of the metadata log began, by the monotonic clock. */
  #polledAtMs: number;
  #nowMs = 0;
  #isOnTime = false;
  #outageEndMs = Number.NEGATIVE_INFINITY;
  #gapEndMs = Number.NEGATIVE_INFINITY;

  constructor(metadata: Pick<BrokerMetadata, "onPolled">, clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
    this.#tickedAtMs = clock.monotonicMs();
    this.#polledAtMs = clock.monotonicMs();
    metadata.onPolled((beganMs) => {
      this.#polledAtMs = Math.max(this.#polledAtMs, beganMs);
    });
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  /** True if this broker ran normally at the last `tick`: its event loop was not stalled, and it had recently polled the metadata log. */
  get isOnTime(): boolean {
    return this.#isOnTime;
  }

  get isCutOff(): boolean {
    return this.#pollAgeMs >= CUT_OFF_MS;
  }

  /**
   * The time since this broker regained access to the bucket after the last outage. The time counts only while the broker runs normally:
   * its event loop is not stalled, and its polls of the metadata log are on time.
   */
  get sinceOutageMs(): number {
    return this.#nowMs - this.#outageEndMs;
  }

  /**
   * The time since the end of the last short outage, in which no poll of the metadata log succeeded for at least `GAP_MS`. `sinceOutageMs`
   * measures the same for outages of at least `CUT_OFF_MS`.
   */
  get sinceGapMs(): number {
    return this.#nowMs - this.#gapEndMs;
  }

  /**
   * Advances the clock for failure detection by the time since the previous call. The time is not counted if this broker's event loop or
   * its polling of the metadata log was late. Each periodic health check of the other brokers calls this method.
   */
  tick(): void {
    const stepMs = this.#clock.monotonicMs() - this.#tickedAtMs;
    this.#tickedAtMs += stepMs;
    this.#isOnTime = stepMs <= MAX_STEP_MS && this.#pollAgeMs <= MAX_POLL_AGE_MS;
    if (this.#isOnTime) this.#nowMs += stepMs;
    // If no poll of the metadata log has succeeded for a long time, record an outage of the bucket. Do so only if this periodic method was
    // called on time. Otherwise the bucket may be fine: this broker may have been paused, or it may have been the only broker, which polls
    // the log rarely.
    if (this.isCutOff && stepMs <= MAX_STEP_MS) this.#outageEndMs = this.#nowMs;
    if (this.#pollAgeMs >= GAP_MS && stepMs <= MAX_STEP_MS) this.#gapEndMs = this.#nowMs;
  }

  get #pollAgeMs(): number {
    return this.#clock.monotonicMs() - this.#polledAtMs;
  }
}
