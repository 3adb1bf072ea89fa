/** For how long topics have lacked partitions in each zone, and when the balancer may fill those gaps. */
import { RETURN_AFTER_MS } from "./exile-watch.ts";

/** A look reads every partition. */
const LOOK_EVERY_MS = 10_000;

export class GapWatch {
  /** By zone. */
  #sinceMs = new Map<string, number>();
  #lookedMs = Number.NEGATIVE_INFINITY;

  observe(listZonesWithGaps: () => Iterable<string>, nowMs: number): void {
    if (nowMs - this.#lookedMs < LOOK_EVERY_MS) return;
    this.#lookedMs = nowMs;
    this.#sinceMs = new Map(Array.from(listZonesWithGaps(), (zone) => [zone, this.#sinceMs.get(zone) ?? nowMs]));
  }

  /** A plan had nothing for these zones. If they still have gaps, their wait begins again. */
  forget(zones: readonly string[]): void {
    for (const zone of zones) this.#sinceMs.delete(zone);
  }

  /** While an operator moves partitions. */
  postpone(): void {
    this.#sinceMs.clear();
  }

  getWaitMs(zone: string, nowMs: number): number {
    return Math.max(0, (this.#sinceMs.get(zone) ?? nowMs) + RETURN_AFTER_MS - nowMs);
  }
}
