/** Warns when the topic setting `weir.zone` names a zone that has no running broker. */
import { ignoreTrouble } from "../../base/trouble.ts";
import { parseTopicValue } from "../../config/topic-settings.ts";
import type { KafkaClient } from "../kafka-client.ts";
import { ZONE_SETTING } from "./moves.ts";

/**
 * Returns a warning if the `weir.zone` in these topic settings names a zone without a running broker. It is not an error, because brokers
 * may start there later.
 */
export async function findZoneWarning(
  client: KafkaClient,
  settings: readonly (readonly [string, string | null | undefined])[],
): Promise<string | undefined> {
  const zone = parseTopicValue(ZONE_SETTING, settings.findLast(([name]) => name === ZONE_SETTING)?.[1]);
  if (!zone) return undefined;
  // Ignore a failure of this Metadata request. It only serves a warning, and the topic's settings are already stored.
  const metadata = await client.metadata([]).catch(ignoreTrouble);
  if (metadata === undefined) return undefined;
  const racks = new Set(metadata.brokers.flatMap(({ rack }) => rack ?? []));
  if (racks.has(zone)) return undefined;
  const known = racks.size === 0 ? "No broker has one." : `The zones are ${JSON.stringify([...racks].sort())}.`;
  return `no running broker has the broker.rack ${JSON.stringify(zone)}, so the topic's partitions may be in any zone. ${known}`;
}
