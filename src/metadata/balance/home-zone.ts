/**
 * The topic setting `weir.zone` names a topic's home zone. It binds the topic only while a broker of that zone can own partitions, so a
 * drain or a takeover never waits for a zone.
 */
import { isServing } from "../broker-status.ts";
import type { BrokerState } from "../entities.ts";
import type { ConfigSource } from "../maps/metadata-map.ts";
import { hasMark, isFaulty, isLeaving } from "./marks.ts";

/** Undefined: the topic may be in any zone. */
export function getHomeZone({ configs }: { readonly configs: ReadonlyMap<string, string> }): string | undefined {
  return configs.get("weir.zone")?.trim() || undefined;
}

/** A slow broker still holds its zone's topics. One that is leaving, kept empty or faulty must be able to give everything away. */
export function holdsZone(source: ConfigSource, broker: BrokerState): boolean {
  return !isLeaving(source, broker) && !hasMark(source, broker, "operator") && !isFaulty(source, broker);
}

/** The zones that bind their topics now. */
export function listHeldZones(source: ConfigSource & { brokers(): Iterable<BrokerState> }): ReadonlySet<string> {
  const holders = [...source.brokers()].filter((broker) => isServing(broker) && holdsZone(source, broker));
  return new Set(holders.flatMap(({ rack }) => rack ?? []));
}
