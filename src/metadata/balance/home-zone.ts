/**
 * The topic setting `weir.zone` names the availability zone in which a topic's leaders should be, its home zone. The setting applies only
 * while a broker of that zone can lead partitions. So a drain or a failover never waits for a zone.
 */

import { getTopicValue } from "../../config/topic-settings.ts";
import { isServing } from "../broker-status.ts";
import type { BrokerState } from "../entities.ts";
import type { ConfigSource } from "../maps/metadata-map.ts";
import { hasMark, isFaulty, isLeaving } from "./marks.ts";

/**
 * Returns the availability zone in which the topic's leaders should be, from its setting `weir.zone`. Returns undefined if they may be in
 * any zone.
 */
export function getHomeZone({ configs }: { readonly configs: ReadonlyMap<string, string> }): string | undefined {
  return getTopicValue(configs, "weir.zone") || undefined;
}

/**
 * A topic can require its leaders to be in one availability zone, as long as that zone has a usable broker. Returns whether this broker
 * counts as usable. A slow broker counts. A broker that is leaving, is faulty or was cordoned by the operator does not, because it must be
 * able to give its partitions to other zones.
 */
export function holdsZone(source: ConfigSource, broker: BrokerState): boolean {
  return !isLeaving(source, broker) && !hasMark(source, broker, "operator") && !isFaulty(source, broker);
}

/**
 * Returns the availability zones that have a broker that can lead partitions. A topic can ask for its leaders to be in one zone
 * (`weir.zone`). That is enforced only if the zone is in this set.
 */
export function listHeldZones(source: ConfigSource & { brokers(): Iterable<BrokerState> }): ReadonlySet<string> {
  const holders = [...source.brokers()].filter((broker) => isServing(broker) && holdsZone(source, broker));
  return new Set(holders.flatMap(({ rack }) => rack ?? []));
}
