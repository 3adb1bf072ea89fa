/**
 * Detects groups that keep rebalancing because something is wrong, and ignores the rebalances of a healthy group. It counts events as they
 * happen, in constant memory, and has no timer. All times are monotonic.
 *
 * Most rules look for a series of short-lived members, in which each member joined after the previous one had gone, as in a crash loop. A
 * redeployment that kills ten old members is no such series, because they all joined before the first one went.
 */
import type { HistoryFindingFields, RebalancePattern } from "../../protocol/groups/history-findings.ts";
import type { Departure, HistoryGroup, HistoryMember, MemberTrigger } from "./history-types.ts";

const MINUTE_MS = 60_000;
/**
 * How many times in a row members must drop out of a group in the same way, for example by poll timeouts, before that is reported as a
 * problem.
 */
const TIMES = 3;
/**
 * A group is reported if its members exceed `max.poll.interval.ms` three times within this period. With that setting's default, three
 * timeouts take more than 15 minutes.
 */
const SLOW_WINDOW_MS = 30 * MINUTE_MS;
/**
 * The longest time between the departures of two short-lived members that still count as the same crash loop. Kubernetes waits up to five
 * minutes before it restarts a process that keeps crashing.
 */
const CHAIN_GAP_MS = 8 * MINUTE_MS;
/**
 * A member that times out or is fenced counts as short-lived if it was in the group for at most SHORT_LIFE_MS. For a member that leaves by
 * itself, the limit is SHORT_VISIT_MS.
 */
const SHORT_LIFE_MS = 2 * MINUTE_MS;
const SHORT_VISIT_MS = MINUTE_MS;
/** If this many members join and leave again within a minute, that is reported. A scheduled job would not run so often. */
const FREQUENT_VISITS = 9;
/** A member is reported if it rejoins REJOIN_TIMES times, over at least REJOIN_SPAN_MS, with gaps of at most REJOIN_GAP_MS. */
const REJOIN_GAP_MS = 20_000;
const REJOIN_TIMES = 6;
const REJOIN_SPAN_MS = 45_000;
/**
 * A pattern of repeated rebalances stays reported for at least this long after its last event. If twice the recent interval between its
 * events is longer, that applies instead.
 */
const KEPT_MS = 3 * MINUTE_MS;

type Harm = NonNullable<Extract<HistoryFindingFields, { kind: "rebalances" }>["harm"]>;

interface Link {
  readonly startMs: number;
  readonly endMs: number;
}

/**
 * Repeated events of one kind in a group, such as poll timeouts. An event that comes too long after the previous one begins a new series
 * (see `#add`).
 */
class Series {
  /**
   * The start and end time of each recent event, for example a member's join and its departure. An event that overlaps the previous one is
   * left out, so members that ran at the same time count once.
   */
  readonly links: Link[] = [];
  readonly firstMs: number;
  last: MemberTrigger;
  lastMs: number;
  count = 0;
  isOneClient = true;
  harm: Harm | undefined;
  /** The series of events is reported as a problem of the group until this monotonic time. */
  reportedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(first: MemberTrigger, startMs: number) {
    this.last = first;
    this.firstMs = startMs;
    this.lastMs = startMs;
  }

  add(trigger: MemberTrigger, link: Link, nowMs: number): void {
    this.isOneClient &&= trigger.member.clientId === this.last.member.clientId;
    this.last = trigger;
    this.lastMs = nowMs;
    this.count++;
    if (link.startMs < (this.links.at(-1)?.endMs ?? link.startMs)) return;
    if (this.links.push(link) > FREQUENT_VISITS) this.links.shift();
  }

  /**
   * Returns whether the series has at least `count` non-overlapping events, and the last `count` of them ended within a period of `spanMs`.
   */
  hasLinks(count: number, spanMs = Number.POSITIVE_INFINITY): boolean {
    const first = this.links.at(-count);
    return first !== undefined && this.lastMs - first.endMs <= spanMs;
  }

  report(): void {
    const gapMs = (this.links.at(-1)!.endMs - this.links.at(-TIMES)!.endMs) / (TIMES - 1);
    this.reportedUntilMs = this.lastMs + Math.max(KEPT_MS, 2 * gapMs);
  }
}

/**
 * The kinds of repeated rebalances that are detected. If several apply to a group, the first is reported, because it is the most
 * informative.
 */
const PATTERNS: readonly RebalancePattern[] = ["slow", "fencing", "expiring", "leaving", "rejoining"];

export class RebalanceRules {
  readonly #series: Partial<Record<RebalancePattern, Series>> = {};
  /** The monotonic time at which a member last joined or left. */
  #membersChangedMs = Number.NEGATIVE_INFINITY;
  #joinedMs = Number.NEGATIVE_INFINITY;

  noteMembersChanged(nowMs: number): void {
    this.#membersChangedMs = nowMs;
  }

  /**
   * Records a join. `wasRemovedAlive` says that the same process was removed earlier for a session timeout, although it was still running.
   */
  noteJoin(wasRemovedAlive: boolean, nowMs: number): void {
    this.#membersChangedMs = this.#joinedMs = nowMs;
    if (wasRemovedAlive && this.#series.expiring !== undefined) this.#series.expiring.harm = "removed-alive";
  }

  /**
   * Records a member's departure. Call it while the group still has the member. `waitedMs` is the time since the current rebalance began.
   */
  noteDeparture(group: HistoryGroup, member: HistoryMember, departure: Departure, waitedMs: number): void {
    const { cause, joinedMs, leftMs } = departure;
    const { membership, sessionTimeoutMs } = member;
    // A member that missed the rebalance timeout counts as a slow consumer only if the rebalance took longer than its session timeout. It
    // must then have been alive and sending heartbeats. After a shorter rebalance, its process may simply have been killed.
    if (cause === "poll-timeout" || (cause === "rebalance-timeout" && waitedMs > sessionTimeoutMs)) this.noteSlow(departure, leftMs);
    else if (membership === undefined || cause === "replaced") return;
    else if (cause === "left") this.#noteLeave(group, departure);
    else {
      const heardMs = cause === "session-timeout" ? Math.max(joinedMs, leftMs - sessionTimeoutMs) : leftMs;
      // The session timeout is ignored if the member was alone in the group and has committed offsets. That is a job that did its work and
      // ended without closing its consumer, and it delays nobody.
      const isHarmless = membership.committedMs !== undefined && group.size === 1;
      if (isHarmless || heardMs - joinedMs > SHORT_LIFE_MS) return;
      const series = this.#add("expiring", departure, { startMs: joinedMs, endMs: heardMs }, leftMs, CHAIN_GAP_MS);
      if (!series.hasLinks(TIMES)) return;
      series.report();
      // The repeated session timeouts count as harmful only if other members had to wait for the dead ones. If a batch job ends without
      // closing its consumers, their sessions all expire together, and nobody waits.
      const haveOthersWaited = this.#joinedMs > heardMs || group.hasMemberBefore(series.links.at(-TIMES)!.startMs);
      if (haveOthersWaited && group.protocolType !== "share") series.harm ??= "others-waited";
    }
  }

  noteSlow(departure: Departure, nowMs: number): void {
    const series = this.#add("slow", departure, { startMs: nowMs, endMs: nowMs }, nowMs, SLOW_WINDOW_MS);
    if (series.hasLinks(TIMES, SLOW_WINDOW_MS)) series.report();
  }

  /**
   * Records that a static member has sent a request after another process replaced it. So two processes were running with the same instance
   * id.
   */
  noteFenced(departure: Departure, nowMs: number): void {
    const { joinedMs, leftMs } = departure;
    if (leftMs - joinedMs > SHORT_LIFE_MS) return;
    const series = this.#add("fencing", departure, { startMs: joinedMs, endMs: leftMs }, nowMs, CHAIN_GAP_MS);
    if (series.hasLinks(TIMES)) series.report();
  }

  /**
   * Records that an existing member has started a rebalance by rejoining. Only groups of consumers are counted, because Kafka Connect's
   * workers normally rejoin for each new connector.
   */
  noteRejoin({ protocolType }: HistoryGroup, trigger: MemberTrigger, nowMs: number): void {
    if (protocolType !== "consumer") return;
    const known = this.#series.rejoining;
    if (known !== undefined && known.reportedUntilMs < nowMs && known.firstMs <= this.#membersChangedMs) delete this.#series.rejoining;
    const series = this.#add("rejoining", trigger, { startMs: nowMs, endMs: nowMs }, nowMs, REJOIN_GAP_MS);
    if (series.count >= REJOIN_TIMES && nowMs - series.firstMs >= REJOIN_SPAN_MS) series.report();
  }

  #noteLeave(group: HistoryGroup, departure: Departure): void {
    const { joinedMs, leftMs } = departure;
    if (leftMs - joinedMs > SHORT_VISIT_MS) return;
    const series = this.#add("leaving", departure, { startMs: joinedMs, endMs: leftMs }, leftMs, CHAIN_GAP_MS);
    if (!series.hasLinks(TIMES)) return;
    // Short-lived members are a problem if they make a long-lived member rebalance. That does not apply to a share group, whose members
    // keep working while others come and go.
    const disturbs = group.protocolType !== "share" && group.hasMemberBefore(series.links.at(-TIMES)!.startMs);
    if (disturbs || series.hasLinks(FREQUENT_VISITS, MINUTE_MS)) series.report();
  }

  #add(pattern: RebalancePattern, trigger: MemberTrigger, link: Link, nowMs: number, gapMs: number): Series {
    const known = this.#series[pattern];
    const series = known !== undefined && nowMs - known.lastMs <= gapMs ? known : new Series(trigger, link.startMs);
    this.#series[pattern] = series;
    series.add(trigger, link, nowMs);
    return series;
  }

  judge(group: string, nowMs: number): HistoryFindingFields | undefined {
    for (const pattern of PATTERNS) {
      const series = this.#series[pattern];
      if (series === undefined || nowMs > series.reportedUntilMs) continue;
      const { last, count, firstMs, isOneClient, harm } = series;
      const { member, cause, reason } = last;
      const forMs = Math.round(nowMs - firstMs);
      return { kind: "rebalances", group, pattern, member, cause, reason, count, forMs, isOneClient, ...(harm && { harm }) };
    }
    return undefined;
  }
}
