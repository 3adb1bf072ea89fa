/**
 * `weir link return` fails back to the source cluster of a cluster link. It writes a group's offsets, or the records of promoted topics,
 * back to that cluster.
 */
import { forEachAtOnce } from "../../base/collections/lists.ts";
import { keepTrouble } from "../../base/trouble.ts";
import { findDescribedValue } from "../../config/topic-settings.ts";
import { LINK_PAUSED, type LinkedTopicStatus, type LinkStatus } from "../../protocol/links/link-reports.ts";
import { matchesAny } from "../../protocol/links/topic-patterns.ts";
import { comparePartitions, keyOf } from "../admin/groups/group-view.ts";
import { type GroupOffset, type GroupOffsets, isCompacted } from "./cluster-view.ts";
import type { Finding } from "./findings.ts";
import {
  findGroupState,
  findOwnTopics,
  isLinked,
  isSwitched,
  type LinkClusters,
  noTopicMatches,
  readCheckedStatus,
  refusal,
} from "./link-clusters.ts";
import { deriveProducerId, matchReturned, type PromotedPartition, type ReturnedSoFar } from "./match-returned.ts";
import { returnRecords } from "./return-records.ts";

export interface ReturnedPartition {
  readonly topic: string;
  readonly partition: number;
  /** The number of records that this run of `weir link return` has written back to the source cluster. */
  readonly records: number;
  readonly end: number;
  readonly sourceEnd: number;
  /** True if every returned record has the same offset in both clusters, and both logs have the same end offset. */
  readonly hasEqualOffsets: boolean;
}

export interface ReturnedOffset extends GroupOffset {
  readonly group: string;
  readonly sourceOffset: number;
}

/** The result of `weir link return`. `--output json` prints it, so fields may be added, but never removed or renamed. */
export interface Return {
  readonly link: string;
  readonly partitions: readonly ReturnedPartition[];
  readonly offsets: readonly ReturnedOffset[];
  readonly notes: readonly Finding[];
}

export interface PromotedTopic {
  readonly partitions: readonly PromotedPartition[];
  readonly maxMessageBytes: number;
}

type Groups = ReadonlyMap<string, GroupOffsets>;

const AT_ONCE = 6;

/** Rejects if the link is paused, so that nothing is written to the real source from a rehearsal's copy of the cluster. */
async function readRunningStatus(clusters: LinkClusters): Promise<LinkStatus> {
  const status = await readCheckedStatus(clusters);
  const pause = status.problems.find(({ code }) => code === LINK_PAUSED);
  if (pause !== undefined) throw refusal(pause.code, pause.message, pause.remedy ?? "see `weir link status`");
  return status;
}

/** Writes a group's offsets back to the source. If one of them cannot be translated, none is written. Rejects with a Trouble. */
export async function returnGroup(clusters: LinkClusters, group: string): Promise<Return> {
  const status = await readRunningStatus(clusters);
  const { name: link } = status;
  await expectNoMembers(clusters, group);
  const linked = new Set(status.topics.filter(isLinked).map(({ topic }) => topic));
  const { isShare, offsets } = await clusters.views.copy.readGroupOffsets(group);
  const known = dropCopied(status, group, offsets).filter(({ topic }) => linked.has(topic));
  if (known.length === 0 && status.groups.some((each) => each.group === group && each.state === "copying")) {
    const note = { code: "group-not-moved", group, message: "the group has not moved, so the source has its newest offsets" };
    return { link, partitions: [], offsets: [], notes: [note] };
  }
  if (known.length === 0)
    throw refusal("no-offsets", `group ${group} has no offsets of the topics of link ${link}`, "`weir group list` shows the groups");
  const notes: Finding[] = [...new Set(offsets.map(({ topic }) => topic)).difference(linked)].map((topic) => ({
    code: "topic-not-linked",
    group,
    topic,
    message: "the offsets are left out, because the topic is not of this link",
  }));
  const returned = await writeGroups(clusters, status, new Map([[group, { isShare, offsets: known }]]));
  return { link, partitions: [], offsets: returned, notes: [...notes, ...(await followGroups(clusters, status, returned))] };
}

/**
 * Runs `weir link return` for the topics that match `patterns`. It writes the records since their promotion, and their groups' offsets,
 * back to the link's source. The preconditions are checked before the first write, and an interrupted run can be repeated. Rejects with a
 * Trouble.
 */
export async function returnTopics(
  clusters: LinkClusters,
  patterns: readonly string[],
  onProgress: (records: number) => void,
): Promise<Return> {
  const status = await readRunningStatus(clusters);
  const chosen = status.topics.filter((each) => isLinked(each) && matchesAny(patterns, each.topic));
  if (chosen.length === 0) throw noTopicMatches(status.name, patterns);
  for (const each of chosen) expectNoFailover(each);
  const promoted = chosen.filter(({ state }) => state === "promoted");
  const names = new Set(chosen.map(({ topic }) => topic));
  const notes: Finding[] = chosen
    .filter(({ state }) => state !== "promoted")
    .map(({ topic }) => ({ code: "topic-not-promoted", topic, message: "the topic is not promoted, so the source has all its records" }));
  notes.push(...(await findOwnTopics(clusters, status, patterns)));
  for (const { topic, state } of status.topics) {
    const message = "the topic is not returned, because it never was a copy";
    if (state === "conflict" && matchesAny(patterns, topic)) notes.push({ code: "topic-not-linked", topic, message });
  }
  await readStoppedGroups(clusters, status, names);
  const plans: (readonly [PromotedPartition, ReturnedSoFar, number])[] = [];
  for (const each of promoted) {
    const { partitions, maxMessageBytes } = await readPromoted(clusters, each);
    notes.push(...listLosses(partitions));
    for (const partition of partitions) expectNoTransaction(partition);
    await forEachAtOnce(partitions, AT_ONCE, async (partition) =>
      plans.push([partition, await matchReturned(clusters, partition), maxMessageBytes]),
    );
  }
  const partitions: ReturnedPartition[] = [];
  let total = 0;
  const onSent = (count: number): void => {
    total += count;
    onProgress(total);
  };
  await forEachAtOnce(plans, AT_ONCE, async ([each, soFar, maxMessageBytes]) => {
    const sent = await returnRecords(clusters, each, soFar, maxMessageBytes, onSent);
    const [end, sourceEnd] = [each.bounds.copy.end, each.bounds.source.end + sent.count];
    const hasEqualOffsets = end === sourceEnd && !sent.isShifted && !soFar.isShifted;
    partitions.push({ topic: each.topic, partition: each.partition, records: sent.count, end, sourceEnd, hasEqualOffsets });
  });
  partitions.sort(comparePartitions);
  await expectNoGrowth(clusters, partitions);
  const offsets = await writeGroups(clusters, status, await readStoppedGroups(clusters, status, names));
  return { link: status.name, partitions, offsets, notes: [...notes, ...(await followGroups(clusters, status, offsets))] };
}

/**
 * Returns a group's `offsets` without those that the link still copies from the source. They need not be written back, because the source
 * has the newest ones.
 */
function dropCopied({ groups }: LinkStatus, group: string, offsets: readonly GroupOffset[]): GroupOffset[] {
  const status = groups.find((each) => each.group === group);
  return offsets.filter(({ topic }) => findGroupState(status, topic) !== "copying");
}

/**
 * Tells the link to resume copying the offsets of the groups that were just written back to the source. Otherwise the link would resume
 * only when those groups have members at the source. Returns a note for each group for which the request fails.
 */
async function followGroups(clusters: LinkClusters, status: LinkStatus, returned: readonly ReturnedOffset[]): Promise<Finding[]> {
  const copies = new Set(status.topics.filter((each) => !isSwitched(each)).map(({ topic }) => topic));
  const notes: Finding[] = [];
  await forEachAtOnce(new Set(returned.filter(({ topic }) => copies.has(topic)).map(({ group }) => group)), AT_ONCE, (group) =>
    clusters.followGroup(group).catch((error: unknown) => {
      const message = `its offsets are not copied again until it has members at the source: ${keepTrouble(error).message}`;
      notes.push({ code: "group-not-copied", group, message });
    }),
  );
  return notes;
}

function listLosses(partitions: readonly PromotedPartition[]): readonly Finding[] {
  const notes: Finding[] = partitions
    .filter(({ bounds, switchedAt }) => bounds.copy.start > switchedAt)
    .map(({ topic, partition, switchedAt: offset, bounds }) => {
      const message = `offsets ${offset} to ${bounds.copy.start - 1} are deleted here, and cannot be returned`;
      return { code: "records-deleted", topic, partition, offset, message };
    });
  const message = "the source replaces the timestamps, because its message.timestamp.type is LogAppendTime";
  if (partitions[0]?.isRestamped) notes.push({ code: "timestamps-replaced", topic: partitions[0].topic, message });
  return notes;
}

function expectNoFailover({ topic, state }: LinkedTopicStatus): void {
  if (state !== "failed-over") return;
  const remedy = "create a link at the source, and run `weir link resync` there";
  throw refusal("topic-failed-over", `topic ${topic} has failed over, so the source may have records that it lacks`, remedy);
}

function expectNoTransaction(promoted: PromotedPartition): void {
  const { stable, end } = promoted.bounds.copy;
  if (stable >= end) return;
  const remedy = "stop its producer, and wait until the transaction has ended";
  throw refusal("transaction-open", `${keyOf(promoted)} has an open transaction at offset ${stable}`, remedy);
}

async function expectNoGrowth({ views }: LinkClusters, partitions: readonly ReturnedPartition[]): Promise<void> {
  for (const [topic, returned] of Map.groupBy(partitions, (each) => each.topic)) {
    const bounds = await views.copy.readBounds(topic);
    if (returned.every(({ partition, end }) => bounds[partition]?.end === end)) continue;
    const message = `topic ${topic} has received records while it was returned, and the source lacks them`;
    throw refusal("topic-written", message, "stop its producers, and repeat the command");
  }
}

async function expectNoMembers({ views }: LinkClusters, group: string): Promise<void> {
  for (const [view, where] of [[views.copy, "here"] as const, [views.source, "at the source"] as const]) {
    const count = await view.countMembers(group);
    const members = count === 1 ? "a member" : `${count} members`;
    if (count > 0) throw refusal("non-empty-group", `group ${group} has ${members} ${where}`, "stop the members of the group first");
  }
}

/**
 * Reads each group's offsets for `topics` in this cluster, except those that the link still copies from the source. Throws if a group with
 * such offsets has members in either cluster.
 */
async function readStoppedGroups(clusters: LinkClusters, status: LinkStatus, topics: ReadonlySet<string>): Promise<Groups> {
  const groups = new Map<string, GroupOffsets>();
  await forEachAtOnce(await clusters.views.copy.listGroups(), AT_ONCE, async (group) => {
    const { isShare, offsets } = await clusters.views.copy.readGroupOffsets(group);
    const chosen = dropCopied(status, group, offsets).filter(({ topic }) => topics.has(topic));
    if (chosen.length === 0) return;
    await expectNoMembers(clusters, group);
    groups.set(group, { isShare, offsets: chosen });
  });
  return groups;
}

export async function readPromoted({ views }: LinkClusters, { topic, endOffsets }: LinkedTopicStatus): Promise<PromotedTopic> {
  if (endOffsets === undefined) throw refusal("switch-unknown", `it is not known where topic ${topic} was promoted`, "repeat the command");
  const [source, copy] = [await views.source.readBounds(topic), await views.copy.readBounds(topic)];
  if (source.length < copy.length) {
    const message = `topic ${topic} has ${copy.length} partitions here, and ${source.length} at the source`;
    throw refusal("partition-count-differs", message, "add the partitions at the source");
  }
  const settings = { source: await views.source.readSettings(topic), copy: await views.copy.readSettings(topic) };
  const clusterId = (await views.copy.readClusterId()) ?? "";
  const partitions = copy.map((bounds, partition) => {
    const switchedAt = endOffsets[partition] ?? 0;
    return {
      topic,
      partition,
      switchedAt,
      bounds: { source: source[partition]!, copy: bounds },
      producerId: deriveProducerId(clusterId, topic, partition, switchedAt),
      isCompacted: isCompacted(settings),
      isRestamped: findDescribedValue(settings.source, "message.timestamp.type") === "LogAppendTime",
    };
  });
  return { partitions, maxMessageBytes: findDescribedValue(settings.source, "max.message.bytes") ?? Number.POSITIVE_INFINITY };
}

async function writeGroups(clusters: LinkClusters, status: LinkStatus, groups: Groups): Promise<readonly ReturnedOffset[]> {
  const all = [...groups].flatMap(([group, { offsets }]) => offsets.map((each) => ({ group, ...each, sourceOffset: each.offset })));
  const byTopic = Map.groupBy(all, ({ topic }) => topic);
  for (const each of status.topics) {
    const offsets = byTopic.get(each.topic) ?? [];
    if (offsets.length > 0) expectNoFailover(each);
    const newer = offsets.filter(({ partition, offset }) => offset > (each.endOffsets?.[partition] ?? 0));
    if (each.state !== "promoted" || newer.length === 0) continue;
    const { partitions } = await readPromoted(clusters, each);
    await forEachAtOnce(
      Map.groupBy(newer, ({ partition }) => partition),
      AT_ONCE,
      async ([partition, asked]) => {
        const { translated } = await matchReturned(
          clusters,
          partitions[partition]!,
          asked.map(({ offset }) => offset),
        );
        for (const position of asked) {
          const sourceOffset = translated.get(position.offset);
          const message = `group ${position.group} has read records of ${keyOf(position)} that the source lacks`;
          if (sourceOffset === undefined)
            throw refusal("records-not-returned", message, `run \`weir link return ${status.name} --topic ${each.topic}\` first`);
          position.sourceOffset = sourceOffset;
        }
      },
    );
  }
  for (const [group, returned] of Map.groupBy(all, (each) => each.group)) {
    const offsets = returned.map(({ topic, partition, sourceOffset }) => ({ topic, partition, offset: sourceOffset }));
    await clusters.views.source.writeGroupOffsets(group, { isShare: groups.get(group)!.isShare, offsets });
  }
  return all;
}
