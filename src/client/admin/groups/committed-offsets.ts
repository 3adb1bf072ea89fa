/** Reads and changes the committed offsets of groups other than share groups, and computes their lag. */

import { SHORTEST_GAP, subtractGaps } from "../../../base/collections/offset-gaps.ts";
import { ignoreTrouble } from "../../../base/trouble.ts";
import { ErrorCodes } from "../../../protocol/error-codes.ts";
import {
  newOffsetCommitRequest,
  newOffsetCommitRequestPartition,
  newOffsetCommitRequestTopic,
  offsetCommitApi,
} from "../../../protocol/messages/offset-commit.ts";
import { offsetDeleteApi } from "../../../protocol/messages/offset-delete.ts";
import {
  newOffsetFetchRequest,
  newOffsetFetchRequestGroup,
  type OffsetFetchRequest,
  type OffsetFetchResponseGroup,
  offsetFetchApi,
} from "../../../protocol/messages/offset-fetch.ts";
import { ZERO_UUID } from "../../../protocol/reader.ts";
import type { ClientConnection } from "../../client-connection.ts";
import { expectNone } from "../../client-troubles.ts";
import type { KafkaClient } from "../../kafka-client.ts";
import { task } from "../../plain-errors.ts";
import { type AssignedPartition, comparePartitions, type GroupView, keyOf } from "./group-view.ts";
import { readGroupLags } from "./lag-causes.ts";
import { type Bounds, laterOf, type OnMissing, readBounds } from "./partition-bounds.ts";
import { expectAllChanged } from "./partition-results.ts";

/** The OffsetFetch versions that can request all topics of a group, and identify topics by name. */
const OFFSET_FETCH_VERSIONS = { min: 2, max: 9 } as const;
const FIRST_WITH_STABLE = 7;
const FIRST_WITH_MANY_GROUPS = 8;
const LAST_WITH_RETENTION = 4;

export interface Position extends AssignedPartition {
  readonly offset: bigint;
  readonly metadata?: string | undefined;
}

export interface Committed extends AssignedPartition {
  /** Null if no offset is committed. */
  readonly offset: bigint | null;
}

export interface GroupRow {
  readonly topic: string;
  readonly partition: number;
  readonly committed: bigint | null;
  readonly end: bigint | null;
  readonly lag: bigint | null;
  readonly member: string | null;
  readonly client: string | null;
  readonly host: string | null;
}

/**
 * Fetches the committed offsets of groups that have the same coordinator. From Kafka 3.0 on, that takes one request. The groups' error
 * codes are left to the caller. With `wantsStable`, an offset that an open transaction is about to change has the code
 * UNSTABLE_OFFSET_COMMIT, except at brokers before Kafka 2.5.
 */
export async function fetchOffsets(
  coordinator: ClientConnection,
  groupIds: readonly string[],
  wantsStable = false,
): Promise<readonly OffsetFetchResponseGroup[]> {
  const version = coordinator.pickVersion(offsetFetchApi, OFFSET_FETCH_VERSIONS);
  const requireStable = wantsStable && version >= FIRST_WITH_STABLE;
  const ask = (fields: Partial<OffsetFetchRequest>) =>
    coordinator.request(offsetFetchApi, newOffsetFetchRequest({ ...fields, requireStable }), OFFSET_FETCH_VERSIONS);
  if (version >= FIRST_WITH_MANY_GROUPS)
    return (await ask({ groups: groupIds.map((groupId) => newOffsetFetchRequestGroup({ groupId, topics: null })) })).groups;
  const work = groupIds.map(async (groupId) => {
    const { errorCode, topics } = await ask({ groupId, topics: null });
    return { groupId, errorCode, topics: topics.map((topic) => ({ ...topic, topicId: ZERO_UUID })) };
  });
  return Promise.all(work);
}

/** Reads the group's committed offsets, by topic. */
export async function readCommitted(client: KafkaClient, groupId: string): Promise<OffsetFetchResponseGroup["topics"]> {
  const [answer] = await fetchOffsets(await client.coordinator(groupId), [groupId]);
  expectNone(answer?.errorCode ?? ErrorCodes.UNKNOWN_SERVER_ERROR, `committed offsets of group ${groupId}`);
  return answer?.topics ?? [];
}

export function flattenCommitted(topics: OffsetFetchResponseGroup["topics"]): readonly Committed[] {
  return topics.flatMap(({ name: topic, partitions }) =>
    partitions.map(({ partitionIndex: partition, committedOffset }) => ({
      topic,
      partition,
      offset: committedOffset < 0n ? null : committedOffset,
    })),
  );
}

/** Counts the records from the committed offset on that still exist. Returns null if the offset or the log end offset is unknown. */
function countLag(committed: Committed, { starts, ends }: Bounds): bigint | null {
  const key = keyOf(committed);
  const [start = 0n, end] = [starts.get(key), ends.get(key)];
  if (committed.offset === null || end === undefined) return null;
  const next = laterOf(committed.offset, start);
  return next < end ? end - next : 0n;
}

/**
 * Returns the group's lag in records for each of `positions`, in the same order. A partition can have gaps, ranges of offsets that were
 * skipped and never had records, and these are subtracted. The coordinator is asked for the gaps only if some lag is large enough to
 * contain one.
 */
export async function readRecordLags(client: KafkaClient, groupId: string, positions: readonly Committed[], bounds: Bounds) {
  const lags = positions.map((each) => countLag(each, bounds));
  if (!lags.some((lag) => lag !== null && lag >= SHORTEST_GAP)) return lags;
  const asking = client.coordinator(groupId).then((coordinator) => readGroupLags(coordinator, [groupId], true));
  const gaps = new Map((await asking.catch(ignoreTrouble))?.get(groupId)?.partitions.map((each) => [keyOf(each), each.gaps]));
  return lags.map((lag, index) => {
    const key = keyOf(positions[index]!);
    const found = gaps.get(key);
    return lag === null || found === undefined ? lag : BigInt(subtractGaps(Number(lag), Number(bounds.ends.get(key)! - lag), found));
  });
}

/** Returns a row for each partition for which the group has a committed offset or an assignment. */
export async function readRows(
  client: KafkaClient,
  { group, members }: Pick<GroupView, "group" | "members">,
  onMissing: OnMissing,
): Promise<readonly GroupRow[]> {
  const committed = new Map(flattenCommitted(await readCommitted(client, group)).map((each) => [keyOf(each), each]));
  const owners = new Map<string, Pick<GroupRow, "member" | "client" | "host">>();
  for (const { member, client: clientId, host, assigned } of members) {
    for (const each of assigned) {
      if (!committed.has(keyOf(each))) committed.set(keyOf(each), { ...each, offset: null });
      owners.set(keyOf(each), { member, client: clientId, host });
    }
  }
  const positions = [...committed.values()].sort(comparePartitions);
  const bounds = await readBounds(client, positions, onMissing);
  const lags = await readRecordLags(client, group, positions, bounds);
  return positions.map((each, index) => ({
    topic: each.topic,
    partition: each.partition,
    committed: each.offset,
    end: bounds.ends.get(keyOf(each)) ?? null,
    lag: lags[index] ?? null,
    ...(owners.get(keyOf(each)) ?? { member: null, client: null, host: null }),
  }));
}

/**
 * Commits offsets for a consumer group (OffsetCommit). If that fails, the error's message begins with `failure`. With `retentionTimeMs`,
 * the offsets are kept that long instead of `offsets.retention.minutes`.
 */
export async function commitOffsets(
  client: KafkaClient,
  groupId: string,
  positions: readonly Position[],
  failure: string,
  retentionTimeMs = -1n,
): Promise<void> {
  const topics = [...Map.groupBy(positions, ({ topic }) => topic)].map(([name, ofTopic]) =>
    newOffsetCommitRequestTopic({
      name,
      partitions: ofTopic.map(({ partition, offset, metadata = "" }) =>
        newOffsetCommitRequestPartition({ partitionIndex: partition, committedOffset: offset, committedMetadata: metadata }),
      ),
    }),
  );
  const answer = await (await client.coordinator(groupId)).request(
    offsetCommitApi,
    newOffsetCommitRequest({ groupId, topics, retentionTimeMs }),
    {
      max: retentionTimeMs < 0n ? 9 : LAST_WITH_RETENTION,
    },
  );
  expectAllChanged(flattenResults(answer.topics), (at) =>
    task(`${failure}: ${keyOf(at)}`, `change the offsets of group ${groupId}`, ["READ", "group", groupId], ["READ", "topic", at.topic]),
  );
}

/**
 * Deletes a consumer group's committed offsets of some partitions (OffsetDelete). If that fails, the error's message begins with `failure`.
 */
export async function deleteOffsets(
  client: KafkaClient,
  groupId: string,
  deleted: readonly AssignedPartition[],
  failure: string,
): Promise<void> {
  const topics = [...Map.groupBy(deleted, ({ topic }) => topic)].map(([name, ofTopic]) => ({
    name,
    partitions: ofTopic.map(({ partition }) => ({ partitionIndex: partition })),
  }));
  const action = `delete the offsets of group ${groupId}`;
  const response = await (await client.coordinator(groupId)).request(offsetDeleteApi, { groupId, topics });
  expectNone(response.errorCode, task(failure, action, ["DELETE", "group", groupId]));
  expectAllChanged(flattenResults(response.topics), (at) => task(`${failure}: ${keyOf(at)}`, action, ["READ", "topic", at.topic]));
}

function flattenResults(topics: readonly { name: string; partitions: readonly { partitionIndex: number; errorCode: number }[] }[]) {
  return topics.flatMap(({ name: topic, partitions }) =>
    partitions.map(({ partitionIndex: partition, errorCode }) => ({ topic, partition, errorCode })),
  );
}
