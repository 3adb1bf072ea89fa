/** Describes one group for the HTTP API: its lag, partitions and members. It uses the same functions as `weir group describe`. */

import { readAddressedNode } from "../../../api/http-user-addresses.ts";
import { ignoreTrouble } from "../../../base/trouble.ts";
import {
  findMemberApplication,
  type GetApplications,
  readGroupApplications,
  readTransactionApplications,
  toNamed,
} from "../../../client/admin/findings/find-applications.ts";
import { readCommitted, readRows } from "../../../client/admin/groups/committed-offsets.ts";
import { readGroupFacts } from "../../../client/admin/groups/group-facts.ts";
import { readGroupHistory } from "../../../client/admin/groups/group-history.ts";
import { sumLag } from "../../../client/admin/groups/group-lags.ts";
import { readListings } from "../../../client/admin/groups/group-listing.ts";
import {
  type AssignedPartition,
  comparePartitions,
  type GroupView,
  type MemberView,
  readGroup,
  type Task,
} from "../../../client/admin/groups/group-view.ts";
import { explainIdleMembers } from "../../../client/admin/groups/idle-members.ts";
import { explainLag, type LagCause } from "../../../client/admin/groups/lag-causes.ts";
import { readLagSamples } from "../../../client/admin/groups/lag-trend.ts";
import { readShareRows } from "../../../client/admin/groups/share-offsets.ts";
import { kafkaTrouble } from "../../../client/client-troubles.ts";
import { startListing } from "../../../client/start-listing.ts";
import { ErrorCodes } from "../../../protocol/error-codes.ts";
import { STUCK_MS, weighTransaction } from "../../../protocol/lag/lag-report.ts";
import { Operation } from "../../../security/authorizer.ts";
import { type PageQuery, toInt64 } from "../api-router.ts";
import { matches, sortBy, takePage } from "../paging.ts";
import { mayOnTopic, type Scope } from "../scope.ts";
import type { GroupFacts } from "./fact-schemas.ts";
import { hidesMembers, typeOf } from "./group-list.ts";
import type { GroupDetail, GroupMember, GroupMemberList, GroupPartition, GroupPartitionList, PartitionQuery } from "./group-schemas.ts";
import { toOpenTransaction } from "./transaction-routes.ts";

interface VisibleGroup extends GroupView {
  readonly areMembersHidden: boolean;
  readonly idleMembers: string | null;
}

type Position = Omit<GroupPartition, "lag" | keyof LagCause> & { readonly lag: bigint | null };
type Row = Position & LagCause;

export async function readDetail(scope: Scope, groupId: string): Promise<Omit<GroupDetail, "allowed">> {
  const { kafka } = scope;
  const group = await readVisibleGroup(scope, groupId);
  const [{ rows, isComplete, lagMs, committedAtMs, getApplications }, applications = []] = await Promise.all([
    readPartitions(scope, group, false),
    readGroupApplications(kafka, groupId),
  ]);
  const lag = isComplete ? sumLag(rows) : null;
  const byTopic = Map.groupBy(rows, ({ topic }) => topic);
  for (const topic of group.inputTopics ?? []) if (!byTopic.has(topic)) byTopic.set(topic, []);
  return {
    group: groupId,
    type: group.type,
    state: group.state,
    coordinator: readAddressedNode((await kafka.coordinator(groupId)).place.host),
    assignor: group.assignor,
    epoch: group.epoch,
    members: group.areMembersHidden ? null : group.members.length,
    idleMembers: group.idleMembers,
    applications: applications.map(toNamed),
    lag: toInt64(lag),
    lagMs: isComplete ? lagMs : null,
    committedAtMs,
    ...sumCauses(rows, getApplications),
    topics: [...byTopic].map(([name, own]) => ({ name, partitions: own.length, lag: isComplete ? toInt64(sumLag(own)) : null })),
    trend: await readTrend(scope, groupId, lag),
    isComplete,
  };
}

export async function readFacts(scope: Scope, groupId: string): Promise<GroupFacts> {
  const { kafka } = scope;
  const group = await readVisibleGroup(scope, groupId);
  const [committed = [], applications = [], history = null] = await Promise.all([
    group.type === "share" ? [] : readCommitted(kafka, groupId).catch(ignoreTrouble),
    readGroupApplications(kafka, groupId),
    readGroupHistory(kafka, groupId).catch(ignoreTrouble),
  ]);
  const offsetTopics = committed.map(({ name }) => name);
  const facts = await readGroupFacts(kafka, { group, offsetTopics, applications, history });
  if (!group.areMembersHidden) return facts;
  return { ...facts, subscriptions: null, trend: { ...facts.trend, members: facts.trend.timesMs.map(() => null) } };
}

export async function listPartitions(scope: Scope, groupId: string, query: PartitionQuery): Promise<GroupPartitionList> {
  const { rows, isComplete, getApplications } = await readPartitions(scope, await readVisibleGroup(scope, groupId), true);
  const isFound = matches(query.search);
  const found = rows.filter(({ topic }) => isFound(topic));
  const { sort, order } = query;
  const sorted =
    sort !== "partition"
      ? await sortBy(startListing(scope.services), found, (row) => row[sort], order)
      : order === "asc"
        ? found
        : found.reverse();
  return { items: takePage(sorted, query).map((row) => toPartition(row, getApplications)), total: found.length, isComplete };
}

function toPartition({ lag, next, deleted, transaction, stuckMs: _, ...row }: Row, getApplications: GetApplications): GroupPartition {
  return {
    ...row,
    lag: toInt64(lag),
    next: next === null ? null : String(next),
    deleted: String(deleted),
    transaction: transaction && toOpenTransaction(transaction, getApplications),
  };
}

function sumCauses(
  rows: readonly Row[],
  getApplications: GetApplications,
): Pick<GroupDetail, "deleted" | "stuck" | "transaction" | "heldPartitions"> {
  const holders = rows
    .flatMap(({ transaction }) => transaction ?? [])
    .sort((left, right) => weighTransaction(right) - weighTransaction(left));
  const [stuck] = rows
    .filter(({ stuckMs, next }) => stuckMs >= STUCK_MS && next !== null)
    .sort((left, right) => right.stuckMs - left.stuckMs);
  return {
    deleted: String(rows.reduce((sum, { deleted }) => sum + deleted, 0)),
    stuck: stuck ? { topic: stuck.topic, partition: stuck.partition, offset: String(stuck.next), forMs: stuck.stuckMs } : null,
    transaction: holders[0] ? toOpenTransaction(holders[0], getApplications) : null,
    heldPartitions: holders.length,
  };
}

export async function listMembers(scope: Scope, groupId: string, query: PageQuery): Promise<GroupMemberList> {
  const [{ members }, applications = []] = await Promise.all([
    readVisibleGroup(scope, groupId),
    readGroupApplications(scope.kafka, groupId),
  ]);
  const isFound = matches(query.search);
  const found = members.filter(({ member, instance, client, host }) => [member, instance ?? "", client, host].some(isFound));
  const sorted = await sortBy(startListing(scope.services), found, ({ member }) => member, "asc");
  const items = takePage(sorted, query).map((member) => ({
    ...toMember(member),
    application: findMemberApplication(applications, member),
  }));
  return { items, total: found.length };
}

/**
 * Reads a group without the topics that the user may not describe. Kafka's protocol itself shows the whole assignment of a classic group to
 * everybody who may describe the group.
 */
async function readVisibleGroup(scope: Scope, groupId: string): Promise<VisibleGroup> {
  const { kafka } = scope;
  try {
    const group = await readGroup(kafka, groupId);
    const members = group.members.map((member) => ({
      ...member,
      subscribed: member.subscribed?.filter((topic) => mayOnTopic(scope, Operation.DESCRIBE, topic)) ?? null,
      assigned: member.assigned.filter(({ topic }) => mayOnTopic(scope, Operation.DESCRIBE, topic)),
    }));
    // If ACLs hide some of the assigned topics from the user, the sentence that explains why members are idle is left out. It would reveal
    // the number of partitions of the hidden topics.
    const hidesTopics = members.some(({ assigned }, index) => assigned.length < group.members[index]!.assigned.length);
    return { ...group, members, areMembersHidden: false, idleMembers: hidesTopics ? null : explainIdleMembers(group) };
  } catch (error) {
    if (!hidesMembers(error)) throw error;
    const listing = (await readListings(kafka, () => {})).find((each) => each.groupId === groupId);
    if (listing === undefined) throw kafkaTrouble(ErrorCodes.COORDINATOR_NOT_AVAILABLE, `group ${groupId}`);
    const unknown = { assignor: "", epoch: null, targetEpoch: null, members: [], idleMembers: null };
    return { ...unknown, group: groupId, type: typeOf(listing), state: listing.groupState, areMembersHidden: true };
  }
}

async function readPartitions(scope: Scope, group: GroupView, wantsAges: boolean) {
  let isComplete = true;
  const onMissing = (): void => {
    isComplete = false;
  };
  const positions = await readPositions(scope, group, wantsAges, onMissing);
  // The result still counts as complete if a broker does not respond to `explainLag`. That broker may lead none of the group's partitions,
  // and the lag itself has already been read above.
  const { partitions, ...times } = await explainLag(scope.kafka, group.group, positions, () => {});
  const holders = partitions.flatMap(({ transaction }) => transaction ?? []);
  const rows = positions.map((position, index): Row => ({ ...position, ...partitions[index]! }));
  return { ...times, rows, isComplete, getApplications: await readTransactionApplications(scope.kafka, holders) };
}

async function readPositions(scope: Scope, group: GroupView, wantsAges: boolean, onMissing: () => void): Promise<Position[]> {
  if (group.type === "share") {
    const shared = await readShareRows(
      scope.kafka,
      group,
      onMissing,
      scope.services.blockCodecs,
      (topic) => wantsAges && mayOnTopic(scope, Operation.READ, topic),
    );
    return shared.map(({ start, end, ...row }) => ({ ...row, offset: toInt64(start), end: toInt64(end), owner: null }));
  }
  return (await readRows(scope.kafka, group, onMissing)).map(({ committed, end, member, client, host, ...row }) => ({
    ...row,
    offset: toInt64(committed),
    end: toInt64(end),
    members: member === null ? 0 : 1,
    owner: member === null ? null : { member, client: client ?? "", host: host ?? "" },
    oldestAgeSeconds: null,
  }));
}

function toMember(view: MemberView): Omit<GroupMember, "application"> {
  const { member, instance, client, host, epoch, protocol, subscribed, pattern, assigned, target, process: processId, ...tasks } = view;
  const bySubtopology = (own: readonly Task[] = []) => byName(own.map(({ subtopology, partition }) => ({ topic: subtopology, partition })));
  return {
    member,
    instance,
    client,
    host,
    epoch,
    protocol,
    subscribed,
    pattern,
    assigned: byName(assigned),
    target: target === null ? null : byName(target),
    tasks:
      processId === undefined
        ? null
        : { process: processId, active: bySubtopology(tasks.activeTasks), standby: bySubtopology(tasks.standbyTasks) },
  };
}

function byName(partitions: readonly AssignedPartition[]): GroupMember["assigned"] {
  const topics = Map.groupBy(partitions.toSorted(comparePartitions), ({ topic }) => topic);
  return [...topics].map(([name, own]) => ({ name, partitions: own.map(({ partition }) => partition) }));
}

/** Returns the group's lag samples of the last hour, followed by the present `lag`. */
async function readTrend({ kafka, services }: Scope, groupId: string, lag: bigint | null): Promise<GroupDetail["trend"]> {
  const samples = await readLagSamples(kafka, groupId);
  if (lag !== null) samples.push({ atMs: services.clock.wallMs(), lag });
  return samples.map((sample) => ({ atMs: sample.atMs, lag: String(sample.lag) }));
}
