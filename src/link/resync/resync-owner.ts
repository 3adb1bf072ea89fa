/** What the owner of a stopped topic's partitions does for a resync: it uploads their tails, and compares them with the source. */
import { forEachAtOnce } from "../../base/collections/lists.ts";
import { Trouble } from "../../base/trouble.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { LINKED_TOPICS, LINKS } from "../../metadata/links/link-tables.ts";
import { PartitionLog } from "../../partition/partition-log.ts";
import type { PartitionRegistry } from "../../partition/partition-registry.ts";
import { peerCall } from "../../peer/peer-call.ts";
import type { Sources } from "../link-ports.ts";
import { findCommonEnd } from "./common-end.ts";

export interface EndsRequest {
  readonly topicId: string;
  readonly attemptId: string;
  /** The slot that has stopped the topic, or a later one. */
  readonly slot: number;
  readonly partitions: readonly number[];
}

export interface PartitionEnds {
  readonly partition: number;
  readonly endOffset: number;
  readonly commonEnd: number;
}

/** A comparison takes three round trips or more. */
const COMPARED_AT_ONCE = 16;

export const RESYNC = peerCall<EndsRequest, readonly PartitionEnds[]>("resync");

export interface OwnerParts {
  readonly metadata: BrokerMetadata;
  readonly partitions: PartitionRegistry;
  readonly storage: { flushToObjects(): Promise<void> };
  readonly sources: Sources;
}

/** Rejects with a Trouble. */
export async function findEnds({ metadata, partitions, storage, sources }: OwnerParts, request: EndsRequest): Promise<PartitionEnds[]> {
  const { topicId } = request;
  await metadata.reach(request.slot);
  const entry = LINKED_TOPICS.get(metadata.image, topicId);
  const link = entry && LINKS.get(metadata.image, entry.link);
  const topic = metadata.image.getTopicById(topicId)?.name;
  if (entry?.resync?.attemptId !== request.attemptId || link === undefined || topic === undefined)
    throw new Trouble({ code: "link-conflict", message: "the resync took too long, or another one has replaced it", retryable: false });
  const logs = await Promise.all(request.partitions.map((partition) => partitions.open(topicId, partition)));
  const stopped = logs.filter((log) => log instanceof PartitionLog && log.isCopy) as PartitionLog[];
  if (stopped.length < logs.length)
    throw new Trouble({ code: "link-owner-changed", message: `a partition of ${topic} has no owner, or is moving`, retryable: true });
  await storage.flushToObjects();
  const client = sources.open(link);
  try {
    const [atSource] = await client.owners([topic]);
    const ends: PartitionEnds[] = [];
    await forEachAtOnce(stopped, COMPARED_AT_ONCE, async (log) => {
      const { partition, logEndOffset: endOffset } = log;
      const leaderId = atSource?.partitions[partition]?.leaderId;
      const commonEnd = leaderId === undefined ? 0 : await findCommonEnd(log, { client, topic, partition, leaderId });
      ends.push({ partition, endOffset, commonEnd });
    });
    return ends;
  } finally {
    client.close();
  }
}
