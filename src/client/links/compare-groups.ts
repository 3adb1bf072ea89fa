/**
 * Compares the committed offsets of consumer groups in a cluster link's two clusters, for `weir link verify`.
 *
 * An active group keeps committing, and the link copies its offsets with a delay. So both clusters are read repeatedly, until the link has
 * had time to copy the offsets of the first reading. A copied offset must lie between the lowest and the highest that the source has shown
 * meanwhile. For an idle group, that means that it must be equal.
 *
 * If a group's consumers have moved to this cluster, its offset here must not be behind the source's.
 */
import { forEachAtOnce } from "../../base/collections/lists.ts";
import type { LinkedTopicStatus, LinkStatus } from "../../protocol/links/link-reports.ts";
import type { GroupOffset, GroupOffsets } from "./cluster-view.ts";
import { type Findings, settle, type Verdict } from "./findings.ts";
import { findGroupState, isSwitched, type LinkClusters } from "./link-clusters.ts";

/**
 * A consumer group's committed offset in one partition of the link's source cluster, as first read. `lowest` and `highest` are the extremes
 * of all readings since.
 */
interface Span extends GroupOffset {
  lowest: number;
  highest: number;
}

/** The offsets of a group that do not match yet between the two clusters. */
interface Rest {
  readonly spans: readonly (Span & { readonly here: number | undefined })[];
  readonly onlyHere: readonly GroupOffset[];
  readonly isAtSource: boolean;
  readonly isOfOtherType: boolean;
}

const GROUPS_AT_ONCE = 16;
const NO_OFFSETS: GroupOffsets = { isShare: false, offsets: [] };
const keyOf = ({ topic, partition }: GroupOffset): string => `${topic}:${partition}`;

/** Adds the differences in group offsets to `findings`. Returns how many of the source's groups have offsets in the `chosen` topics. */
export async function compareGroups(
  clusters: LinkClusters,
  status: LinkStatus,
  chosen: readonly LinkedTopicStatus[],
  findings: Findings,
): Promise<number> {
  const { views, clock } = clusters;
  const topics = new Map(chosen.map((each) => [each.topic, each]));
  const listed = new Set(status.groups.map(({ group }) => group));
  const atSource = new Set(await findings.reading({}, () => views.source.listGroups()));
  const here = new Set(await findings.reading({}, () => views.copy.listGroups()));
  const firsts = new Map<string, GroupOffsets>();
  await forEachAtOnce(atSource.union(listed).union(here), GROUPS_AT_ONCE, (group) =>
    findings.reading({ group }, async () => {
      const isAsked = atSource.has(group) || listed.has(group);
      const first = isAsked ? await views.source.readGroupOffsets(group) : NO_OFFSETS;
      firsts.set(group, first);
      if (!isAsked || !here.has(group) || first.offsets.length > 0) return;
      if ((await views.source.countMembers(group)) === 0 || (await views.copy.countMembers(group)) === 0) return;
      const split = { code: "group-split", group, message: "the group has members in both clusters" };
      (listed.has(group) ? findings.differences : findings.notes).push(split);
    }),
  );
  const sinceMs = clock.monotonicMs();
  const rests = new Map<string, Rest>();
  await forEachAtOnce(firsts, GROUPS_AT_ONCE, async ([group, first]) => {
    if (!here.has(group) && !first.offsets.some(({ topic }) => topics.has(topic))) return;
    const read = watchGroup(clusters, group, first, topics, atSource.has(group) || listed.has(group));
    const isSettled = (rest: Rest): boolean => judge(status, topics, group, rest).differences.length === 0;
    const rest = await findings.reading({ group }, () => settle(clock, sinceMs, read, isSettled));
    if (rest !== undefined) rests.set(group, rest);
  });
  const judgeAll = (by: LinkStatus) => Array.from(rests, ([group, rest]) => judge(by, topics, group, rest));
  // If any offsets differ, read the link's status again. A group may have moved to this cluster meanwhile, and such a group commits its own
  // offsets here.
  const mayHaveMoved = judgeAll(status).some(({ differences }) => differences.length > 0);
  for (const { differences, notes } of judgeAll((mayHaveMoved && (await findings.reading({}, clusters.readStatus))) || status)) {
    for (const each of differences) findings.differences.push(each);
    for (const each of notes) findings.notes.push(each);
  }
  return [...firsts.values()].filter(({ offsets }) => offsets.some(({ topic }) => topics.has(topic))).length;
}

/**
 * Returns a function that reads the group's offsets in both clusters, and returns those that do not match. An offset that has matched once
 * is not compared again.
 */
function watchGroup({ views }: LinkClusters, group: string, first: GroupOffsets, topics: ReadonlyMap<string, unknown>, isAsked: boolean) {
  const isChosen = ({ topic }: GroupOffset): boolean => topics.has(topic);
  const open = new Map(first.offsets.filter(isChosen).map((each) => [keyOf(each), { ...each, lowest: each.offset, highest: each.offset }]));
  const seen = new Set(open.keys());
  return async (): Promise<Rest> => {
    const copy = await views.copy.readGroupOffsets(group);
    const source = isAsked ? await views.source.readGroupOffsets(group) : NO_OFFSETS;
    for (const each of source.offsets) {
      seen.add(keyOf(each));
      const span = open.get(keyOf(each));
      if (span !== undefined) [span.lowest, span.highest] = [Math.min(span.lowest, each.offset), Math.max(span.highest, each.offset)];
    }
    const copied = new Map(copy.offsets.map((each) => [keyOf(each), each.offset]));
    for (const [key, { lowest, highest }] of open) {
      const offset = copied.get(key);
      if (offset !== undefined && lowest <= offset && offset <= highest) open.delete(key);
    }
    return {
      spans: Array.from(open, ([key, span]) => ({ ...span, here: copied.get(key) })),
      onlyHere: copy.offsets.filter((each) => isChosen(each) && !seen.has(keyOf(each))),
      isAtSource: source.offsets.length > 0,
      isOfOtherType: source.offsets.some(isChosen) && copy.offsets.length > 0 && source.isShare !== copy.isShare,
    };
  };
}

function judge(status: LinkStatus, topics: ReadonlyMap<string, LinkedTopicStatus>, group: string, rest: Rest): Verdict {
  const verdict: Verdict = { differences: [], notes: [] };
  const { differences, notes } = verdict;
  const groupStatus = status.groups.find((each) => each.group === group);
  if (rest.isOfOtherType)
    differences.push({ code: "group-type-differs", group, message: "it is a share group in only one of the clusters" });
  for (const { topic, partition, offset, lowest, here } of rest.spans) {
    const linked = topics.get(topic)!;
    const hasMoved = findGroupState(groupStatus, topic) === "moved";
    const values = `the group's offset is ${offset} at the source, and ${here ?? "missing"} here`;
    if (!hasMoved && !isSwitched(linked)) {
      differences.push({ code: "group-offset-differs", message: values, group, topic, partition, offset });
    } else if ((here ?? -1) < Math.min(lowest, linked.endOffsets?.[partition] ?? lowest)) {
      // The group's offset in this cluster is behind its offset at the source. In two cases that is expected, so it is reported only as a
      // note:
      // - After a failover, because the operator has accepted such a loss.
      // - After a promotion, if the group has moved to this cluster, because it may have been reset to earlier offsets.
      const isExpected = linked.state === "failed-over" || (linked.state === "promoted" && hasMoved);
      const finding = { code: "group-behind-source", message: `${values}, where it is no longer copied`, group, topic, partition, offset };
      (isExpected ? notes : differences).push(finding);
    }
  }
  for (const [topic, offsets] of Map.groupBy(rest.onlyHere, (each) => each.topic)) {
    const state = findGroupState(groupStatus, topic);
    if (state === "moved" || isSwitched(topics.get(topic)!)) continue;
    const { partition, offset } = offsets[0]!;
    const finding = { code: "group-offset-only-here", group, topic, partition, offset };
    // This offset exists in this cluster but not at the source. That fails the verification only if the link is copying the group, and the
    // source still has the group. Otherwise it is expected. The link keeps its copy of a group that the source has deleted, and it does not
    // touch this cluster's own groups.
    const list = state === "copying" && rest.isAtSource ? differences : notes;
    list.push({ ...finding, message: `the group's offset is ${offset} here, and missing at the source` });
  }
  return verdict;
}
