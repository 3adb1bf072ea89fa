/**
 * Asks a cluster link's source cluster which topics it copies in the opposite direction, from this cluster. Such topics exist after a
 * failback.
 */
import { Trouble } from "../../base/trouble.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import { askLinks } from "../../client/links/ask-links.ts";

const COPY_STATES = ["copying", "following", "promoting", "stopped"];

/**
 * Returns the topics that the source cluster itself copies from this cluster, each with the name of the link that copies it. The map is
 * empty if the source is Apache Kafka, which has no links. Rejects if the request to the source fails.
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
