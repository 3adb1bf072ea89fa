/**
 * A pin keeps the balancer from moving a partition that an operator has moved. It exists from cluster format 7 on. The slot of the move
 * writes it, and the partition's next change of owner removes it.
 */

import { type ConfigSource, MetadataMap } from "../maps/metadata-map.ts";
import { BY_PARTITION, type PartitionKey } from "../maps/partition-key.ts";
import { OwnResourceType } from "../own-resources.ts";

/** The wall time at which the pin ends. It may have passed. */
export const PINS = new MetadataMap<PartitionKey, number>({
  type: OwnResourceType.PIN,
  ...BY_PARTITION,
  codec: { format: (untilMs) => String(Math.round(untilMs)), parse: Number },
});

export function isPinned(source: ConfigSource, topicId: string, partition: number, nowMs: number): boolean {
  return (PINS.get(source, [topicId, partition]) ?? 0) > nowMs;
}

/** The topic setting `weir.balance=false` pins for good. */
export function isTopicPinned({ configs }: { readonly configs: ReadonlyMap<string, string> }): boolean {
  return configs.get("weir.balance")?.trim().toLowerCase() === "false";
}
