/**
 * Decides when the brokers' load has been uneven for long enough that the balancer should move partitions. One series of such moves is
 * called an episode. It continues while the long-term average of the load catches up with the short-term one. Each episode doubles the
 * delay before the next, so the balancer soon stops chasing periodic load.
 */
import { getLittleWork } from "../../controller/placement/room.ts";
import type { Averages } from "../load/load-report.ts";
import { areUneven, FINE_TOLERANCE, gapOf, isAhead, mayTake, TOLERANCE, type Usage, useOf } from "./usage.ts";

const FIRST_MS = 30_000;
const LONGEST_MS = 3_600_000;
const FORGET_AFTER_MS = 6 * 3_600_000;
const URGENT = { use: 0.8, patienceMs: 10_000 };
const EPISODE_LIMIT_MS = 150_000;

export class MoveDelay {
  #delayMs = FIRST_MS;
  /** The time since which each broker has had clearly more load (`#highSinceMs`) or less load (`#lowSinceMs`) than another, by node id. */
  #highSinceMs = new Map<number, number>();
  #lowSinceMs = new Map<number, number>();
  #episodeBeganMs: number | undefined;
  /**
   * The node ids of the brokers that were above the utilization `URGENT.use` when the balancer moved partitions away from them. Until the
   * current series of moves ends, they wait only `URGENT.patienceMs` for further moves, even if their utilization has dropped.
   */
  readonly #urgentIds = new Set<number>();
  #movedMs = Number.NEGATIVE_INFINITY;

  get patienceMs(): number {
    return this.#delayMs;
  }

  /**
   * Resets the balancer's delay to its initial value, `FIRST_MS`. The delay is how long an imbalance must last before partitions move. This
   * is called when a broker has joined, left, or been cordoned or uncordoned.
   */
  reset(): void {
    this.#delayMs = FIRST_MS;
    this.#forgetPairs();
  }

  /**
   * Restarts the delay before the balancer reacts to uneven load. It is called while an operator moves partitions, so the delay counts from
   * the end of those moves.
   */
  postpone(): void {
    this.#forgetPairs();
  }

  /** Tracks how long each broker has been overloaded or underloaded. Call it after each poll of the brokers' load. */
  observe(usages: readonly Usage[], mean: Averages, nowMs: number): void {
    if (nowMs - this.#movedMs > FORGET_AFTER_MS) this.#delayMs = FIRST_MS;
    const [highSinceMs, lowSinceMs] = [new Map<number, number>(), new Map<number, number>()];
    const takers = usages.filter(mayTake);
    let goesOn = false;
    for (const giver of usages.filter(({ isBalanced }) => isBalanced)) {
      for (const taker of takers) {
        const isOpen = this.#isInEpisode(giver, taker, nowMs) && isAhead(giver, taker, mean, FINE_TOLERANCE, "short");
        if (!isOpen && !isWorthMoving(giver, taker, mean, TOLERANCE)) continue;
        goesOn ||= isOpen;
        highSinceMs.set(giver.nodeId, this.#highSinceMs.get(giver.nodeId) ?? nowMs);
        lowSinceMs.set(taker.nodeId, this.#lowSinceMs.get(taker.nodeId) ?? nowMs);
      }
    }
    this.#highSinceMs = highSinceMs;
    this.#lowSinceMs = lowSinceMs;
    if (this.#episodeBeganMs === undefined || (goesOn && nowMs - this.#episodeBeganMs < EPISODE_LIMIT_MS)) return;
    this.#delayMs = Math.min(LONGEST_MS, 2 * this.#delayMs);
    this.#forgetPairs();
  }

  /**
   * Returns how much longer `giver` must have more load than `taker` before partitions move between them. Returns undefined if `giver` is
   * not overloaded or `taker` is not underloaded.
   */
  getWaitMs(giver: Usage, taker: Usage, nowMs: number): number | undefined {
    const [highSinceMs, lowSinceMs] = [this.#highSinceMs.get(giver.nodeId), this.#lowSinceMs.get(taker.nodeId)];
    if (highSinceMs === undefined || lowSinceMs === undefined) return undefined;
    const isUrgent = useOf(giver) > URGENT.use || this.#urgentIds.has(giver.nodeId);
    return Math.max(0, Math.max(highSinceMs, lowSinceMs) + (isUrgent ? URGENT.patienceMs : this.#delayMs) - nowMs);
  }

  /** Records that the balancer has moved partitions away from these brokers, because their overload had lasted for the whole delay. */
  noteMoves(givers: readonly Usage[], nowMs: number): void {
    this.#episodeBeganMs ??= nowMs;
    this.#movedMs = nowMs;
    for (const giver of givers) if (useOf(giver) > URGENT.use) this.#urgentIds.add(giver.nodeId);
  }

  #isInEpisode(giver: Usage, taker: Usage, nowMs: number): boolean {
    return this.#episodeBeganMs !== undefined && this.getWaitMs(giver, taker, nowMs) === 0;
  }

  #forgetPairs(): void {
    this.#highSinceMs.clear();
    this.#lowSinceMs.clear();
    this.#episodeBeganMs = undefined;
    this.#urgentIds.clear();
  }
}

export function isWorthMoving(giver: Usage, taker: Usage, mean: Averages, tolerance: number): boolean {
  return areUneven(giver, taker, mean, tolerance) && gapOf(giver, taker, "short") > getLittleWork(Math.min(giver.capacity, taker.capacity));
}
