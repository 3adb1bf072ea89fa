/**
 * The link controller's task that records in the metadata log when each linked topic was last caught up with its source. A new partition
 * leader that cannot reach the source derives its lag from that time. The time also decides whether a compacted topic has been behind for
 * longer than `delete.retention.ms`. The task also records the approximate end offsets of the source's partitions, for a failover.
 */
import type { LinkedTopicEdit } from "../../metadata/links/link-edits.ts";
import { type Link, listLinkedTopics } from "../../metadata/links/link-maps.ts";
import { SOURCE_END_STEP } from "../../metadata/topics/copied-topics.ts";
import { type ClusterCopies, isFollowing, type LinkTask, type PartitionCopy, type TaskReport } from "../link-ports.ts";
import type { CopyOptions } from "./copy-context.ts";

export interface FollowingTimesOptions extends Pick<CopyOptions, "metadata" | "editor" | "topicRules" | "clock"> {
  readonly copies: Pick<ClusterCopies, "report">;
}

/** How often the link controller records again that a topic is caught up with its source. Each time costs a write to the metadata log. */
const RENEWAL_MS = 10 * 60_000;
const DEADLINE_MS = 4_000;
const MAX_CLOCK_ERROR_MS = 10 * 60_000;
const TOPICS_AT_ONCE = 500;

export class FollowingTimes implements LinkTask {
  readonly #options: FollowingTimesOptions;

  constructor(options: FollowingTimesOptions) {
    this.#options = options;
  }

  async poll({ name }: Pick<Link, "name">): Promise<TaskReport> {
    const { metadata, editor, topicRules, clock, copies } = this.#options;
    const nowMs = clock.earliestWallMs();
    const topics = [...listLinkedTopics(metadata.image, name)].flatMap(([topicId, { state, revision, followingAtMs, sourceEnds }]) => {
      const topic = metadata.image.getTopicById(topicId);
      if (topic === undefined || state !== "copying") return [];
      const { isCompacted, compaction } = topicRules.get(topic);
      const renewalMs = isCompacted ? Math.min(RENEWAL_MS, compaction.deleteRetentionMs / 4) : RENEWAL_MS;
      const dueInMs = (followingAtMs ?? Number.NEGATIVE_INFINITY) + renewalMs - nowMs;
      // Also include a topic whose caught-up time is only halfway to its renewal. It is then renewed early if another topic needs a write
      // to the metadata log anyway.
      return dueInMs <= renewalMs / 2 ? [{ topicId, revision, sourceEnds, partitionCount: topic.partitionCount, isDue: dueInMs <= 0 }] : [];
    });
    if (!topics.some(({ isDue }) => isDue)) return {};
    const reported = Map.groupBy(await copies.report(name, DEADLINE_MS), ({ topicId }) => topicId);
    const following = new Set(
      topics.filter(({ topicId, partitionCount }) => reported.get(topicId)?.filter(isFollowing).length === partitionCount),
    );
    // While the wall clock is unreliable, do not record when topics were last caught up. Recording too late a time would understate the
    // lag. Too early a time could make a compacted topic seem more than `delete.retention.ms` behind, and the link would stop copying it.
    const isClockSuspect = clock.latestWallMs() - clock.earliestWallMs() > MAX_CLOCK_ERROR_MS;
    if (isClockSuspect || !following.values().some(({ isDue }) => isDue)) following.clear();
    const edits = topics.flatMap((topic): LinkedTopicEdit[] => {
      const { topicId, revision } = topic;
      const sourceEnds = raiseSourceEnds(topic.sourceEnds ?? [], topic.partitionCount, reported.get(topicId) ?? []);
      const set = { ...(following.has(topic) && { followingAtMs: nowMs }), ...(sourceEnds && { sourceEnds }) };
      return Object.keys(set).length === 0 ? [] : [{ topicId, revision, set }];
    });
    for (let at = 0; at < edits.length; at += TOPICS_AT_ONCE) {
      // The controller rejects the edit if one of its topics has changed state meanwhile. A rejection is ignored, because this task runs
      // again in 5 s.
      await editor.editLinks({ op: "change-topics", edits: edits.slice(at, at + TOPICS_AT_ONCE), nowMs }, DEADLINE_MS);
    }
    return {};
  }
}

/**
 * Returns the source's end offsets to store for a topic, rounded down to a multiple of `SOURCE_END_STEP`. Returns undefined if none has
 * risen by that much.
 */
function raiseSourceEnds(stored: readonly number[], partitionCount: number, reports: readonly PartitionCopy[]): number[] | undefined {
  const ends = Array.from({ length: partitionCount }, (_, partition) => stored[partition] ?? 0);
  const risen = reports.filter(({ partition, sourceEndOffset }) => (sourceEndOffset ?? 0) - ends[partition]! >= SOURCE_END_STEP);
  for (const { partition, sourceEndOffset } of risen) ends[partition] = sourceEndOffset! - (sourceEndOffset! % SOURCE_END_STEP);
  return risen.length === 0 ? undefined : ends;
}
