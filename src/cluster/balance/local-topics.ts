/**
 * Finds the local topics: those whose producers write only to leaders in their own zone, as rack-aware producers do. The load of such a
 * topic belongs to the zone and not to the partition. If a partition left the zone, its producers would switch to the zone's other
 * partitions.
 *
 * One broker alone cannot detect this. Suppose that a topic's producers choose partitions by key, and all run in zone A. To a broker in
 * zone A, the topic looks local. Only the brokers in other zones see that those producers write across zones.
 */
import type { Clock } from "../../base/clock.ts";
import type { AnyBroker } from "../load/any-broker.ts";
import { INFLOW, type TopicInflow } from "../load/load-report.ts";
import type { Usage } from "./usage.ts";

/**
 * A topic counts as local (its producers write only to leaders in their own zone) if at least this share of its bytes in each zone comes
 * from producers in that zone. Producers that ignore zones reach 0.5 with two zones, and less with more zones.
 */
const LOCAL_SHARE = 0.7;
/**
 * A zone that receives less than this share of a topic's bytes is ignored in deciding whether the topic's producers stay in their zones.
 */
const LEAST_ZONE_SHARE = 0.05;
/**
 * The lowest produce rate, in bytes a second, at which the balancer concludes that a topic's producers stay in their own zones. A few
 * records may stay in their zone by chance.
 */
const LEAST_INFLOW = 1_000;
/**
 * How long the list of topics with zone-local producers (`ids`) is cached before the brokers are polled again. The balancer always waits
 * longer than this before it acts on an imbalance (`move-delay.ts`).
 */
const FRESH_MS = 8_000;
const ASK_WITHIN_MS = 1_000;

export class LocalTopics {
  readonly #brokers: Pick<AnyBroker, "ask">;
  readonly #clock: Pick<Clock, "monotonicMs">;
  #ids: ReadonlySet<string> = new Set();
  #askedMs = Number.NEGATIVE_INFINITY;

  constructor(brokers: Pick<AnyBroker, "ask">, clock: Pick<Clock, "monotonicMs">) {
    this.#brokers = brokers;
    this.#clock = clock;
  }

  /** The ids of the topics whose producers write only to leaders in their own zone, as of the last `refresh`. */
  get ids(): ReadonlySet<string> {
    return this.#ids;
  }

  /**
   * Polls the brokers for the origin of their produced bytes, and updates `ids`. Call it before the balancer plans. A broker that does not
   * respond is left out.
   */
  async refresh(usages: readonly Usage[]): Promise<void> {
    const zones = [...Map.groupBy(usages, ({ zone }) => zone)].filter(([zone]) => zone !== undefined);
    if (zones.length < 2) this.#ids = new Set();
    if (zones.length < 2 || this.#clock.monotonicMs() - this.#askedMs < FRESH_MS) return;
    const ask = async ({ nodeId }: Usage) => (await this.#brokers.ask(nodeId, INFLOW, null, ASK_WITHIN_MS)) ?? [];
    this.#ids = findLocalTopics(await Promise.all(zones.map(async ([, members]) => (await Promise.all(members.map(ask))).flat())));
    this.#askedMs = this.#clock.monotonicMs();
  }
}

/**
 * Returns the ids of the topics whose producers stay in their own zones. `zones` has, for each zone, the produce rates that its brokers
 * report.
 */
export function findLocalTopics(zones: readonly (readonly TopicInflow[])[]): ReadonlySet<string> {
  const sum = (inflows: readonly TopicInflow[], key: "local" | "all"): number => inflows.reduce((total, each) => total + each[key], 0);
  const ofZones = zones.flatMap((inflows) =>
    Array.from(
      Map.groupBy(inflows, ({ topicId }) => topicId),
      ([topicId, ofTopic]) => ({ topicId, local: sum(ofTopic, "local"), all: sum(ofTopic, "all") }),
    ),
  );
  const ids = new Set<string>();
  for (const [topicId, inflows] of Map.groupBy(ofZones, ({ topicId }) => topicId)) {
    const total = sum(inflows, "all");
    if (total >= LEAST_INFLOW && inflows.every(({ local, all }) => all < LEAST_ZONE_SHARE * total || local >= LOCAL_SHARE * all))
      ids.add(topicId);
  }
  return ids;
}
