/**
 * A clock for failure detection. It counts only the time in which this broker would have seen another broker's response in the metadata
 * log. It stands still while the event loop or the polls are late, so neither a pause of this process nor an outage of the bucket counts
 * against anybody else.
 */
import type { Clock } from "../../base/clock.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";

/** A longer time between two ticks means that the event loop was late. */
const MAX_STEP_MS = 500;
/** Among several brokers a poll begins four times a second. */
const MAX_POLL_AGE_MS = 1_000;
/** A broker that has not read the log for so long is cut off from the bucket. */
const CUT_OFF_MS = 5_000;

export class ObserverClock {
  readonly #clock: Pick<Clock, "monotonicMs">;
  #tickedAtMs: number;
  /** When the last successful poll began. */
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

  /** As of the last tick. */
  get isOnTime(): boolean {
    return this.#isOnTime;
  }

  get isCutOff(): boolean {
    return this.#pollAgeMs >= CUT_OFF_MS;
  }

  /** How much of this clock's time has passed since this broker was last cut off from the bucket. */
  get sinceOutageMs(): number {
    return this.#nowMs - this.#outageEndMs;
  }

  /** Called at each check of the other brokers. */
  tick(): void {
    const stepMs = this.#clock.monotonicMs() - this.#tickedAtMs;
    this.#tickedAtMs += stepMs;
    this.#isOnTime = stepMs <= MAX_STEP_MS && this.#pollAgeMs <= MAX_POLL_AGE_MS;
    if (this.#isOnTime) this.#nowMs += stepMs;
    // After a longer step the poll is old because this broker was alone, or stood still.
    if (this.isCutOff && stepMs <= MAX_STEP_MS) this.#outageEndMs = this.#nowMs;
  }

  get #pollAgeMs(): number {
    return this.#clock.monotonicMs() - this.#polledAtMs;
  }
}
