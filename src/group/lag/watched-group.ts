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
  /** The group's rank in `lag-order.ts`. */
  readonly rank?: number;
}

/** Running groups come first, and among them those that lag longest. */
export const byUrgency = (left: TopicLag, right: TopicLag): number =>
  (right.rank ?? 0) - (left.rank ?? 0) || (right.lagMs ?? 0) - (left.lagMs ?? 0);

/**
 * A topic that no member reads counts as abandoned this long after the group's last offset commit. Records that are deleted unread are then
 * no longer reported.
 */
const ABANDONED_MS = 86_400_000;
/** Records that were deleted unread are reported for this long after the group has committed an offset beyond them. */
const LOSS_KEPT_MS = 3_600_000;

/** Returns the highest lag. It is undefined if there is none, or if all known lags are 0 and another one is unknown. */
export function findGreatestLagMs(lagsMs: Iterable<number | undefined>): number | undefined {
  let [greatest, hasUnknown] = [-1, false];
  for (const lagMs of lagsMs) {
    if (lagMs === undefined) hasUnknown = true;
    else greatest = Math.max(greatest, lagMs);
  }
  return greatest < 0 || (greatest === 0 && hasUnknown) ? undefined : greatest;
}

/**
 * How fast a group usually commits. It is learned for each topic separately, because a group often reads a topic promptly and its retry
 * topic late.
 */
const habits = new WeakMap<WatchedTopic, Progress>();

/**
 * Returns the tracker of a group's progress in a topic. It is created when the group's offsets there first move, or a record first waits.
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
    for (const [topic, watched] of this.topics) {
      const { positions } = watched;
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

/** A stalled partition is not reported as stuck if another finding says that no member reads it. */
function isExplained(found: GroupFindingFields, others: readonly GroupFindingFields[]): boolean {
  if (found.kind !== "stuck" || found.cause !== undefined) return false;
  return others.some((each) => each.kind === "unassigned" && each.topic === found.topic);
}
