/** Resets, copies, deletes and commits the offsets of a group, for the HTTP API. */

import { Trouble } from "../../../base/trouble.ts";
import { keyOf } from "../../../client/admin/groups/group-view.ts";
import {
  applyPlan,
  type Choice,
  describeFailure,
  expectNoMembers,
  expectUnchanged,
  findOrNameGroup,
  type OffsetChange,
  type OffsetPlan,
  planOffsets,
  type StartTarget,
  writeOffsets,
} from "../../../client/admin/groups/offset-plan.ts";
import { EARLIEST, LATEST } from "../../../client/consumer.ts";
import type { KafkaClient } from "../../../client/kafka-client.ts";
import { DecodeError } from "../../../protocol/codec-error.ts";
import { toInt64 } from "../api-router.ts";
import { ApiProblem, remedyOf } from "../problems.ts";
import type { GroupCopy, GroupCreation, GroupOffsets, GroupReset, GroupResetPlan, OffsetDeletion } from "./change-schemas.ts";

const CONFLICTS = ["no-offsets", "offsets-exist", "offsets-changed", "wrong-group-type"];

export async function resetGroup(kafka: KafkaClient, groupId: string, { to, topics, dryRun }: GroupReset): Promise<GroupResetPlan> {
  const target = to.kind === "shift" ? { kind: to.kind, by: BigInt(to.by) } : toStart(to);
  return finish(kafka, await plan(kafka, groupId, topics, { action: "reset", to: target }), dryRun);
}

export async function createGroup(kafka: KafkaClient, { group, type, to, topics, dryRun }: GroupCreation): Promise<GroupResetPlan> {
  return finish(kafka, await plan(kafka, group, topics, { action: "create", to: toStart(to), type }), dryRun);
}

export async function copyGroup(kafka: KafkaClient, source: string, request: GroupCopy): Promise<GroupResetPlan> {
  const { target, type, topics, overwrite, dryRun } = request;
  return finish(kafka, await plan(kafka, target, topics, { action: "copy", source, type, overwrite }), dryRun);
}

export async function deleteGroupOffsets(kafka: KafkaClient, groupId: string, request: OffsetDeletion): Promise<GroupResetPlan> {
  const { topic, partitions, expected, dryRun } = request;
  const planned = await plan(kafka, groupId, [{ name: topic, partitions }], { action: "delete" });
  if (expected !== undefined) {
    const shown = new Map(expected.map(({ partition, offset }) => [partition, toOffset(offset)]));
    const moves = planned.partitions.map((each) => ({ ...each, from: shown.get(each.partition) ?? null }));
    const failure = describeFailure(planned.change, groupId);
    await attempt(kafka, failure, () => expectUnchanged(kafka, planned.group, moves, failure));
  }
  return finish(kafka, planned, dryRun);
}

function plan(kafka: KafkaClient, groupId: string, topics: readonly Choice[] | undefined, change: OffsetChange): Promise<OffsetPlan> {
  const noTopics = (owner: string) =>
    new ApiProblem(409, "no-topics", `the topics of group ${owner} are not known`, { remedy: "name the topics" });
  return attempt(kafka, describeFailure(change, groupId), () =>
    planOffsets(kafka, groupId, topics ?? [], change, { noTopics, noPartition }),
  );
}

async function finish(kafka: KafkaClient, planned: OffsetPlan, dryRun: boolean): Promise<GroupResetPlan> {
  const { change, group, outOfRange, warnings } = planned;
  if (!dryRun) await attempt(kafka, describeFailure(change, group.group), () => applyPlan(kafka, planned));
  const partitions = planned.partitions.map((each) => ({ ...each, from: toInt64(each.from), to: toInt64(each.to) }));
  return { dryRun, type: group.type, partitions, outOfRange, warnings: [...warnings] };
}

export async function commitForGroup(kafka: KafkaClient, groupId: string, { offsets, type }: GroupOffsets): Promise<void> {
  const failure = `the offsets of group ${groupId} were not committed`;
  const positions = offsets.map((each) => ({ ...each, offset: BigInt(each.offset) }));
  if (new Set(positions.map(keyOf)).size < positions.length)
    throw new ApiProblem(400, "duplicate-partition", "offsets: a partition is named twice");
  await attempt(kafka, failure, async () => {
    const { group } = await findOrNameGroup(kafka, groupId, { type }, failure);
    expectNoMembers(group, failure);
    if (group.type === "share" && positions.some(({ offset }) => offset > Number.MAX_SAFE_INTEGER)) {
      throw new ApiProblem(
        400,
        "invalid-offset",
        `${failure}, because a start offset of a share group is at most ${Number.MAX_SAFE_INTEGER}`,
      );
    }
    if (group.type === "share" && positions.some(({ metadata }) => metadata))
      throw new ApiProblem(409, "wrong-group-type", `${failure}, because a share group stores no metadata`);
    // All partitions are checked first, because OffsetCommit would commit the other partitions if one is unknown.
    const topics = await kafka.topics([...new Set(positions.map(({ topic }) => topic))]);
    const counts = new Map(topics.map(({ name, partitions }) => [name, partitions.length]));
    for (const { topic, partition } of positions) {
      const count = counts.get(topic) ?? 0;
      if (partition >= count) throw noPartition(topic, partition, count);
    }
    const moves = positions.flatMap(({ topic, partition, offset, expected }) =>
      expected === undefined ? [] : [{ topic, partition, from: toOffset(expected), to: offset }],
    );
    await expectUnchanged(kafka, group, moves, failure);
    await writeOffsets(kafka, group, positions, failure);
  });
}

/**
 * Runs `work`, a change of a consumer group's offsets, with retries. Conflicts become HTTP status 409. A DecodeError comes from a member
 * with a malformed assignment. It proves that the group has a member, so it is reported as "non-empty-group".
 */
async function attempt<Result>(kafka: KafkaClient, failure: string, work: () => Promise<Result>): Promise<Result> {
  try {
    return await kafka.retrying(work);
  } catch (error) {
    if (error instanceof Trouble && CONFLICTS.includes(error.code)) throw new ApiProblem(409, error.code, error.message, remedyOf(error));
    if (!(error instanceof DecodeError)) throw error;
    throw new ApiProblem(409, "non-empty-group", `${failure}, because ${error.message}`, { remedy: "stop that member first" });
  }
}

function noPartition(topic: string, partition: number, count: number): ApiProblem {
  return new ApiProblem(404, "unknown-topic-or-partition", `topic ${topic} has no partition ${partition}, only 0 to ${count - 1}`);
}

const toOffset = (text: string | null): bigint | null => (text === null ? null : BigInt(text));

function toStart(to: GroupCreation["to"]): StartTarget {
  if (to.kind === "offset") return { kind: "offset", offset: BigInt(to.offset) };
  return { kind: "place", timestamp: to.kind === "time" ? BigInt(to.timeMs) : to.kind === "earliest" ? EARLIEST : LATEST };
}
