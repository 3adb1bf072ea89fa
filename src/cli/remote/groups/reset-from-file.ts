/**
 * `weir group reset --from-file`: sets the offsets of one or several groups to those of a CSV file. All rows and all groups are checked
 * before the first group is changed. Kafka's tool creates a group that does not exist, but this command does so only with --create.
 * Otherwise a group name that was mangled while editing the file would become a new group, and the real group would keep its offsets.
 */

import { listSome } from "../../../base/text/list-some.ts";
import { findNameDoubt, spellName } from "../../../base/text/name-doubt.ts";
import { keepTrouble, nonRetryable } from "../../../base/trouble.ts";
import { comparePartitions, keyOf } from "../../../client/admin/groups/group-view.ts";
import { expectNoMembers, findOrNameGroup, readStored, writeOffsets } from "../../../client/admin/groups/offset-plan.ts";
import { type Bounds, laterOf, readBounds } from "../../../client/admin/groups/partition-bounds.ts";
import type { KafkaClient } from "../../../client/kafka-client.ts";
import { counted, renderJson, renderLines, renderTable } from "../../output.ts";
import type { BrokerSession } from "../broker-session.ts";
import { mapWithClients } from "../parallel-clients.ts";
import { badLine, type OffsetRow, type OffsetsFile } from "./offsets-file.ts";

type GroupPlan = Awaited<ReturnType<typeof planGroup>>;
type FittedRow = OffsetRow & { readonly to: bigint };

const listGroups = (names: readonly string[]): string => listSome(names, 5, { and: ", and" });

export interface FileResetOptions {
  /**
   * Whether the command line names a consumer group. If so, the JSON output describes that one group, as for `weir group reset --to`.
   * Otherwise it has a list of groups.
   */
  readonly namesGroup: boolean;
  readonly mayCreate: boolean;
  readonly dryRun: boolean;
}

export async function resetFromFile(session: BrokerSession, file: OffsetsFile, options: FileResetOptions): Promise<void> {
  const { namesGroup, mayCreate, dryRun } = options;
  const { client, output, print, warn } = session;
  const { path, rows, skipped } = file;
  await mapWithClients(client, [...Map.groupBy(rows, (row) => row.topic)], (lane, [topic, [first]]) =>
    lane.retrying(() => lane.topics([topic])).catch(addContext(`line ${first!.line} of ${path}: `)),
  );
  const bounds = await client.retrying(() => readBounds(client, rows, undefined));
  const fitted = rows.map((row) => ({ ...row, to: fitIntoLog(path, row, bounds) }));
  const plans = await mapWithClients(client, [...Map.groupBy(fitted, (row) => row.group)], (lane, [groupId, own]) =>
    lane.retrying(() => planGroup(lane, groupId, own, mayCreate)).catch(addContext(`line ${own[0]!.line} of ${path}: `)),
  );
  if (!dryRun) await applyPlans(client, plans);

  if (output === "json") {
    const groups = plans.map(({ group: { group, type }, ...rest }) => ({ group, type, ...rest }));
    await print(renderJson({ ...(namesGroup ? groups[0] : { groups }), skippedLines: skipped.map(({ line }) => line), dryRun }));
  } else await print(plans.map((plan) => renderPlan(plan, dryRun)).join("\n"));

  for (const { line, topic, partition, offset, to } of fitted)
    if (to !== offset)
      warn(`line ${line} of ${path}: ${topic}:${partition} no longer has offset ${offset}, so the group gets its start, ${to}`);
  for (const { group, created } of plans) {
    const doubt = created ? findNameDoubt(group.group) : undefined;
    if (doubt !== undefined) warn(`the new group ${spellName(group.group)} ${doubt.text}`);
  }
  if (skipped.length > 0) {
    const others = listGroups([...new Set(skipped.map(({ group }) => spellName(group)))]);
    warn(`left out ${counted(skipped.length, "line")} of other groups (${others}); to reset all groups of the file, name no group`);
  }
}

/**
 * Returns the offset to commit for a row of the CSV file, or throws if the offset is beyond the partition's end. For example, a partition
 * has the offsets 100 to 199:
 * - 40 gives 100. Retention has deleted the records in between, and the group misses no others.
 * - 200 gives 200, the end.
 * - 900 is rejected. It must come from another log, and moving the group to the end would skip all 100 records.
 */
export function fitIntoLog(path: string, row: OffsetRow, { topics, starts, ends }: Bounds): bigint {
  const { line, topic, partition, offset } = row;
  const [start, end] = [starts.get(keyOf(row)), ends.get(keyOf(row))];
  if (start === undefined || end === undefined) {
    const count = topics.get(topic)?.partitions.length;
    const remedy = count === undefined ? "the topic has just been deleted" : `it has partitions 0 to ${count - 1}`;
    throw badLine(path, line, `topic ${topic} has no partition ${partition}`, remedy);
  }
  if (offset <= end) return laterOf(offset, start);
  const remedy = `check that the file belongs to this cluster. To skip all records, write ${end}`;
  throw badLine(path, line, `offset ${offset} is beyond the end of ${topic}:${partition}, which is ${end}`, remedy);
}

const describeFailure = (groupId: string): string => `group ${groupId} was not reset`;

async function planGroup(client: KafkaClient, groupId: string, rows: readonly FittedRow[], mayCreate: boolean) {
  const { group, isNew } = await findOrNameGroup(client, groupId, { type: undefined }, describeFailure(groupId));
  if (isNew && !mayCreate)
    throw nonRetryable("group-id-not-found", `group ${spellName(groupId)} does not exist`, "correct the name, or add --create");
  expectNoMembers(group, describeFailure(groupId));
  const stored = isNew ? undefined : await readStored(client, group);
  const partitions = rows
    .toSorted(comparePartitions)
    .map((row) => ({ topic: row.topic, partition: row.partition, from: stored?.get(keyOf(row))?.offset ?? null, to: row.to }));
  return { group, created: isNew, partitions, outOfRange: rows.filter(({ offset, to }) => offset !== to).length };
}

/**
 * Commits the planned offsets group by group, because Kafka's protocol cannot change several atomically. If one group fails, the error
 * names those that have been changed.
 */
async function applyPlans(client: KafkaClient, plans: readonly GroupPlan[]): Promise<void> {
  const done = new Set<GroupPlan>();
  await mapWithClients(client, plans, async (lane, plan) => {
    const { group, partitions } = plan;
    const positions = partitions.map(({ topic, partition, to }) => ({ topic, partition, offset: to }));
    await lane.retrying(() => writeOffsets(lane, group, positions, describeFailure(group.group)));
    done.add(plan);
  }).catch((error: unknown) => {
    const names = plans.filter((plan) => done.has(plan)).map(({ group }) => spellName(group.group));
    addContext(names.length === 0 ? "" : `only ${names.length} of ${plans.length} groups were reset (${listGroups(names)}): `)(error);
  });
}

function renderPlan({ group: { group }, created, partitions }: GroupPlan, dryRun: boolean): string {
  const verb = created ? "created" : "reset";
  const rows = partitions.map(({ topic, partition, from, to }) => [topic, partition, from, to]);
  return (
    renderLines([dryRun ? `group ${group} can be ${verb}; nothing was changed` : `${verb} group ${group}`]) +
    renderTable(["topic", "partition", "from", "to"], rows)
  );
}

/**
 * Returns an error handler that puts `context` before the error's message. It rethrows the same error object, because the advice for a
 * tenant's user depends on the error's class and on its list of missing permissions.
 */
const addContext =
  (context: string) =>
  (error: unknown): never => {
    const trouble = keepTrouble(error);
    trouble.message = context + trouble.message;
    throw trouble;
  };
