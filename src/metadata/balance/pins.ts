/**
 * After an operator has moved a partition by hand, a *pin* keeps the load balancer from moving it again. The metadata log entry that moves
 * the partition also writes the pin, and the partition's next change of leader removes it. Pins need version 7 of the cluster's metadata
 * format.
 */

import { getTopicValue } from "../../config/topic-settings.ts";
import { type ConfigSource, MetadataMap } from "../maps/metadata-map.ts";
import { BY_PARTITION, type PartitionKey } from "../maps/partition-key.ts";
import { OwnResourceType } from "../own-resources.ts";

/** Maps a partition to the wall time until which the balancer must not move it. That time may be in the past. */
export const PINS = new MetadataMap<PartitionKey, number>({
  type: OwnResourceType.PIN,
  ...BY_PARTITION,
  codec: { format: (untilMs) => String(Math.round(untilMs)), parse: Number },
});

export function isPinned(source: ConfigSource, topicId: string, partition: number, nowMs: number): boolean {
  return (PINS.get(source, [topicId, partition]) ?? 0) > nowMs;
}

/** Returns whether the topic has `weir.balance=false`, which forbids the balancer to move any of its partitions. */
export function isTopicPinned({ configs }: { readonly configs: ReadonlyMap<string, string> }): boolean {
  return getTopicValue(configs, "weir.balance") === false;
}
