/**
 * Lists the group types whose assignment the coordinator computes: consumer, share and streams. A new type needs a folder, and an entry
 * here. Classic groups are handled in `coordinator-shard.ts`.
 */
import { ConsumerGroups, type ConsumerGroupsOptions } from "./consumer/shard-consumer-groups.ts";
import type { ShardOptions } from "./shard-options.ts";
import { ShareGroups } from "./share/shard-share-groups.ts";
import { StreamsGroups } from "./streams/shard-streams-groups.ts";

/**
 * Creates the handlers of consumer, share and streams groups. It is called once for each partition of __consumer_offsets that is opened.
 */
export function serveKinds(options: ShardOptions & ConsumerGroupsOptions) {
  return {
    consumer: new ConsumerGroups(options),
    share: new ShareGroups(options),
    streams: new StreamsGroups(options),
  } as const;
}

export type GroupKinds = ReturnType<typeof serveKinds>;
