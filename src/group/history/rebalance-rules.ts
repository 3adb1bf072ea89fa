/**
 * Distinguishes the rebalances of a group in trouble from those of a healthy one. It counts events as they happen, in constant memory, and
 * has no timer.
 * All times are monotonic.
 *
 * Most rules count a chain of short memberships, in which each member joined after the one before it had gone. A redeployment that kills
 * ten old members is no chain, because they all joined before the first one went.
 */
import type { HistoryFindingFields, RebalancePattern } from "../../protocol/lag/history-findings.ts";
import type { Departure, HistoryGroup, HistoryMember, MemberTrigger } from "./history-types.ts";

const MINUTE_MS = 60_000;
/** The number of repetitions from which a series of departures is reported. */
const TIMES = 3;
/** The period in which three poll timeouts make a finding. With the default `max.poll.interval.ms`, they take more than 15 minutes. */
const SLOW_WINDOW_MS = 30 * MINUTE_MS;
/**
 * The longest gap between two short-lived members that still count as one series. Kubernetes waits up to five minutes before it restarts a
 * process that keeps crashing.
 */
const CHAIN_GAP_MS = 8 * MINUTE_MS;
/** A membership counts as short if it lasts at most this time. */
const SHORT_LIFE_MS = 2 * MINUTE_MS;
const SHORT_VISIT_MS = MINUTE_MS;
/** If this many members join and leave again within a minute, that is reported. A scheduled job would not run so often. */
const FREQUENT_VISITS = 9;
/** A member is reported if it rejoins REJOIN_TIMES times, over at least REJOIN_SPAN_MS, with gaps of at most REJOIN_GAP_MS. */
const REJOIN_GAP_MS = 20_000;
const REJOIN_TIMES = 6;
const REJOIN_SPAN_MS = 45_000;
/**
 * The minimum time for which a finding is reported after its last event. If twice the recent interval between its events is longer, that
 * applies.
 */
const KEPT_MS = 3 * MINUTE_MS;

type Harm = NonNullable<Extract<HistoryFindingFields, { kind: "rebalances" }>["harm"]>;

interface Link {
  readonly startMs: number;
  readonly endMs: number;
}

/** Events of one kind, none of them more than `gapMs` after the one before. */
class Series {
  /** The time spans of the last events, such as memberships. A span that overlaps the previous one is left out. */
  readonly links: Link[] = [];
  readonly firstMs: number;
  last: MemberTrigger;
  lastMs: number;
  count = 0;
  isOneClient = true;
  harm: Harm | undefined;
  /** The series is reported as a finding until this time. */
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

  /** Whether the series has at least `count` non-overlapping events, and the last `count` have all ended within `spanMs`. */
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
    // A rebalance timeout shows a slow member only if the rebalance took longer than the session timeout, because the member must then have
    // sent heartbeats. Otherwise its process may have been killed.
    if (cause === "poll-timeout" || (cause === "rebalance-timeout" && waitedMs > sessionTimeoutMs)) this.noteSlow(departure, leftMs);
    else if (membership === undefined || cause === "replaced") return;
    else if (cause === "left") this.#noteLeave(group, departure);
    else {
      const heardMs = cause === "session-timeout" ? Math.max(joinedMs, leftMs - sessionTimeoutMs) : leftMs;
      // A job that does its work alone and ends without closing its consumer delays nobody.
      const isHarmless = membership.committedMs !== undefined && group.size === 1;
      if (isHarmless || heardMs - joinedMs > SHORT_LIFE_MS) return;
      const series = this.#add("expiring", departure, { startMs: joinedMs, endMs: heardMs }, leftMs, CHAIN_GAP_MS);
      if (!series.hasLinks(TIMES)) return;
      series.report();
      // The expiries do harm only if other members had to wait for them. If a batch job ends without closing its consumers, they all expire
      // together, and nobody waits.
      const haveOthersWaited = this.#joinedMs > heardMs || group.hasMemberBefore(series.links.at(-TIMES)!.startMs);
      if (haveOthersWaited && group.protocolType !== "share") series.harm ??= "others-waited";
    }
  }

  noteSlow(departure: Departure, nowMs: number): void {
    const series = this.#add("slow", departure, { startMs: nowMs, endMs: nowMs }, nowMs, SLOW_WINDOW_MS);
    if (series.hasLinks(TIMES, SLOW_WINDOW_MS)) series.report();
  }

  /** A static member has sent a request after it was replaced, so two processes were running. */
  noteFenced(departure: Departure, nowMs: number): void {
    const { joinedMs, leftMs } = departure;
    if (leftMs - joinedMs > SHORT_LIFE_MS) return;
    const series = this.#add("fencing", departure, { startMs: joinedMs, endMs: leftMs }, nowMs, CHAIN_GAP_MS);
    if (series.hasLinks(TIMES)) series.report();
  }

  /** A member has begun a rebalance without joining or leaving. Kafka Connect does that for each new connector. */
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
    // The members of a share group keep working while others come and go.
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
