/**
 * The keeper's duty that stores when each topic was last following. A new owner that cannot reach the source takes its lag from that time,
 * and a compacted topic is judged by it.
 */
import { type Link, listLinkedTopics } from "../../metadata/links/link-tables.ts";
import { type ClusterCopies, type DutyReport, FOLLOWING_LAG_MS, type KeeperDuty } from "../link-ports.ts";
import type { CopyOptions } from "./copy-context.ts";

export interface FollowingTimesOptions extends Pick<CopyOptions, "metadata" | "topicRules" | "clock"> {
  readonly copies: Pick<ClusterCopies, "report">;
}

/** A renewal costs a slot of the metadata log. */
const RENEWAL_MS = 10 * 60_000;
const DEADLINE_MS = 4_000;
const TOPICS_AT_ONCE = 500;

export class FollowingTimes implements KeeperDuty {
  readonly #options: FollowingTimesOptions;

  constructor(options: FollowingTimesOptions) {
    this.#options = options;
  }

  async poll({ name }: Pick<Link, "name">): Promise<DutyReport> {
    const { metadata, topicRules, clock, copies } = this.#options;
    const nowMs = clock.earliestWallMs();
    const topics = [...listLinkedTopics(metadata.image, name)].flatMap(([topicId, { state, revision, followingAtMs }]) => {
      const topic = metadata.image.getTopicById(topicId);
      if (topic === undefined || state !== "copying") return [];
      const { isCompacted, compaction } = topicRules.get(topic);
      const renewalMs = isCompacted ? Math.min(RENEWAL_MS, compaction.deleteRetentionMs / 4) : RENEWAL_MS;
      const dueInMs = (followingAtMs ?? Number.NEGATIVE_INFINITY) + renewalMs - nowMs;
      // Those that are due soon share the slot.
      return dueInMs <= renewalMs / 2 ? [{ topicId, revision, partitionCount: topic.partitionCount, isDue: dueInMs <= 0 }] : [];
    });
    if (!topics.some(({ isDue }) => isDue)) return {};
    const reported = (await copies.report(name, DEADLINE_MS)).filter(({ lagMs }) => lagMs !== null && lagMs < FOLLOWING_LAG_MS);
    const byTopic = Map.groupBy(reported, ({ topicId }) => topicId);
    const following = topics.filter(({ topicId, partitionCount }) => byTopic.get(topicId)?.length === partitionCount);
    if (!following.some(({ isDue }) => isDue)) return {};
    const edits = following.map(({ topicId, revision }) => ({ topicId, revision, set: { followingAtMs: nowMs } }));
    for (let at = 0; at < edits.length; at += TOPICS_AT_ONCE) {
      // It is refused if a topic has changed its state. The next poll tries again.
      await metadata.editLinks({ op: "change-topics", edits: edits.slice(at, at + TOPICS_AT_ONCE), nowMs }, DEADLINE_MS);
    }
    return {};
  }
}
