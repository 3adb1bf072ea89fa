/**
 * Tracks how long partitions have been outside the zone that their topic's `weir.zone` names. That time decides when the balancer moves
 * them back, and when it logs a warning.
 */
import type { Exile } from "./home-zones.ts";

/**
 * The delay before the balancer moves partitions back into the zone that their topic's `weir.zone` names. It matters when a zone's only
 * broker is drained. Without the delay, partitions would return to that broker while `weir cluster drain` still waits for them to arrive
 * elsewhere.
 */
export const RETURN_AFTER_MS = 30_000;
const REPEAT_WARNING_MS = 600_000;

interface Watched {
  readonly count: number;
  /** The time at which `count`, the number of partitions outside their home zone, last rose. */
  readonly sinceMs: number;
  warnedMs: number | undefined;
}

export class ExileWatch {
  #zones = new Map<string, Watched>();

  observe(exiles: readonly Exile[], nowMs: number): void {
    const follow = ({ zone, isHeld, partitions: { length: count } }: Exile): Watched => {
      const before = this.#zones.get(zone);
      const sinceMs = before !== undefined && count <= before.count ? before.sinceMs : nowMs;
      return { count, sinceMs, warnedMs: isHeld ? undefined : before?.warnedMs };
    };
    this.#zones = new Map(exiles.map((exile) => [exile.zone, follow(exile)]));
  }

  getWaitMs(zone: string, nowMs: number): number {
    return Math.max(0, (this.#zones.get(zone)?.sinceMs ?? nowMs) + RETURN_AFTER_MS - nowMs);
  }

  /** Returns true if it is time to warn that this zone has no usable broker. It then returns false for the next `REPEAT_WARNING_MS`. */
  takeWarning(zone: string, nowMs: number): boolean {
    const watched = this.#zones.get(zone);
    if (watched === undefined || nowMs - (watched.warnedMs ?? Number.NEGATIVE_INFINITY) < REPEAT_WARNING_MS) return false;
    watched.warnedMs = nowMs;
    return true;
  }
}
