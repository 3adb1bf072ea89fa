/**
 * Counts one kind of event for each group, such as offsets that were moved backwards, and keeps the last few of them. These events are kept
 * apart from the group's list of rebalances, because they can be too frequent for it.
 */
import type { Clock } from "../../base/clock.ts";
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { TREND_STEP_MS, TREND_STEPS, Trend } from "../../base/rates/trend.ts";
import type { RecentFields } from "../../protocol/groups/group-history.ts";

/** The most groups whose events are kept. The group whose last event is oldest is evicted for a new one. */
export const MAX_GROUPS = 1_000;
const MAX_LATEST = 5;

interface Entry<Event> {
  readonly partition: number | undefined;
  readonly trend: Trend;
  /** The group's last events, newest first. */
  readonly latest: { readonly event: Event; readonly monotonicMs: number }[];
}

export class RecentEvents<Event> {
  readonly #clock: Clock;
  readonly #groups = new BoundedMap<string, Entry<Event>>(MAX_GROUPS);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `partition` is the group's partition of __consumer_offsets. */
  add(groupId: string, partition: number | undefined, event: Event): void {
    const monotonicMs = this.#clock.monotonicMs();
    const entry = this.#groups.get(groupId) ?? { partition, trend: new Trend(), latest: [] };
    this.#groups.set(groupId, entry);
    entry.trend.add(monotonicMs, 1);
    if (entry.latest.unshift({ event, monotonicMs }) > MAX_LATEST) entry.latest.pop();
  }

  read(groupId: string): RecentFields<Event> {
    const nowMs = this.#clock.monotonicMs();
    const { trend, latest = [] } = this.#groups.get(groupId) ?? {};
    const firstStepMs = (Math.floor(nowMs / TREND_STEP_MS) - TREND_STEPS + 1) * TREND_STEP_MS;
    const recent = latest.filter(({ monotonicMs }) => monotonicMs >= firstStepMs);
    return { steps: trend?.list(nowMs) ?? [], latest: recent.map(({ event }) => event) };
  }

  forgetPartition(partition: number): void {
    for (const [groupId, entry] of this.#groups) if (entry.partition === partition) this.#groups.delete(groupId);
  }
}
