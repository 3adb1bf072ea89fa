/** Builds a cluster link's status from the metadata and the reports of the controller and the leaders, without asking the source. */

import { countRecords } from "../../base/collections/offset-gaps.ts";
import { keepTrouble, Trouble } from "../../base/trouble.ts";
import type { Link } from "../../metadata/links/link-maps.ts";
import { listOtherTenants } from "../../metadata/links/link-scope.ts";
import { isCopy } from "../../metadata/topics/copied-topics.ts";
import type { CopyProgress, LinkedTopicStatus, LinkProblem, LinkStatus } from "../../protocol/links/link-reports.ts";
import type { LinkControllerReport } from "../controller/controller-call.ts";
import { isDeletedAtSource } from "../copy/stops.ts";
import { describeGroupStates } from "../groups/group-topics.ts";
import { FOLLOWING_LAG_MS, type PartitionCopy } from "../link-ports.ts";
import { type AdminParts, listTopics, type NamedTopic, REPORT_DEADLINE_MS, readOnBriefly, reportCopies } from "./admin-parts.ts";

const UNKNOWN: CopyProgress = {
  lagRecords: null,
  lagSeconds: null,
  copiedShare: null,
  bytesLeft: null,
  bytesPerSecond: 0,
  secondsLeft: null,
};
const UNUSED = { skippedOffsets: 0, directWriteAgeSeconds: null };

/**
 * Sums up the copy progress, such as lag and throughput, that the leaders have reported for some partitions. `partitionCount` is the
 * expected number of reports. A total is null unless every partition has reported that value.
 */
export function sumProgress(copies: readonly PartitionCopy[], partitionCount: number): CopyProgress {
  const bytesPerSecond = copies.reduce((sum, copy) => sum + copy.bytesPerSecond, 0);
  if (copies.length === 0 || copies.length < partitionCount) return { ...UNKNOWN, bytesPerSecond };
  const fold = (read: (copy: PartitionCopy) => number | null, join = (left: number, right: number) => left + right) =>
    copies.map(read).reduce((left, right) => (left === null || right === null ? null : join(left, right)));
  const lagRecords = fold(({ sourceEndOffset, endOffset, gaps }) =>
    sourceEndOffset === null ? null : countRecords(endOffset, sourceEndOffset, gaps),
  );
  const copied = fold(({ endOffset, logStartOffset, gaps }) => countRecords(logStartOffset, endOffset, gaps)) ?? 0;
  const lagMs = fold((copy) => copy.lagMs, Math.max);
  const bytesLeft = fold((copy) => copy.bytesLeft);
  const copiedShare = lagRecords === null ? null : lagRecords === 0 ? 1 : copied / (copied + lagRecords);
  const secondsLeft = bytesLeft === 0 ? 0 : bytesLeft === null || bytesPerSecond === 0 ? null : bytesLeft / bytesPerSecond;
  return { lagRecords, lagSeconds: lagMs === null ? null : lagMs / 1000, copiedShare, bytesLeft, bytesPerSecond, secondsLeft };
}

export function findCopyProblem({ partitionCount, entry }: NamedTopic, copies: readonly PartitionCopy[]): LinkProblem | null {
  if (entry.stop !== undefined) return entry.stop;
  if (copies.length >= partitionCount) return copies.find(({ problem }) => problem !== null)?.problem ?? null;
  const message = `the leaders of ${partitionCount - copies.length} of its ${partitionCount} partitions have not reported`;
  return { code: "link-owner-silent", message, remedy: "if this lasts, check that all brokers run" };
}

function describeTopic(topic: NamedTopic, copies: readonly PartitionCopy[], isKept: boolean): LinkedTopicStatus {
  const { name, partitionCount: partitions, entry } = topic;
  const { state, endOffsets } = entry;
  const known = { topic: name, partitions, state, ...(endOffsets && { endOffsets }) };
  if (state === "promoted" || state === "failed-over") return { ...known, problem: null, ...UNKNOWN, ...UNUSED };
  const progress = sumProgress(copies, partitions);
  const isFollowing = isKept && state === "copying" && progress.lagSeconds !== null && progress.lagSeconds * 1000 < FOLLOWING_LAG_MS;
  const writeAgeMs = copies.reduce((least, copy) => Math.min(least, copy.directWriteAgeMs ?? least), Number.POSITIVE_INFINITY);
  return {
    ...known,
    state: isFollowing ? "following" : state,
    problem: findCopyProblem(topic, copies),
    ...progress,
    skippedOffsets: copies.reduce((sum, copy) => sum + copy.skippedOffsets, 0),
    directWriteAgeSeconds: Number.isFinite(writeAgeMs) ? writeAgeMs / 1000 : null,
  };
}

function reportSilence({ message }: Trouble): LinkControllerReport {
  const problem = {
    code: "link-controller-silent",
    message: `the controller has not reported on the link: ${message}`,
    remedy: "if this lasts, check that all brokers run",
  };
  return { problems: [problem], warnings: [], groups: [], unlinked: [] };
}

export async function readStatus(parts: AdminParts, link: Link): Promise<LinkStatus> {
  const { name, from, sourceClusterId, forwards, acls, tenant } = link;
  const [answer, copies] = await Promise.all([
    parts.askLinkController({ op: "report", link: name }, REPORT_DEADLINE_MS).catch(keepTrouble),
    reportCopies(parts, link),
  ]);
  const isKept = !(answer instanceof Trouble);
  const { problems, warnings, groups, unlinked } = isKept ? answer : reportSilence(answer);
  // The link controller's report may name topics that it has just created. This broker catches up with the metadata log to see them too.
  await readOnBriefly(parts);
  const linked = listTopics(parts.metadata.image, link);
  const names = new Set(linked.map((topic) => topic.name));
  const copied = linked.filter(({ entry }) => isCopy(entry) && !isDeletedAtSource(entry));
  const partitionCount = copied.reduce((sum, topic) => sum + topic.partitionCount, 0);
  const otherTenants = tenant === undefined ? listOtherTenants(parts.metadata.image, link) : [];
  return {
    ...{ name, from, sourceClusterId, topicPatterns: link.topics, excludePatterns: link.excludes, forwards, acls },
    ...(tenant !== undefined && { tenant }),
    ...(otherTenants.length > 0 && { otherTenants }),
    ...sumProgress(
      copied.flatMap(({ topicId }) => copies.get(topicId) ?? []),
      partitionCount,
    ),
    problems,
    warnings,
    topics: [
      ...linked.map((topic) => describeTopic(topic, copies.get(topic.topicId) ?? [], isKept)),
      ...unlinked.filter(({ topic }) => !names.has(topic)).map((topic) => ({ ...topic, ...UNKNOWN, ...UNUSED })),
    ].sort((left, right) => (left.topic < right.topic ? -1 : 1)),
    // The state of each consumer group is read again from the metadata. The link controller's report is from its last poll, and a group may
    // have moved to this cluster since.
    groups: groups.map((each) => ({ ...each, ...describeGroupStates(parts.metadata.image, link, each.group) })),
  };
}
