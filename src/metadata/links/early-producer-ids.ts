/**
 * An early producer id is one that this cluster assigned before its first cluster link was created. The source cluster may have assigned
 * the same id to another producer, whose batches would then be taken for duplicates. So an early id must never reach a topic that is or was
 * linked.
 *
 * An idempotent producer keeps its id after any error, and only bumps its epoch. So the broker replaces the id in its batches by a
 * substitute. A transactional producer gets a new id from its coordinator instead.
 *
 * For example, the cluster has assigned the ids 0 to 9, and its first link moves the id counter to 1,000,000:
 * - The ids 0 to 9 are early. They are replaced by 999,999 down to 999,990.
 * - Any other id below 1,000,000 comes from the source cluster, and is accepted. So a producer that a DNS change has moved here continues
 *   its sequence numbers.
 */
import type { ConfigSource } from "../maps/metadata-map.ts";
import { PRODUCER_ID_FLOOR } from "../maps/producer-id-floor.ts";
import { EARLY_PRODUCER_IDS } from "./link-maps.ts";

export function isEarlyProducerId(source: ConfigSource, producerId: number): boolean {
  return producerId >= 0 && producerId < (EARLY_PRODUCER_IDS.get(source, null) ?? 0);
}

/**
 * Returns a substitute for a producer id that this cluster assigned before its first cluster link, because the link's source cluster may
 * have assigned the same id. Returns undefined for any other id.
 */
export function findSubstituteId(source: ConfigSource, producerId: number): number | undefined {
  return isEarlyProducerId(source, producerId) ? PRODUCER_ID_FLOOR.get(source, null)! - 1 - producerId : undefined;
}
