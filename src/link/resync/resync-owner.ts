/** A partition leader's part in the resync of a linked topic: it uploads the records in its WAL, and compares the log with the source's. */

import { assert } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import { forEachAtOnce } from "../../base/collections/lists.ts";
import { nonRetryable, Trouble } from "../../base/trouble.ts";
import { kafkaTrouble } from "../../client/client-troubles.ts";
import { EARLIEST, LATEST, readOffsets } from "../../client/consumer.ts";
import type { KafkaClient, TopicInfo } from "../../client/kafka-client.ts";
import type { BrokerMetadata } from "../../controller/broker-metadata.ts";
import { LINKS } from "../../metadata/links/link-maps.ts";
import { LINKED_TOPICS } from "../../metadata/topics/copied-topics.ts";
import { PartitionLog } from "../../partition/partition-log.ts";
import type { PartitionRegistry } from "../../partition/partition-registry.ts";
import type { TopicRulesCache } from "../../partition/topic-rules.ts";
import { peerCall } from "../../peer/peer-call.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { Sources } from "../link-ports.ts";
import { findCommonEnd } from "./common-end.ts";
import { type Divergence, findDivergence, type SourceLog } from "./divergence.ts";

export interface EndsRequest {
  readonly topicId: string;
  readonly attemptId: string;
  /**
   * The position up to which the leader must first read the metadata log. By that position, the log has the entry that stopped the topic
   * for the resync.
   */
  readonly slot: number;
  readonly partitions: readonly number[];
  /** Whether the leader must also find where its log diverges from the source's (`parting`). The topic's Iceberg table needs that. */
  readonly needsParting?: boolean;
}

export interface PartitionEnds {
  readonly partition: number;
  readonly endOffset: number;
  readonly commonEnd: number;
  /** Where the log diverges from the source's. This is set only with `needsParting`, or if the topic is compacted. */
  readonly parting?: Divergence;
}

/** The number of partitions whose logs are compared with the source's concurrently. Each comparison takes three round trips or more. */
const COMPARED_AT_ONCE = 16;

export const RESYNC = peerCall<EndsRequest, readonly PartitionEnds[]>("resync");

export interface OwnerParts {
  readonly metadata: BrokerMetadata;
  readonly partitions: PartitionRegistry;
  readonly storage: { flushToObjects(): Promise<void> };
  readonly sources: Sources;
  readonly topicRules: Pick<TopicRulesCache, "get">;
  readonly clock: Clock;
}

/**
 * Uploads the WAL records of this broker's partitions. Returns two offsets for each partition: its end offset, and the offset up to which
 * its log matches the source cluster's. Rejects with a Trouble.
 */
export async function findEnds(parts: OwnerParts, request: EndsRequest): Promise<PartitionEnds[]> {
  const { metadata, partitions, storage, sources, topicRules, clock } = parts;
  const { topicId } = request;
  await metadata.reach(request.slot);
  const entry = LINKED_TOPICS.get(metadata.image, topicId);
  const link = entry && LINKS.get(metadata.image, entry.link);
  const view = metadata.image.getTopicById(topicId);
  if (entry?.resync?.attemptId !== request.attemptId || link === undefined || view === undefined)
    throw nonRetryable("link-conflict", "the resync took too long, or another one has replaced it");
  const topic = view.name;
  const { isCompacted, compaction } = topicRules.get(view);
  const expiredBeforeMs = isCompacted ? clock.latestWallMs() - compaction.deleteRetentionMs : undefined;
  const logs = await Promise.all(request.partitions.map((partition) => partitions.open(topicId, partition)));
  const stopped = logs.filter((log) => log instanceof PartitionLog && log.isCopy) as PartitionLog[];
  if (stopped.length < logs.length)
    throw new Trouble({ code: "link-owner-changed", message: `a partition of ${topic} has no leader, or is moving`, retryable: true });
  await storage.flushToObjects();
  const client = sources.open(link);
  try {
    const [atSource] = await client.owners([topic]);
    const sourceLogs = atSource && (request.needsParting || isCompacted) ? await readSourceLogs(client, atSource) : undefined;
    const ends: PartitionEnds[] = [];
    await forEachAtOnce(stopped, COMPARED_AT_ONCE, async (log) => {
      const { partition, logEndOffset: endOffset } = log;
      const leaderId = atSource?.partitions[partition]?.leaderId;
      const commonEnd = leaderId === undefined ? 0 : await findCommonEnd(log, { client, topic, partition, leaderId });
      const parting = sourceLogs && (await findDivergence(log, sourceLogs[partition], commonEnd, expiredBeforeMs));
      assert(Math.max(commonEnd, parting?.offset ?? 0) <= endOffset, "two logs part at or below the end of this one", topic, partition);
      // The source may have compacted away tombstones that this log never received. The partition is then copied again from the start, or
      // the keys that those tombstones deleted would stay here for ever.
      ends.push({ partition, endOffset, commonEnd: parting?.mayLackTombstones ? 0 : commonEnd, ...(parting && { parting }) });
    });
    return ends;
  } finally {
    client.close();
  }
}

async function readSourceLogs(client: KafkaClient, info: TopicInfo): Promise<readonly SourceLog[]> {
  const { name: topic } = info;
  const [starts, ends] = [await readOffsets(client, info, EARLIEST), await readOffsets(client, info, LATEST)];
  return info.partitions.map(({ leaderId, leaderEpoch }, partition) => {
    const [start, end] = [Number(starts.get(partition) ?? -1), Number(ends.get(partition) ?? -1)];
    if (start < 0 || end < 0) throw kafkaTrouble(ErrorCodes.OFFSET_NOT_AVAILABLE, `the offsets of ${topic}-${partition} at the source`);
    return { client, topic, partition, leaderId, leaderEpoch, start, end };
  });
}
