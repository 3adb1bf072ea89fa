/**
 * Detects that a group's committed offsets in one topic have stopped advancing, and decides whether to report that. It learns how long the
 * group usually takes to commit a record. So a retry topic with a delay of ten minutes gets no warning, but a consumer that used to commit
 * within seconds does. It does no I/O. `nowMs` is monotonic.
 */
import { type GroupFindingFields, STUCK_MS, UNCOMMITTED_MS } from "../../protocol/lag/lag-report.ts";
import type { GroupHistory } from "../history/group-history.ts";
import type { Departure } from "../history/history-types.ts";
import type { Position } from "./position.ts";
import { RETRYING_MS, Stall } from "./stall.ts";

/**
 * The group's usual time between a record's arrival and its offset commit is learned from lag measurements. It counts as known once the
 * committed offsets have advanced in this many measurements.
 */
const HABIT_MOVES = 18;
/**
 * A group counts as committing promptly if its usual time from a record's arrival to the offset commit is known, and no record has waited
 * this long.
 */
const PROMPT_MS = 60_000;
/**
 * How long the longest pause in a group's offset commits is remembered. A pause up to that length counts as normal for the group. It is
 * forgotten eventually, so that one outage does not hide all later ones. The period is over a week, so that the pause of a weekly job stays
 * normal.
 */
const HABIT_MS = 8 * 86_400_000;
/** A partition is reported as stuck only if its consumer's fetch position is known from a poll of the brokers that is at most this old. */
const PROBE_AGE_MS = 180_000;
/**
 * Some applications wrongly commit the offset of the last record that they have read, instead of the next offset. A group that has done so
 * this many times is assumed to have that bug.
 */
const SHORT_COMMITS = 3;
/**
 * Some applications wrongly commit the offset of the last record that they read, and so stay one record behind. A group that has done so
 * SHORT_COMMITS times is reported as "commits-too-low" once it has been one record behind for this long.
 */
const SHORT_MS = 45_000;
/**
 * A consumer is reported as being in a crash loop if its committed offset has not advanced for RESTARTING_MS, and RESTARTS_MIN members have
 * joined and left one after the other in that time.
 */
const RESTARTS_MIN = 3;
const RESTARTING_MS = 60_000;
/**
 * The longest time between two restarts of a crash loop. Kubernetes waits up to five minutes before it restarts a consumer that keeps
 * crashing.
 */
const RESTART_MS = 360_000;

export type DepartureSource = Pick<GroupHistory, "listDepartures">;

export interface Circumstances {
  readonly group: string;
  readonly topic: string;
  /** Whether members subscribe to the topic now. */
  readonly isRead: (topic: string) => boolean;
  readonly history: DepartureSource;
  readonly nowMs: number;
  readonly wallMs: number;
}

type Kind = "restarts" | "stuck" | "commits-too-low" | "not-committing";
/**
 * The problems that can be reported for a partition whose committed offset does not advance, most important first. For each topic, only the
 * first one that applies is reported.
 */
const KINDS: readonly Kind[] = ["restarts", "stuck", "commits-too-low", "not-committing"];

export class Progress {
  /** The monotonic time at which one of the group's committed offsets in this topic was last seen to change. */
  #movedMs = Number.NEGATIVE_INFINITY;
  #moves = 0;
  /** The longest time for which a committed offset stood still before it moved again, and when that wait ended. */
  #longestWaitMs = 0;
  #longestWaitAtMs = 0;
  /**
   * The age of the oldest record that the group's latest offset commits have covered. It reveals the group's normal delay even if commits
   * are frequent. For example, the offsets of a busy retry topic advance all the time, but only past records that are as old as the retry
   * delay.
   */
  #lastAgeMs = 0;
  #shortCommits = 0;

  /**
   * Returns the most important problem among the topic's partitions whose committed offset does not advance, if there is one. Call it after
   * each lag measurement.
   */
  judge(positions: readonly Position[], circumstances: Circumstances): GroupFindingFields | undefined {
    let worst: { kind: Kind; position: Position; count: number } | undefined;
    for (const position of positions) {
      this.#follow(position, circumstances);
      const kind = position.stall && this.#classify(position, position.stall, circumstances);
      if (kind === undefined || (worst !== undefined && KINDS.indexOf(kind) > KINDS.indexOf(worst.kind))) continue;
      if (kind !== worst?.kind) worst = { kind, position, count: 0 };
      if (position.stall!.sinceMs < worst.position.stall!.sinceMs) worst.position = position;
      worst.count++;
    }
    return worst && this.#describe(worst.kind, worst.position, worst.count, circumstances);
  }

  get #isPrompt(): boolean {
    return this.#moves >= HABIT_MOVES && this.#longestWaitMs < PROMPT_MS;
  }

  get #usualMs(): number {
    return Math.max(this.#longestWaitMs, this.#lastAgeMs);
  }

  /**
   * Returns whether a committed offset has stood still for abnormally long. `waitedMs` must reach STUCK_MS, the member's
   * `max.poll.interval.ms`, and twice the group's usual delay. It is false until that usual delay is known.
   */
  #isOverdue({ pollIntervalMs }: Stall, waitedMs: number): boolean {
    return this.#moves >= HABIT_MOVES && waitedMs >= Math.max(STUCK_MS, pollIntervalMs, 2 * this.#usualMs);
  }

  #learn({ waitedMs, formerLagMs }: Position, nowMs: number): void {
    if (this.#movedMs !== nowMs) {
      this.#moves++;
      this.#lastAgeMs = 0;
    }
    this.#movedMs = nowMs;
    this.#lastAgeMs = Math.max(this.#lastAgeMs, formerLagMs);
    if (waitedMs < this.#longestWaitMs && nowMs - this.#longestWaitAtMs < HABIT_MS) return;
    this.#longestWaitMs = waitedMs;
    this.#longestWaitAtMs = nowMs;
  }

  #follow(position: Position, { topic, isRead, nowMs, wallMs }: Circumstances): void {
    if (position.hasMoved) {
      this.#learn(position, nowMs);
      if (position.lag === 0) this.#shortCommits = 0;
    }
    position.formerLagMs = position.getLagMs(wallMs) ?? 0;
    if (position.next === undefined || position.hasMoved || !position.isReadable) {
      position.stall = position.stuckSinceMs = undefined;
      return;
    }
    position.stall ??= new Stall(nowMs);
    const { stall } = position;
    if (!stall.isShort && stall.isFollowing && position.isLastRecordCommitted) {
      stall.isShort = true;
      this.#shortCommits++;
    }
    if (!isRead(topic)) position.stuckSinceMs = undefined;
    else if (stall.isFollowing && (!this.#isPrompt || stall.isShort)) position.stuckSinceMs = stall.probedMs;
    else position.stuckSinceMs ??= nowMs;
  }

  #classify(position: Position, stall: Stall, circumstances: Circumstances): Kind | undefined {
    const { nowMs } = circumstances;
    const forMs = nowMs - stall.sinceMs;
    if (forMs >= RESTARTING_MS && listRestarts(stall, circumstances).length >= RESTARTS_MIN) return "restarts";
    if (position.stuckSinceMs === undefined || nowMs - stall.probedMs > PROBE_AGE_MS) return undefined;
    const patienceMs = Math.max(
      stall.retry === undefined ? Math.max(STUCK_MS, stall.pollIntervalMs) : RETRYING_MS,
      2 * this.#longestWaitMs,
    );
    if (nowMs - position.stuckSinceMs >= patienceMs) return "stuck";
    if (!stall.isFollowing) return undefined;
    if (stall.isShort && position.lag === 1)
      return forMs >= (this.#shortCommits >= SHORT_COMMITS ? SHORT_MS : STUCK_MS) ? "commits-too-low" : undefined;
    return forMs >= Math.max(UNCOMMITTED_MS, 2 * this.#longestWaitMs) ? "not-committing" : undefined;
  }

  #describe(kind: Kind, position: Position, partitions: number, circumstances: Circumstances): GroupFindingFields {
    const { group, topic, nowMs } = circumstances;
    const stall = position.stall!;
    const { client, cause, retry, fetchOffset, sinceMs } = stall;
    const clients = client === undefined ? [] : [client];
    const found = { group, clients, topic, partition: position.partition.place[1], offset: position.next!, forMs: nowMs - sinceMs };
    const weigh = (waitedMs: number) => this.#isOverdue(stall, waitedMs) && { usualMs: Math.round(this.#usualMs) };
    switch (kind) {
      case "restarts": {
        const restarts = listRestarts(stall, circumstances);
        const { clientId, host } = restarts.at(-1)!.member;
        const overdue = weigh(restarts.at(-1)!.leftMs - restarts[0]!.joinedMs);
        return { kind: "rebalancing", ...found, clients: [{ clientId, host }], partitions, restarts: restarts.length, ...overdue };
      }
      case "stuck": {
        // Report the time without an offset commit as abnormally long only if the member is known to have stopped fetching new records. A
        // member that keeps fetching may be a sink connector that commits only after a certain amount of data.
        const overdue = cause !== undefined && cause.kind !== "no-commit" && weigh(nowMs - position.stuckSinceMs!);
        return { kind, ...found, offset: retry?.offset ?? found.offset, partitions, ...(cause && { cause }), ...overdue };
      }
      case "commits-too-low":
        return { kind, ...found, count: this.#shortCommits };
      case "not-committing":
        return { kind, ...found, fetchOffset: fetchOffset! };
    }
  }
}

/**
 * Returns the members that joined and left again while the committed offset did not move, which indicates a crash loop. The members that a
 * redeployment replaces do not count, because they joined before the stall.
 */
function listRestarts({ sinceMs }: Stall, { group, topic, history, nowMs }: Circumstances): readonly Departure[] {
  const restarts: Departure[] = [];
  for (const each of history.listDepartures(group)) {
    if ((each.cause !== "left" && each.cause !== "session-timeout") || !each.topics.includes(topic)) continue;
    // Members that ran at the same time count as one restart of the application.
    if (each.joinedMs >= (restarts.at(-1)?.leftMs ?? sinceMs)) restarts.push(each);
  }
  return nowMs - (restarts.at(-1)?.leftMs ?? Number.NEGATIVE_INFINITY) <= RESTART_MS ? restarts : [];
}
