/** The start offsets of a share group, and what `weir group describe` shows of them. */

import { Trouble } from "../../../base/trouble.ts";
import type { BlockCodecs } from "../../../protocol/compression.ts";
import { ErrorCodes } from "../../../protocol/error-codes.ts";
import { alterShareGroupOffsetsApi } from "../../../protocol/messages/alter-share-group-offsets.ts";
import { deleteShareGroupOffsetsApi } from "../../../protocol/messages/delete-share-group-offsets.ts";
import {
  type DescribeShareGroupOffsetsResponseGroup,
  describeShareGroupOffsetsApi,
} from "../../../protocol/messages/describe-share-group-offsets.ts";
import { expectNone, expectSuccess } from "../../client-troubles.ts";
import { Consumer } from "../../consumer.ts";
import type { KafkaClient, TopicInfo } from "../../kafka-client.ts";
import { task } from "../../plain-errors.ts";
import { type AssignedPartition, comparePartitions, type GroupView, keyOf } from "./group-view.ts";
import { laterOf, noteMissing, type OnMissing, readBounds } from "./partition-bounds.ts";
import { expectAllChanged } from "./partition-results.ts";

/** The fetch size for reading record ages. It is enough for the first batch of many partitions in one response. */
const AGE_FETCH_BYTES = 64 * 1024;

export interface ShareStart extends AssignedPartition {
  /** The share group's start offset in this partition. Null until a member has fetched from it. */
  readonly start: bigint | null;
  /** The number of records from the start offset on that are neither acknowledged nor archived. Null if it is unknown. */
  readonly lag: bigint | null;
}

export interface ShareRow extends ShareStart {
  readonly end: bigint | null;
  /** The age of the record at the start offset, by its timestamp. It is null if there is no lag, or if the user may not read the topic. */
  readonly oldestAgeSeconds: number | null;
  /** The number of members that the partition is assigned to. */
  readonly members: number;
}

/** Reads a share group's start offsets. The result is empty for a group of another type, or if the server has no share groups. */
export async function readShareStarts(client: KafkaClient, groupId: string, onMissing?: OnMissing): Promise<readonly ShareStart[]> {
  const coordinator = await client.coordinator(groupId);
  if (!coordinator.serves(describeShareGroupOffsetsApi)) return [];
  const [group] = (await coordinator.request(describeShareGroupOffsetsApi, { groups: [{ groupId, topics: null }] })).groups;
  return toShareStarts(group, onMissing);
}

/**
 * Extracts the start offsets from one group of a DescribeShareGroupOffsets response. Throws a `Trouble` error if the group has an error
 * code.
 */
export function toShareStarts(group: DescribeShareGroupOffsetsResponseGroup | undefined, onMissing: OnMissing): readonly ShareStart[] {
  if (group === undefined || group.errorCode === ErrorCodes.UNSUPPORTED_VERSION || group.errorCode === ErrorCodes.GROUP_ID_NOT_FOUND)
    return [];
  const { groupId } = group;
  expectSuccess(group, `start offsets of group ${groupId}`);
  return group.topics.flatMap(({ topicName: topic, partitions }) =>
    partitions.map(({ partitionIndex: partition, startOffset, lag, errorCode, errorMessage }) => {
      try {
        expectNone(errorCode, `start offset of group ${groupId} in ${topic}-${partition}`, errorMessage);
      } catch (error) {
        noteMissing(error, onMissing);
        return { topic, partition, start: null, lag: null };
      }
      return { topic, partition, start: startOffset < 0n ? null : startOffset, lag: lag < 0n ? null : lag };
    }),
  );
}

/** Sets the start offsets of a share group (AlterShareGroupOffsets). If that fails, the error's message begins with `failure`. */
export async function alterShareStarts(
  client: KafkaClient,
  groupId: string,
  starts: readonly (AssignedPartition & { readonly offset: bigint })[],
  failure: string,
): Promise<void> {
  const topics = [...Map.groupBy(starts, ({ topic }) => topic)].map(([topicName, ofTopic]) => ({
    topicName,
    partitions: ofTopic.map(({ partition, offset }) => ({ partitionIndex: partition, startOffset: offset })),
  }));
  const answer = await (await client.coordinator(groupId)).request(alterShareGroupOffsetsApi, { groupId, topics });
  expectSuccess(answer, task(failure, `change the offsets of group ${groupId}`, ["READ", "group", groupId]));
  const results = answer.responses.flatMap(({ topicName: topic, partitions }) =>
    partitions.map((each) => ({ ...each, topic, partition: each.partitionIndex })),
  );
  expectAllChanged(results, (at) =>
    task(`${failure}: ${keyOf(at)}`, `change the offsets of group ${groupId}`, ["READ", "topic", at.topic]),
  );
}

/** Deletes the start offsets of all partitions of the topics in `deleted`. If that fails, the error's message begins with `failure`. */
export async function deleteShareStarts(
  client: KafkaClient,
  groupId: string,
  deleted: readonly AssignedPartition[],
  failure: string,
): Promise<void> {
  const byTopic = Map.groupBy(deleted, ({ topic }) => topic);
  const topics = [...byTopic.keys()].map((topicName) => ({ topicName }));
  const action = `delete the offsets of group ${groupId}`;
  const response = await (await client.coordinator(groupId)).request(deleteShareGroupOffsetsApi, { groupId, topics });
  expectSuccess(response, task(failure, action, ["DELETE", "group", groupId]));
  const results = response.responses.flatMap((result) => (byTopic.get(result.topicName) ?? []).map((at) => ({ ...at, ...result })));
  expectAllChanged(results, ({ topic }) => task(`${failure}: ${topic}`, action, ["READ", "topic", topic]));
}

/**
 * Returns a row for each partition of a share group. For the topics that `wantsAge` accepts, it fetches the oldest unfinished record to get
 * its age.
 */
export async function readShareRows(
  client: KafkaClient,
  { group, members }: Pick<GroupView, "group" | "members">,
  onMissing: OnMissing,
  blocks: BlockCodecs,
  wantsAge: (topic: string) => boolean = () => true,
): Promise<readonly ShareRow[]> {
  const assigned = Map.groupBy(
    members.flatMap((member) => member.assigned),
    keyOf,
  );
  const starts = await readShareStarts(client, group, onMissing);
  const bounds = await readBounds(client, starts, onMissing);
  const work = [...Map.groupBy(starts, ({ topic }) => topic)].map(async ([name, rows]) => {
    const oldest = new Map<number, bigint>();
    for (const row of rows) {
      const { partition, start, lag } = row;
      const [logStart, end] = [bounds.starts.get(keyOf(row)), bounds.ends.get(keyOf(row))];
      if (start === null || lag === 0n || logStart === undefined || end === undefined || start >= end) continue;
      oldest.set(partition, laterOf(start, logStart));
    }
    const topic = bounds.topics.get(name);
    const ages = topic !== undefined && wantsAge(name) ? await readAges(client, topic, oldest, blocks) : undefined;
    return rows.map((row) => ({
      topic: name,
      partition: row.partition,
      start: row.start,
      end: bounds.ends.get(keyOf(row)) ?? null,
      lag: row.lag,
      oldestAgeSeconds: ages?.get(row.partition) ?? null,
      members: assigned.get(keyOf(row))?.length ?? 0,
    }));
  });
  return (await Promise.all(work)).flat().sort(comparePartitions);
}

/**
 * Returns for each partition the age in seconds of the first record at or after the given offset. The records are fetched, because Kafka
 * has no request that returns the timestamp for an offset.
 */
async function readAges(
  client: KafkaClient,
  topic: TopicInfo,
  offsets: ReadonlyMap<number, bigint>,
  blocks: BlockCodecs,
): Promise<ReadonlyMap<number, number>> {
  const ages = new Map<number, number>();
  const consumer = new Consumer(client, topic, offsets, blocks);
  try {
    for (let before = new Map<number, bigint>(); [...consumer.positions].some(([partition, offset]) => before.get(partition) !== offset);) {
      before = new Map(consumer.positions);
      for (const { partition, timestamp } of await consumer.poll(0, AGE_FETCH_BYTES)) {
        if (ages.has(partition)) continue;
        consumer.drop(partition);
        if (timestamp >= 0n) ages.set(partition, Math.max(0, Math.floor((client.options.clock.wallMs() - Number(timestamp)) / 1000)));
      }
    }
  } catch (error) {
    // Two errors are tolerated, and just leave the records' ages unknown: the user lacks READ on the topic, or retention has deleted the
    // offset meanwhile.
    if (!(error instanceof Trouble) || !["topic-authorization-failed", "offset-out-of-range"].includes(error.code)) throw error;
  }
  return ages;
}
