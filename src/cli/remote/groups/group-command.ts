/**
 * `weir group list|describe|delete`, for groups of every type. Lag is shown for each partition that a group has committed offsets for or is
 * assigned.
 */

import { showElapsed } from "../../../base/text/elapsed.ts";
import { renderTime } from "../../../base/text/render-time.ts";
import { codeOf, escapeControls, ignoreTrouble, keepTrouble, type Trouble } from "../../../base/trouble.ts";
import { unsupported } from "../../../client/admin/brokers.ts";
import {
  findMemberApplication,
  type GetApplications,
  readTransactionApplications,
  toNamed,
} from "../../../client/admin/findings/find-applications.ts";
import { type GroupRow, readRows } from "../../../client/admin/groups/committed-offsets.ts";
import { readGroupErrors } from "../../../client/admin/groups/group-errors.ts";
import { type GroupFacts, readGroupFacts } from "../../../client/admin/groups/group-facts.ts";
import { readLags, sumLag } from "../../../client/admin/groups/group-lags.ts";
import { deleteGroup, readListings } from "../../../client/admin/groups/group-listing.ts";
import { rankGroup, readProgress, readWarnedGroups } from "../../../client/admin/groups/group-order.ts";
import { type GroupView, type MemberView, readGroup, showPartitions, type Task } from "../../../client/admin/groups/group-view.ts";
import { explainIdleMembers } from "../../../client/admin/groups/idle-members.ts";
import { explainLag, type LagCause } from "../../../client/admin/groups/lag-causes.ts";
import { describeLagTrend, judgeLagTrend, readLagSamples } from "../../../client/admin/groups/lag-trend.ts";
import { readShareRows, type ShareRow } from "../../../client/admin/groups/share-offsets.ts";
import { describeOpenTransaction } from "../../../client/admin/lag-attention.ts";
import { adviseOnTransaction } from "../../../client/admin/open-transactions.ts";
import { loadAddon } from "../../../native/load-addon.ts";
import { groupTransactions } from "../../../protocol/lag/lag-report.ts";
import { joinParts, renderFields, renderJson, renderLines, renderTable } from "../../output.ts";
import { writeLine } from "../../terminal.ts";
import type { BrokerSession } from "../broker-session.ts";
import { escapeInvisible, listApplicationLines, nameApplications } from "../client-text.ts";
import { readKnown } from "../known-answers.ts";
import { reportDeletions } from "../outcomes.ts";
import { mapWithClients } from "../parallel-clients.ts";
import { renderAttention } from "../render-attention.ts";
import { readGroupNotes, renderHistory, toHistoryJson } from "./group-notes.ts";
import { renderFacts, renderGroupTrend, renderSubscriptions } from "./render-facts.ts";
import { toTransactionJson } from "./transaction-command.ts";

const TRANSACTIONS_SHOWN = 3;
const EVENTS_SHOWN = 5;

/**
 * Runs `weir group list`, and returns its exit code. On a terminal, the default is to list groups with problems first, and to add a column
 * of error counts. For scripts, the groups are sorted by name and the table lacks that column.
 */
export async function listGroups(session: BrokerSession, sort?: "name" | "status"): Promise<number> {
  const { client, output, print } = session;
  const isByStatus = sort === undefined ? output === "table" && process.stdout.isTTY === true : sort === "status";
  // `offline` collects a message for each broker that is down. Its groups are left out with a warning instead of being waited for, because
  // it may stay down for long.
  const offline = new Set<string>();
  const known = await readKnown(session, (onMissing) => {
    offline.clear();
    return readListings(client, onMissing, ({ message }) => offline.add(message));
  });
  for (const reason of offline) session.warn(`not everything can be shown: ${reason}`);
  const [listed, exitCode] = [known.found, offline.size > 0 ? 1 : known.exitCode];
  // The lag is optional in this list. If it cannot be read, for example for an offline partition, there is only a warning. The read is not
  // retried, and the exit code does not change.
  const reasons: string[] = [];
  const onMissing = ({ message }: Trouble): void => void reasons.push(message);
  const lags = await readLags(client, listed, onMissing).catch((error: unknown) => onMissing(keepTrouble(error)));
  if (reasons.length > 0) session.warn(`the lag of some groups is not known: ${reasons[0]}`);
  const [errors, warned, progress] = await Promise.all([
    isByStatus || output === "json" ? readGroupErrors(client) : undefined,
    isByStatus ? readWarnedGroups(client) : undefined,
    isByStatus ? readProgress(client, new Set(listed.map(({ coordinator }) => coordinator))) : undefined,
  ]);
  const nowMs = client.options.clock.wallMs();
  const groups = listed
    .map(({ groupId, groupState, groupType, protocolType }, index) => {
      const { lag = null, lagMs = null, committedAtMs = null, topics = [] } = lags?.[index] ?? {};
      const errorCount = errors?.count(groupId, new Set(topics)) ?? null;
      return { group: groupId, state: groupState, type: groupType, protocol: protocolType, lag, lagMs, committedAtMs, errorCount };
    })
    .sort((left, right) => (left.group < right.group ? -1 : 1));
  const rank = (each: (typeof groups)[number]): number =>
    rankGroup(
      {
        state: each.state,
        committedAtMs: each.committedAtMs,
        isTroubled: Boolean(each.errorCount) || warned?.has(each.group) === true,
        isStanding: progress?.standing.has(each.group) === true,
      },
      nowMs,
    );
  if (isByStatus) groups.sort((left, right) => rank(left) - rank(right));
  const table = (): string =>
    renderTable(
      ["group", "state", "type", "protocol", "lag", "lag in time", "last commit", ...(isByStatus ? ["errors"] : [])],
      groups.map((each) => [
        each.group,
        each.state,
        each.type,
        each.protocol,
        each.lag,
        ...showTimes(each, nowMs),
        ...(isByStatus ? [each.errorCount] : []),
      ]),
    );
  await print(output === "json" ? renderJson(groups) : table());
  return exitCode;
}

function showTimes({ lagMs, committedAtMs }: Pick<LagCause, "lagMs" | "committedAtMs">, nowMs: number): (string | null)[] {
  return [lagMs === null ? null : showElapsed(lagMs), committedAtMs === null ? null : `${showElapsed(nowMs - committedAtMs)} ago`];
}

/** Which table `weir group describe` prints. The JSON output always has the data of all tables except "trend", which needs `--trend`. */
export type GroupTable = "partitions" | "members" | "history" | "subscriptions" | "trend";

export async function describeGroup(session: BrokerSession, groupId: string, wanted: GroupTable = "partitions"): Promise<number> {
  const { client, output, print } = session;
  const nowMs = client.options.clock.wallMs();
  const reading = readKnown(session, async (onMissing) => {
    const group = await readGroup(client, groupId);
    if (wanted !== "partitions" && output === "table") return { group, rows: [], table: wanted === "members" ? showMembers(group) : "" };
    const explain = async <Row extends GroupRow | ShareRow>(rows: readonly Row[]): Promise<(Row & LagCause)[]> => {
      const places = rows.map((row: GroupRow | ShareRow) => ({ ...row, offset: "committed" in row ? row.committed : row.start }));
      const { partitions } = await explainLag(client, groupId, places, () => {});
      return rows.map((row, index) => ({ ...row, ...partitions[index]! }));
    };
    if (group.type === "share") {
      const rows = await explain(await readShareRows(client, group, onMissing, loadAddon()));
      return { group, rows, table: showShareRows(rows) };
    }
    const rows = await explain(await readRows(client, group, onMissing));
    return { group, rows, table: showRows(rows, nowMs) };
  });
  const mostEvents = wanted === "history" ? undefined : EVENTS_SHOWN;
  const { found, exitCode } = await reading.catch(async (error: unknown) => {
    if (codeOf(error) === "group-id-not-found") await reportPast(session, groupId, mostEvents);
    throw error;
  });
  const { group, rows } = found;
  const [{ applications, findings, history }, getApplications, samples] = await Promise.all([
    readGroupNotes(session, groupId),
    readTransactionApplications(client, listHolders(rows)),
    readLagSamples(client, groupId).catch(ignoreTrouble),
  ]);
  // A part of the partitions has less lag than the samples, which would look like progress.
  const lagTrend = judgeLagTrend(samples ?? [], exitCode === 0 ? sumLag(rows) : null, client.options.clock.wallMs());
  const activity = await readGroupFacts(client, { group, offsetTopics: rows.map(({ topic }) => topic), applications, history });
  const idleMembers = explainIdleMembers(group);
  if (output === "json") {
    const members = group.members.map((member) => ({ ...member, application: findMemberApplication(applications, member) }));
    const partitions = rows.map(({ transaction, ...row }) => ({
      ...row,
      transaction: transaction && toTransactionJson(transaction, getApplications),
    }));
    const notes = { applications: applications.map(toNamed), findings, idleMembers, history: history && toHistoryJson(history) };
    // The last hour's trend and the connection count are left out unless `--trend` is given. They change all the time, and scripts compare
    // the output of two runs.
    const { trend: _, connections: __, ...steady } = activity;
    await print(
      escapeInvisible(
        renderJson({
          ...group,
          members,
          partitions,
          lagTrend: lagTrend.direction,
          ...notes,
          activity: wanted === "trend" ? activity : steady,
        }),
      ),
    );
    return exitCode;
  }
  if (wanted === "history" && history === null) throw unsupported("report the history of a group");
  const table = showActivity(activity, wanted) ?? found.table;
  const { members, targetEpoch, inputTopics, ...about } = group;
  const known = Object.entries({
    ...about,
    "target epoch": targetEpoch,
    "input topics": inputTopics?.join(" ") ?? null,
    members: members.length,
    "lag trend": wanted === "partitions" ? describeLagTrend(lagTrend) : null,
    applications: applications.length === 0 ? null : nameApplications(applications),
    history: history?.events.length === 0 ? `no rebalance since ${renderTime(history.sinceMs)}` : null,
  }).filter(([, value]) => value !== null);
  const notes = joinParts([
    renderAttention(findings),
    renderFacts(activity, client.options.clock.wallMs()),
    renderLines(idleMembers === null ? [] : [idleMembers]),
    renderHistory(history, mostEvents),
  ]);
  // The notes come before the table, because scripts read the table to the end of the output.
  const text = notes === "" ? renderFields(known) + table : joinParts([renderFields(known), notes, table]);
  await print(text + showCauses(rows, getApplications));
  return exitCode;
}

function showActivity(activity: GroupFacts, wanted: GroupTable): string | undefined {
  if (wanted !== "subscriptions") return wanted === "trend" ? renderGroupTrend(activity) : undefined;
  if (activity.subscriptions !== null) return renderSubscriptions(activity.subscriptions);
  return "The subscriptions are not known. The group is rebalancing, or its members are no consumers.\n";
}

/**
 * Prints the findings and the history of a group that no longer exists, for example because its offsets have expired. They go to stderr,
 * because the command fails.
 */
async function reportPast(session: BrokerSession, groupId: string, mostEvents: number | undefined): Promise<void> {
  const { findings, history } = await readGroupNotes({ ...session, warn: () => {} }, groupId);
  const text = joinParts([renderAttention(findings), renderHistory(history, mostEvents)]);
  if (text !== "") writeLine(2, `${text}\n`);
}

const listHolders = (rows: readonly LagCause[]) => rows.flatMap(({ transaction }) => transaction ?? []);

function showRows(rows: readonly (GroupRow & LagCause)[], nowMs: number): string {
  const header = ["topic", "partition", "committed", "end", "lag", "member", "client", "host", "lag in time", "last commit", "waits at"];
  const cells = rows.map((row) => [
    ...[row.topic, row.partition, row.committed, row.end, row.lag, row.member, row.client, row.host],
    ...showTimes(row, nowMs),
    row.transaction !== null ? "open transaction" : row.next === null ? null : `record ${row.next}`,
  ]);
  return renderTable(header, cells);
}

/**
 * Explains a group's lag. Returns a paragraph for each open transaction that blocks the group's consumers, and one if records were deleted
 * before the group had read them.
 */
function showCauses(rows: readonly LagCause[], getApplications: GetApplications): string {
  const byProducer = groupTransactions(listHolders(rows));
  const paragraphs = byProducer.slice(0, TRANSACTIONS_SHOWN).map(([open]) => {
    const { remedy, command } = adviseOnTransaction(open!);
    const seen = [describeOpenTransaction(open!), ...listApplicationLines(getApplications(open!))];
    return [...seen, remedy, ...(open!.state === "hanging" ? [`To abort it, run: ${command}`] : [])];
  });
  if (byProducer.length > TRANSACTIONS_SHOWN) paragraphs.push(["To see all open transactions, run: weir transaction list"]);
  const deleted = rows.reduce((sum, row) => sum + row.deleted, 0);
  if (deleted > 0) paragraphs.push([`Records that were deleted before the group had read them: ${deleted}`]);
  return paragraphs.map((lines) => `\n${lines.map(escapeControls).join("\n")}\n`).join("");
}

function showShareRows(rows: readonly ShareRow[]): string {
  const cells = rows.map((row) => [row.topic, row.partition, row.start, row.end, row.lag, row.oldestAgeSeconds, row.members]);
  return renderTable(["topic", "partition", "start", "end", "lag", "oldest (s)", "members"], cells);
}

function showMembers({ type, members }: GroupView): string {
  if (type === "streams") return showStreamsMembers(members);
  if (type === "share") {
    const cells = members.map((each) => [each.member, each.client, each.host, each.epoch, showPartitions(each.assigned)]);
    return renderTable(["member", "client", "host", "epoch", "reads"], cells);
  }
  const header = ["member", "instance", "client", "host", "protocol", "epoch", "owns", "shall own"];
  const cells = members.map((each) => [
    each.member,
    each.instance,
    each.client,
    each.host,
    each.protocol,
    each.epoch,
    showPartitions(each.assigned),
    each.target === null ? null : showPartitions(each.target),
  ]);
  return renderTable(header, cells);
}

/** Renders the members of a Kafka Streams group as a table. Each task is shown as SUBTOPOLOGY:PARTITION. */
function showStreamsMembers(members: readonly MemberView[]): string {
  const show = (tasks: readonly Task[] = []): string =>
    showPartitions(tasks.map(({ subtopology, partition }) => ({ topic: subtopology, partition })));
  const header = ["member", "instance", "process", "client", "host", "epoch", "active", "standby", "shall be active"];
  const cells = members.map((each) => [
    each.member,
    each.instance,
    each.process,
    each.client,
    each.host,
    each.epoch,
    show(each.activeTasks),
    show(each.standbyTasks),
    show(each.targetTasks),
  ]);
  return renderTable(header, cells);
}

export async function deleteGroups(session: BrokerSession, groupIds: readonly string[]): Promise<number> {
  const { client } = session;
  const [deleted, failures] = [[] as string[], new Map<string, Trouble>()];
  // It connects first, so that without any broker the command fails once instead of once for each group.
  await client.retrying(() => client.any());
  const names = [...new Set(groupIds)];
  const outcomes = await mapWithClients(client, names, (own, name) => own.retrying(() => deleteGroup(own, name)).catch(keepTrouble));
  for (const [at, outcome] of outcomes.entries()) {
    if (outcome) failures.set(names[at]!, outcome);
    else deleted.push(names[at]!);
  }
  return reportDeletions(session, "group", deleted, failures);
}
