/**
 * Finds the topics whose producers stay in their zones, as rack-aware producers do. Their load belongs to the zone and not to the partition.
 * If a partition left the zone, the load would return on the zone's other partitions.
 *
 * One broker cannot tell. Keyed producers that are all in its zone look local too, and only the other zones see them cross.
 */
import type { Clock } from "../../base/clock.ts";
import type { AnyBroker } from "../load/any-broker.ts";
import { INFLOW, type TopicInflow } from "../load/load-report.ts";
import type { Usage } from "./usage.ts";

/**
 * The share of a zone's bytes that must come from its own producers. Producers that ignore zones reach a half with two zones, and less with
 * more.
 */
const LOCAL_SHARE = 0.7;
/** The share of a topic's bytes below which a zone is ignored. */
const LEAST_ZONE_SHARE = 0.05;
/** The lowest produce rate, in bytes a second, at which a topic can count as local. A few records may be local by chance. */
const LEAST_INFLOW = 1_000;
/** The time for which a result is reused. It is shorter than the shortest move delay. */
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

  /** The ids of the local topics, as of the last `refresh`. */
  get ids(): ReadonlySet<string> {
    return this.#ids;
  }

  /** Call it before a plan. A broker that does not answer, or has an earlier release, is left out. */
  async refresh(usages: readonly Usage[]): Promise<void> {
    const zones = [...Map.groupBy(usages, ({ zone }) => zone)].filter(([zone]) => zone !== undefined);
    if (zones.length < 2) this.#ids = new Set();
    if (zones.length < 2 || this.#clock.monotonicMs() - this.#askedMs < FRESH_MS) return;
    const ask = async ({ nodeId }: Usage) => (await this.#brokers.ask(nodeId, INFLOW, null, ASK_WITHIN_MS)) ?? [];
    this.#ids = findLocalTopics(await Promise.all(zones.map(async ([, members]) => (await Promise.all(members.map(ask))).flat())));
    this.#askedMs = this.#clock.monotonicMs();
  }
}

/** `zones` has, for each zone, the responses of all its brokers. */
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
