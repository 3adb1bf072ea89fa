/** Asks a link's source cluster which topics it copies from this cluster, as it does after a failback. */
import { Trouble } from "../../base/trouble.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import { askLinks } from "../../client/links/ask-links.ts";

const COPY_STATES = ["copying", "following", "promoting", "stopped"];

/**
 * Maps each topic that the source copies from this cluster to the name of the source's link. The map is empty for a Kafka source, which has
 * no links. Rejects with a Trouble.
 */
export async function readCopiedBack(source: KafkaClient, ownClusterId: string): Promise<ReadonlyMap<string, string>> {
  const copied = new Map<string, string>();
  try {
    for (const { name, sourceClusterId, topics } of (await askLinks(source, { verb: "status", name: null })).links) {
      if (sourceClusterId !== ownClusterId) continue;
      for (const { topic, state } of topics) if (COPY_STATES.includes(state)) copied.set((source.options.namePrefix ?? "") + topic, name);
    }
  } catch (error) {
    if (!(error instanceof Trouble && ["links-unsupported", "source-too-old"].includes(error.code))) throw error;
  }
  return copied;
}
