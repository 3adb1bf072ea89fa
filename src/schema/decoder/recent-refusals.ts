/**
 * Remembers the schemas and records that have recently exceeded the schema decoder's time or memory limit. A retry is then rejected at
 * once, and does not get another decoder process killed.
 */
import type { Clock } from "../../base/clock.ts";
import { BoundedMap } from "../../base/collections/bounded-map.ts";

const KEEP_MS = 60_000;
const MAX_ENTRIES = 1_000;

export class RecentRefusals {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #keepMs: number;
  /** The remembered error messages, oldest first, by a hash of the input that failed. */
  readonly #entries = new BoundedMap<string, { readonly message: string; readonly untilMs: number }>(MAX_ENTRIES);

  constructor(clock: Pick<Clock, "monotonicMs">, keepMs = KEEP_MS) {
    this.#clock = clock;
    this.#keepMs = keepMs;
  }

  add(key: string, message: string): void {
    this.#entries.set(key, { message, untilMs: this.#clock.monotonicMs() + this.#keepMs });
  }

  /**
   * Returns the error message that is remembered for a key. The key is a hash of a long text, so `makeKey` is called only if there are
   * entries.
   */
  tryGet(makeKey: () => string): string | undefined {
    for (const [key, { untilMs }] of this.#entries) {
      if (untilMs > this.#clock.monotonicMs()) break;
      this.#entries.delete(key);
    }
    return this.#entries.size === 0 ? undefined : this.#entries.get(makeKey())?.message;
  }
}
