/** The last rebalances and departed members of one group. Times are monotonic unless their name says otherwise. */
import type { Clock } from "../../base/clock.ts";
import type { GroupEventFields, RebalanceCause } from "../../protocol/groups/group-history.ts";
import type { HistoryFindingFields } from "../../protocol/groups/history-findings.ts";
import { isAtPollTimeout } from "./client-reasons.ts";
import {
  type Departure,
  type HistoryGroup,
  type HistoryMember,
  type MemberTrigger,
  type Trigger,
  toMemberFields,
} from "./history-types.ts";
import { RebalanceRules } from "./rebalance-rules.ts";

/** The most rebalances and departures that are kept for one group. */
const MAX_REBALANCES = 20;
const MAX_DEPARTURES = 20;
/** The most removed members that one rebalance lists. */
const MAX_REMOVED = 3;
/** If a rebalance waits longer than this for one member, that is reported as a problem of the group. */
const LONG_WAIT_MS = 60_000;

const TIMEOUTS: ReadonlySet<RebalanceCause> = new Set(["poll-timeout", "session-timeout", "rebalance-timeout"]);

interface Rebalance {
  readonly wallMs: number;
  readonly startMs: number;
  readonly first: Trigger;
  /** The members that have timed out during the rebalance. */
  readonly removed: MemberTrigger[];
  durationMs: number | null;
  memberCount: number;
}

interface KeptDeparture extends Departure {
  /**
   * The rebalance that this member's departure caused, or during which it happened. It is undefined if a static member left without causing
   * a rebalance.
   */
  rebalance: Rebalance | undefined;
  /** The departed member's connection. A join on this connection, or with the same member id, means that the same process has returned. */
  readonly connectionId: number | undefined;
  /**
   * True if a new join on the departed member's connection proves that the member left because of a poll timeout. It is false if a dynamic
   * member's session has timed out. KafkaJS also rejoins on the same connection after that, with another member id, although it has no poll
   * timeout.
   */
  readonly mayTimeOutHere: boolean;
  /**
   * A suspicion about why the member has left, which a later request of the same process can confirm.
   * - "poll-timeout" is confirmed if the process joins again.
   * - "still-running" applies to a static member that was replaced. It is confirmed if the old process sends a request and is fenced.
   */
  suspicion: "poll-timeout" | "still-running" | undefined;
}

export class RebalanceLog {
  readonly partition: number | undefined;
  /** The group's rebalance history is complete from this wall-clock time on. Earlier events may have been dropped. */
  completeSinceMs: number;
  readonly #clock: Clock;
  readonly #createdMs: number;
  readonly #rebalances: Rebalance[] = [];
  readonly #departures: KeptDeparture[] = [];
  readonly #rules = new RebalanceRules();
  /** The group, while its last rebalance is still in progress. Otherwise it is undefined. */
  #rebalancing: HistoryGroup | undefined;

  constructor(clock: Clock, partition: number | undefined, completeSinceMs: number) {
    this.#clock = clock;
    this.partition = partition;
    this.completeSinceMs = completeSinceMs;
    this.#createdMs = clock.monotonicMs();
  }

  /**
   * The size of this group's history in entries. `MAX_ENTRIES` limits the total over all groups. Each rebalance counts as one entry, and so
   * does each member that a rebalance removed, and each departure. One extra entry accounts for the memory of `RebalanceRules`.
   */
  get entryCount(): number {
    return this.#rebalances.reduce((sum, { removed }) => sum + 1 + removed.length, 1 + this.#departures.length);
  }

  get isRebalancing(): boolean {
    return this.#rebalancing !== undefined;
  }

  get departures(): readonly Departure[] {
    return this.#departures;
  }

  /** Records the start of a rebalance. No new one is recorded while a rebalance is in progress. */
  begin(group: HistoryGroup, first: Trigger): void {
    const wasRebalancing = this.isRebalancing;
    // The reference to the group is updated even if a rebalance is already in progress, because a conversion between the classic and the
    // consumer protocol replaces the group's object.
    this.#rebalancing = group;
    if (wasRebalancing) return;
    const [wallMs, startMs] = [Math.round(this.#clock.wallMs()), this.#clock.monotonicMs()];
    if (this.#rebalances.push({ wallMs, startMs, first, removed: [], durationMs: null, memberCount: 0 }) <= MAX_REBALANCES) return;
    this.#rebalances.shift();
    this.completeSinceMs = this.#rebalances[0]!.wallMs;
  }

  end(memberCount: number): void {
    const rebalance = this.#rebalances.at(-1)!;
    rebalance.durationMs = Math.round(this.#clock.monotonicMs() - rebalance.startMs);
    rebalance.memberCount = memberCount;
    this.#rebalancing = undefined;
  }

  noteRejoin(group: HistoryGroup, trigger: MemberTrigger): void {
    if (!this.isRebalancing) this.#rules.noteRejoin(group, trigger, this.#clock.monotonicMs());
    this.begin(group, trigger);
  }

  /** Records a join. If it shows that an earlier departure of the same process was a poll timeout, that departure is returned. */
  noteArrival(memberId: string, connectionId: number | undefined): Departure | undefined {
    const nowMs = this.#clock.monotonicMs();
    const former = this.#departures.findLast(
      (each) => each.member.memberId === memberId || (connectionId !== undefined && each.connectionId === connectionId),
    );
    this.#rules.noteJoin(former?.cause === "session-timeout", nowMs);
    if (former?.suspicion !== "poll-timeout" || !(former.mayTimeOutHere || former.member.memberId === memberId)) return undefined;
    former.suspicion = undefined;
    former.cause = "poll-timeout";
    noteTimeout(former);
    this.#rules.noteSlow(former, nowMs);
    return former;
  }

  noteDeparture(
    group: HistoryGroup,
    member: HistoryMember,
    { cause, reason, topics }: Pick<Departure, "cause" | "reason" | "topics">,
    rebalances: boolean,
  ): void {
    const leftMs = this.#clock.monotonicMs();
    const { joinedMs = this.#createdMs, connectionId } = member.membership ?? {};
    const hasLeft = cause === "left";
    const mayBeSlow = (hasLeft ? reason === null : cause === "session-timeout") && isAtPollTimeout(member, hasLeft, leftMs);
    const departure: KeptDeparture = {
      member: toMemberFields(member),
      cause,
      reason,
      joinedMs,
      leftMs,
      connectionId,
      mayTimeOutHere: hasLeft || member.groupInstanceId !== undefined,
      topics,
      rebalance: undefined,
      suspicion: mayBeSlow ? "poll-timeout" : cause === "replaced" && member.membership !== undefined ? "still-running" : undefined,
    };
    if (rebalances) {
      this.begin(group, departure);
      departure.rebalance = this.#rebalances.at(-1);
    }
    if (this.#departures.push(departure) > MAX_DEPARTURES) this.#departures.shift();
    if (TIMEOUTS.has(cause)) noteTimeout(departure);
    this.#rules.noteMembersChanged(leftMs);
    this.#rules.noteDeparture(group, member, departure, leftMs - (departure.rebalance?.startMs ?? leftMs));
  }

  noteFenced(memberId: string): void {
    const former = this.#departures.findLast(({ member }) => member.memberId === memberId);
    if (former?.suspicion !== "still-running") return;
    former.suspicion = undefined;
    this.#rules.noteFenced(former, this.#clock.monotonicMs());
  }

  /** Returns the events, oldest first. */
  listEvents(): GroupEventFields[] {
    return this.#rebalances.map(({ wallMs, first, removed, durationMs, memberCount }) => ({
      kind: "rebalance",
      atMs: wallMs,
      durationMs,
      ...toFields(first),
      memberCount: durationMs === null ? this.#rebalancing!.size : memberCount,
      ...(removed.length > 0 && { removed: removed.map(toFields) }),
    }));
  }

  judge(group: string): HistoryFindingFields | undefined {
    const nowMs = this.#clock.monotonicMs();
    const repeated = this.#rules.judge(group, nowMs);
    const awaited = repeated === undefined ? this.#rebalancing?.findAwaited(nowMs) : undefined;
    if (awaited === undefined) return repeated;
    // The wait for the member may have begun at the previous coordinator. Only the time since this broker recorded the rebalance counts.
    const forMs = Math.round(Math.min(awaited.forMs, nowMs - this.#rebalances.at(-1)!.startMs));
    return forMs > LONG_WAIT_MS ? { kind: "waiting", group, member: toMemberFields(awaited.member), forMs } : undefined;
  }
}

function toFields<Kept extends Trigger>({ cause, member, reason }: Kept): Pick<Kept, keyof Trigger> {
  return { cause, member, reason };
}

function noteTimeout(departure: KeptDeparture): void {
  const { rebalance } = departure;
  if (rebalance === undefined || rebalance.first === departure || rebalance.removed.includes(departure)) return;
  if (rebalance.removed.length < MAX_REMOVED) rebalance.removed.push(departure);
}
