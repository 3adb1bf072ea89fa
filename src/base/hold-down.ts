/**
 * A hold-down timer, as routers have for a flapping link. It computes how long a penalty must last, such as the cordon of a broker. A
 * penalty that begins soon after the last one has ended is a relapse, and each relapse lasts longer. So a broker whose fault shows only
 * under load does not get its load back every minute. For example, four penalties in a row may last 5, 60, 120 and 240 s.
 */
import { type Backoff, longestPauseMs } from "./backoff.ts";

export interface HoldDownRule {
  /** How long a penalty, such as a cordon, lasts if it does not follow soon after another one. */
  readonly firstHoldMs: number;
  /**
   * How long a repeated penalty lasts, as an exponential backoff. A penalty counts as repeated if it begins less than `withinMs` after the
   * end of the last one.
   */
  readonly relapse: Backoff & { readonly withinMs: number };
}

export class HoldDown {
  readonly #rule: HoldDownRule;
  #count: number;
  #endedMs: number;

  /**
   * `count` and `endedMs` restore the timer after a restart. `count` is the number of consecutive penalties so far, and `endedMs` is when
   * the last one ended.
   */
  constructor(rule: HoldDownRule, count = 0, endedMs = Number.NEGATIVE_INFINITY) {
    this.#rule = rule;
    this.#count = count;
    this.#endedMs = endedMs;
  }

  /** The number of penalties in a row. */
  get count(): number {
    return this.#count;
  }

  get isRelapse(): boolean {
    return this.#count > 1;
  }

  get holdMs(): number {
    return this.isRelapse ? longestPauseMs(this.#rule.relapse, this.#count - 1) : this.#rule.firstHoldMs;
  }

  /** Forgets the earlier penalties if the last one ended at least `withinMs` ago. Call it before `begin`, or periodically. */
  expire(nowMs: number, withinMs = this.#rule.relapse.withinMs): void {
    if (nowMs - this.#endedMs >= withinMs) this.#count = 0;
  }

  begin(): void {
    this.#count++;
  }

  /** Records that the penalty has lasted until `nowMs`. */
  end(nowMs: number): void {
    this.#endedMs = nowMs;
  }
}
