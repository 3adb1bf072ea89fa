/**
 * A clock for failure detection. It counts only the time in which this broker would have seen another broker's response in the metadata
 * log. It stands still while this broker's event loop or its polls of the log are late.
 *
 * For example, a suspected broker has 2 s left to respond, and the bucket is then unavailable for a minute. The clock stops within 1 s, so
 * the suspect still has time when the bucket returns. A pause of this process does not count against the suspect either.
 */
import type { Clock } from "../../base/clock.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";

/** If two updates of the failure detection clock are further apart than this, the event loop was late, and the gap is not counted. */
const MAX_STEP_MS = 500;
/** The clock for failure detection stops when the metadata log was last polled longer ago than this. Normally it is polled every 250 ms. */
const MAX_POLL_AGE_MS = 1_000;
/** A broker that has not been able to read the metadata log for this long counts as cut off from the bucket. */
const CUT_OFF_MS = 5_000;

export class ObserverClock {
  readonly #clock: Pick<Clock, "monotonicMs">;
  #tickedAtMs: number;
  /** When the last successful poll of the metadata log began, by the monotonic clock. */
  #polledAtMs: number;
  #nowMs = 0;
  #isOnTime = false;
  #outageEndMs = Number.NEGATIVE_INFINITY;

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

  /** Whether this broker's event loop and its polling of the metadata log were both on time at the last call of `tick`. */
  get isOnTime(): boolean {
    return this.#isOnTime;
  }

  get isCutOff(): boolean {
    return this.#pollAgeMs >= CUT_OFF_MS;
  }

  /**
   * The time since this broker could reach the bucket again after its last outage. Periods in which its event loop or its polling of the
   * metadata log was late are not counted.
   */
  get sinceOutageMs(): number {
    return this.#nowMs - this.#outageEndMs;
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
    // A bucket outage is recorded only if this method has been called on time. After a long gap between calls, the metadata log may have
    // gone unread for another reason. This broker may have been paused, or may have been the only broker, which reads the log rarely.
    if (this.isCutOff && stepMs <= MAX_STEP_MS) this.#outageEndMs = this.#nowMs;
  }

  get #pollAgeMs(): number {
    return this.#clock.monotonicMs() - this.#polledAtMs;
  }
}
