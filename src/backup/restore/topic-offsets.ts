/** Reads the offsets that consumer groups had committed for one topic at a backup point, by replaying its `__consumer_offsets`. */

import { GROUPS_TOPIC } from "../../config/topics/topic-names.ts";
import { shardOfKey } from "../../coordinator/shard-of-key.ts";
import { type RecordVisitor, replayBatches } from "../../group/group-records.ts";
import type { CommittedOffset } from "../../group/group-types.ts";
import { applyMarker, applyOffset, type OffsetState } from "../../group/offsets/apply-offsets.ts";
import { PendingOffsets } from "../../group/offsets/pending-offsets.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import type { RangeEntry } from "../../metadata/range-run.ts";
import type { Decompress } from "../../partition/batch/batch-validation.ts";
import { decompress } from "../../protocol/compression.ts";
import { ZERO_UUID } from "../../protocol/reader.ts";
import { listRanges, readTopic, type TopicSource } from "./topic-reader.ts";

export interface GroupOffset extends Pick<CommittedOffset, "offset" | "metadata"> {
  readonly group: string;
  readonly partition: number;
}

type Offsets = Map<string, GroupOffset & Pick<CommittedOffset, "topicId">>;

/**
 * Returns the offsets that consumer groups had committed for the topic at the restore point. If `groups` is undefined, all groups are read.
 * Offsets in transactions that were not committed are left out. Rejects with a `Trouble` error.
 */
export async function readGroupOffsets(
  source: TopicSource,
  image: ClusterImage,
  groups: readonly string[] | undefined,
): Promise<readonly GroupOffset[]> {
  const { topic, world } = source;
  const groupLog = [...image.topics()].find(({ name }) => name === GROUPS_TOPIC);
  if (groupLog === undefined) return [];
  const log = { ...source, topic: groupLog };
  const ranges: (readonly RangeEntry[])[] = [];
  for (const [shard, { logStartOffset }] of groupLog.partitions.entries()) {
    const isWanted = groups?.some((group) => shardOfKey(group, groupLog.partitions.length) === shard) ?? true;
    ranges.push(isWanted ? await listRanges(log, shard, logStartOffset) : []);
  }
  const offsets: Offsets = new Map();
  const visitors = ranges.map(() => makeOffsetVisitor(topic.name, offsets));
  const unpack: Decompress = (codec, bytes, start, end, maxBytes) =>
    decompress(codec, bytes.subarray(start, end), maxBytes, world.blockCodecs);
  for await (const blocks of readTopic(log, ranges)) {
    world.onProgress(() => "reading the offsets of groups");
    for (const { partition, batches } of blocks)
      for (const bytes of batches) replayBatches(bytes, groupLog.partitions[partition]!.logStartOffset, unpack, visitors[partition]!);
  }
  // An offset with another topic id belongs to a deleted topic of the same name.
  return [...offsets.values()].filter(
    ({ group, topicId }) => [topic.topicId, ZERO_UUID].includes(topicId) && (groups?.includes(group) ?? true),
  );
}

/** Returns a visitor that collects the topic's committed offsets from one partition of `__consumer_offsets`. */
export function makeOffsetVisitor(topicName: string, offsets: Offsets): RecordVisitor {
  const state: OffsetState = {
    offsets: {
      put: (group, { partition }, committed) => offsets.set(`${partition} ${group}`, { ...committed, group, partition }),
      remove: (group, { partition }) => offsets.delete(`${partition} ${group}`),
    },
    pending: new PendingOffsets(),
  };
  return {
    onOffset(group, at, committed, producerId, isRestated) {
      if (at.topic === topicName) applyOffset(state, group, at, committed, producerId, isRestated);
    },
    onMarker: (producerId, isCommit) => applyMarker(state, producerId, isCommit),
    onGroup() {},
    onOther() {},
    // Skip unreadable records, as the group coordinator does.
    onUnreadable() {},
  };
}
