/** The lag of one group by topic, and its problems, such as being stuck. No IO. */
import type { GroupFindingFields } from "../../protocol/lag/lag-report.ts";
import type { AnyGroup } from "../any-group.ts";
import { readGroupTopics } from "../classic/subscription.ts";
import type { ConsumerWatch } from "./consumer-watch.ts";
import type { WatchedTopic } from "./position.ts";
import { type DepartureSource, Progress } from "./progress.ts";

/** The lag of a group in one topic. */
export interface TopicLag {
  readonly groupId: string;
  readonly topic: string;
  readonly topicId: string;
  /** The lag in records, summed over the partitions with a committed offset. */
  readonly lag: number;
  /** How long the oldest unread record has waited, or undefined if that is not known yet. */
  readonly lagMs: number | undefined;
  /** The group's priority when there are too many lags to expose, from `rankGroup` in `group-rank.ts`. A higher rank comes first. */
  readonly rank?: number;
}

/** Orders lags by the rank of their group, which puts groups with members first. Within one rank, the oldest unread record comes first. */
export const byUrgency = (left: TopicLag, right: TopicLag): number =>
  (right.rank ?? 0) - (left.rank ?? 0) || (right.lagMs ?? 0) - (left.lagMs ?? 0);

/**
 * A group counts as having abandoned a topic if no member reads it and the last offset commit is this old. From then on, nothing is
 * reported when records are deleted before the group has read them.
 */
const ABANDONED_MS = 86_400_000;
/** A group counts as standing if one of its offsets has not moved for this long, although a record was waiting. */
const STANDING_MS = 60_000;
/** Records that were deleted unread are reported for this long after the group has committed an offset beyond them. */
const LOSS_KEPT_MS = 3_600_000;

/**
 * Returns the highest of the time lags. It is undefined if none is known. It is also undefined if all known lags are 0 but some are
 * unknown, because the group may then still be behind.
 */
export function findGreatestLagMs(lagsMs: Iterable<number | undefined>): number | undefined {
  let [greatest, hasUnknown] = [-1, false];
  for (const lagMs of lagsMs) {
    if (lagMs === undefined) hasUnknown = true;
    else greatest = Math.max(greatest, lagMs);
  }
  return greatest < 0 || (greatest === 0 && hasUnknown) ? undefined : greatest;
}

/**
 * For each topic of each group, the tracker that learns how fast the group usually commits offsets. Topics are tracked separately, because
 * a group often reads a topic promptly and its retry topic with a delay.
 */
const habits = new WeakMap<WatchedTopic, Progress>();

/**
 * Returns the tracker that detects whether a group is stuck in a topic. It is created only when the group's committed offsets in that topic
 * first change, or when it first has an unread record. Until then the result is undefined.
 */
function getProgress(watched: WatchedTopic): Progress | undefined {
  const isActive = watched.positions.some(({ hasMoved, next }) => hasMoved || next !== undefined);
  return isActive ? habits.getOrInsertComputed(watched, () => new Progress()) : habits.get(watched);
}

export class WatchedGroup {
  readonly groupId: string;
  /** The topics by name. */
  readonly topics = new Map<string, WatchedTopic>();
  findings: readonly GroupFindingFields[] = [];
  /**
   * The topics in which the group has lag and makes no progress, or undefined if there are none. This only orders lists, so it needs less
   * evidence than a finding.
   */
  standingTopics: string[] | undefined;
  consumers: ConsumerWatch | undefined;

  constructor(groupId: string) {
    this.groupId = groupId;
  }

  /**
   * Appends the group's lag in each topic to `sums`. A topic is left out while the end of one of its partitions is not known. It is also
   * left out if its lag is 0 but a leader has not responded.
   */
  sumTopics(wallMs: number, sums: TopicLag[], rank = 0): void {
    for (const [topic, { topicId, positions }] of this.topics) {
      let lag = 0;
      const lagsMs: (number | undefined)[] = [];
      for (const position of positions) {
        lag += position.lag ?? Number.NaN;
        lagsMs.push(position.getLagMs(wallMs));
      }
      if (lag === 0 && positions.some(({ partition }) => partition.isSilent)) continue;
      if (!Number.isNaN(lag)) sums.push({ groupId: this.groupId, topic, topicId, lag, lagMs: findGreatestLagMs(lagsMs), rank });
    }
  }

  /** Updates `findings`, the group's problems. Call it after each measurement. `nowMs` is monotonic. */
  judge(group: AnyGroup, history: DepartureSource, nowMs: number, wallMs: number): void {
    const isEmpty = group.state === "Empty";
    if (isEmpty) this.consumers = undefined;
    const findings = [...(this.consumers?.findings ?? [])];
    let subscribed: ReadonlySet<string> | undefined;
    const isRead = (topic: string): boolean => {
      if (group.kind !== "classic") return group.isSubscribedTo(topic);
      subscribed ??= readGroupTopics(group) ?? new Set();
      return subscribed.has(topic);
    };
    this.standingTopics = undefined;
    for (const [topic, watched] of this.topics) {
      const { positions } = watched;
      const standingMs = positions.reduce((longest, position) => Math.max(longest, position.getStandingMs(wallMs)), 0);
      if (standingMs >= STANDING_MS && (isEmpty ? standingMs < ABANDONED_MS : group.kind !== "share" && isRead(topic)))
        this.standingTopics = [...(this.standingTopics ?? []), topic];
      watched.hasBegun ||= isEmpty;
      // Share groups are not checked for stalls, because their start offset normally stands still while a record is delayed or locked.
      const progress = group.kind === "share" ? undefined : getProgress(watched);
      const found = progress?.judge(positions, { group: this.groupId, topic, isRead, history, nowMs, wallMs });
      if (found && !isExplained(found, findings)) findings.push(found);
      this.#findLoss(topic, positions, isRead, nowMs, wallMs, findings);
    }
    this.findings = findings;
  }

  #findLoss(
    topic: string,
    positions: WatchedTopic["positions"],
    isRead: IsRead,
    nowMs: number,
    wallMs: number,
    findings: GroupFindingFields[],
  ): void {
    let [records, hasGoneOn, isFetched, lastCommitMs] = [0, true, true, 0];
    for (const position of positions) {
      lastCommitMs = Math.max(lastCommitMs, position.committedAtMs ?? 0);
      if (nowMs - (position.loss?.passedMs ?? nowMs) > LOSS_KEPT_MS) position.loss = undefined;
      if (position.loss === undefined) continue;
      records += position.lostRecords;
      hasGoneOn &&= position.loss.passedMs !== undefined;
      isFetched &&= position.loss.passedMs !== undefined || position.stall?.isFollowing === true;
    }
    if (records > 0 && (wallMs - lastCommitMs < ABANDONED_MS || isRead(topic)))
      findings.push({ kind: "deleted", group: this.groupId, topic, records, hasGoneOn, isBehind: !isFetched && isRead(topic) });
  }
}

type IsRead = (topic: string) => boolean;

/**
 * Returns whether a report of a stuck partition is redundant, because another report already says that partitions of its topic are assigned
 * to no member.
 */
function isExplained(found: GroupFindingFields, others: readonly GroupFindingFields[]): boolean {
  if (found.kind !== "stuck" || found.cause !== undefined) return false;
  return others.some((each) => each.kind === "unassigned" && each.topic === found.topic);
}
