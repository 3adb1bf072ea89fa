/**
 * Reports a condition only if it lasts. One that comes and goes within moments is normal, and would fill the log.
 * The condition is checked once a second after `watch`. No timer runs while it is absent.
 */
import type { Clock, TimerHandle } from "../clock.ts";

const CHECK_EVERY_MS = 1_000;

export interface LastingConditionOptions {
  readonly clock: Clock;
  readonly isPresent: () => boolean;
  /**
   * How long a change must last before it is reported. `onBegun` is called once the condition has been true at every check for this long.
   * `onEnded` is called once it has been false for this long.
   */
  readonly afterMs: number;
  readonly onBegun: () => void;
  readonly onEnded: () => void;
}

export class LastingCondition {
  readonly #options: LastingConditionOptions;
  #isLasting = false;
  /** For how long every check of the condition has given the opposite of `#isLasting`. */
  #contraryMs = 0;
  #timer: TimerHandle | undefined;

  constructor(options: LastingConditionOptions) {
    this.#options = options;
  }

  get isLasting(): boolean {
    return this.#isLasting;
  }

  /** Starts checking. Call it whenever the condition may have begun. */
  watch(): void {
    this.#timer ??= this.#options.clock.schedule(CHECK_EVERY_MS, this.#check);
  }

  readonly #check = (): void => {
    const { isPresent, afterMs, onBegun, onEnded } = this.#options;
    this.#timer = undefined;
    this.#contraryMs = isPresent() === this.#isLasting ? 0 : this.#contraryMs + CHECK_EVERY_MS;
    if (this.#contraryMs >= afterMs) {
      this.#contraryMs = 0;
      this.#isLasting = !this.#isLasting;
      (this.#isLasting ? onBegun : onEnded)();
    }
    if (this.#isLasting || this.#contraryMs > 0) this.watch();
  };
}
