/**
 * The producer ids that this cluster has assigned before its first cluster link. A source may have assigned the same ones, and a batch of
 * one producer would then count as a duplicate of another's. So they never reach a topic that is or was linked.
 *
 * An idempotent producer keeps its id whatever error it gets, and only raises its epoch. Its batches therefore get a substitute, from the
 * range that the counter has skipped. A transactional id gets a new producer id from its coordinator.
 *
 * Other ids below the floor are a source's. They pass, so a producer that is moved by a change of DNS continues its sequence.
 */
import type { ConfigSource } from "../maps/metadata-map.ts";
import { EARLY_PRODUCER_IDS, PRODUCER_ID_FLOOR } from "./link-maps.ts";

export function isEarlyProducerId(source: ConfigSource, producerId: number): boolean {
  return producerId >= 0 && producerId < (EARLY_PRODUCER_IDS.get(source, null) ?? 0);
}

/** Undefined: the id needs none. */
export function findSubstituteId(source: ConfigSource, producerId: number): number | undefined {
  return isEarlyProducerId(source, producerId) ? PRODUCER_ID_FLOOR.get(source, null)! - 1 - producerId : undefined;
}
