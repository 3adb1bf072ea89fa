/** Turns a cluster link's status, which names all its topics and groups, into a summary and paged lists. It does no IO. */

import type { TimeSlices } from "../../../base/time-slices.ts";
import { isSwitched } from "../../../client/links/link-clusters.ts";
import type * as Report from "../../../protocol/links/link-reports.ts";
import { toInt64 } from "../api-router.ts";
import { matches, sortBy, takePage } from "../paging.ts";
import type {
  LinkDetail,
  LinkedGroupList,
  LinkedGroupQuery,
  LinkedTopicList,
  LinkedTopicQuery,
  LinkNote,
  LinkProblem,
  LinkRow,
  Progress,
} from "./link-schemas.ts";

const SHOWN_NAMES = 10;
const RECENT_WRITE_SECONDS = 60;

const toNames = (names: readonly string[]) => ({ first: names.slice(0, SHOWN_NAMES), total: names.length });

export function showProblem({ code, message, remedy, topic }: Report.LinkProblem): LinkProblem {
  return { code, message, remedy: remedy ?? null, topic: topic ?? null };
}

function showProgress({ copiedShare, lagRecords, lagSeconds, bytesLeft, bytesPerSecond, secondsLeft }: Report.CopyProgress): Progress {
  return { copiedShare, lagRecords: toInt64(lagRecords), lagSeconds, bytesLeft, bytesPerSecond, secondsLeft };
}

/**
 * Lists everything that needs attention on a cluster link: first the problems of the link itself, then the problems of its topics, then the
 * warnings.
 */
export function listNotes({ problems, warnings, topics }: Report.LinkStatus): LinkNote[] {
  const ofTopics = topics.flatMap(({ topic, problem }) => (problem === null ? [] : { ...problem, topic }));
  const skips = topics
    .filter(({ skippedOffsets }) => skippedOffsets > 0)
    .map(({ topic, skippedOffsets }) => ({
      code: "offsets-skipped",
      message: `the source has deleted ${skippedOffsets} of its offsets before the copy reached them`,
      remedy: "if you need such records, raise the topic's retention at the source",
      topic,
    }));
  return [
    ...[...problems, ...ofTopics].map((each) => ({ ...showProblem(each), severity: "problem" as const })),
    ...[...warnings, ...skips].map((each) => ({ ...showProblem(each), severity: "warning" as const })),
  ];
}

function judge({ topics }: Report.LinkStatus, problems: number): LinkRow["state"] {
  // This check comes first, because an unreachable source is no problem once all topics are promoted or failed over.
  if (topics.length > 0 && topics.every(isSwitched)) return "switched";
  if (problems > 0) return "problem";
  if (topics.length === 0) return "waiting";
  return topics.some(({ state }) => state === "waiting" || state === "copying") ? "copying" : "following";
}

export function summarize(link: Report.LinkStatus, notes = listNotes(link)): LinkRow {
  const { name, from, topics } = link;
  const problems = notes.filter(({ severity }) => severity === "problem").length;
  const counts = { topics: topics.length, problems, warnings: notes.length - problems };
  return { name, from, state: judge(link, problems), ...counts, ...showProgress(link) };
}

function findSourceUse({ topics, groups, warnings, problems }: Report.LinkStatus): LinkDetail["sourceUse"] {
  const written = topics.filter(({ directWriteAgeSeconds: age }) => age !== null && age < RECENT_WRITE_SECONDS);
  const switched = warnings.flatMap(({ code, topic }) => (code === "link-source-in-use" ? (topic ?? []) : []));
  return {
    writtenTopics: toNames(written.map(({ topic }) => topic)),
    groups: toNames(groups.flatMap(({ group, membersAtSource }) => (membersAtSource ? group : []))),
    switchedTopics: toNames([...new Set(switched)]),
    isComplete: problems.length === 0 && topics.every(({ problem }) => problem === null),
  };
}

export function describeLink(link: Report.LinkStatus, mayChange: boolean): LinkDetail {
  const { sourceClusterId, topicPatterns, excludePatterns, forwards, acls, tenant = null } = link;
  const notes = listNotes(link);
  const kinds = Map.groupBy(notes, ({ severity, code }) => `${severity} ${code}`);
  return {
    ...summarize(link, notes),
    ...{ sourceClusterId, topicPatterns: [...topicPatterns], excludePatterns: [...excludePatterns], forwards, acls, tenant, mayChange },
    topicStates: Array.from(
      Map.groupBy(link.topics, ({ state }) => state),
      ([state, topics]) => ({ state, count: topics.length }),
    ),
    groups: link.groups.length,
    notes: Array.from(kinds.values(), (same) => ({ ...same[0]!, count: same.length })),
    sourceUse: findSourceUse(link),
  };
}

export async function pageTopics(
  slices: TimeSlices,
  { topics }: Report.LinkStatus,
  query: LinkedTopicQuery,
): Promise<Omit<LinkedTopicList, "link">> {
  const { sort, order } = query;
  const isFound = matches(query.search);
  const found = topics.filter(({ topic, state }) => isFound(topic) && state === (query.state ?? state));
  const sorted = await sortBy(slices, found, (each) => (sort === "name" ? each.topic : each[sort]), order);
  const items = takePage(sorted, query).map((each) => {
    const { topic, partitions, state, problem, directWriteAgeSeconds } = each;
    return { topic, partitions, state, problem: problem && showProblem(problem), ...showProgress(each), directWriteAgeSeconds };
  });
  return { items, total: found.length };
}

export async function pageGroups(
  slices: TimeSlices,
  { groups }: Report.LinkStatus,
  query: LinkedGroupQuery,
): Promise<Omit<LinkedGroupList, "link">> {
  const { sort, order } = query;
  const isFound = matches(query.search);
  const found = groups.filter(({ group }) => isFound(group)).sort((left, right) => (left.group < right.group ? -1 : 1));
  const sorted = await sortBy(slices, found, (each) => (sort === "name" ? each.group : each[sort]), order);
  const items = takePage(sorted, query).map(({ group, state, membersAtSource, topics }) => {
    return { group, state, membersAtSource, topics: toNames(topics) };
  });
  return { items, total: found.length };
}
