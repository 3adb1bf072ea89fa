/**
 * Records the rebalances and offset events of this broker's groups. The history is only in memory, and never affects a group's behaviour. A
 * group's history outlives the group, and is dropped when its partition of __consumer_offsets moves away.
 *
 * Neighbours: `rebalance-log.ts` and `offset-log.ts` hold the history of one group. `api/own/group-history.ts` decides who may read it.
 */
import type { Clock } from "../../base/clock.ts";
import { BoundedMap } from "../../base/collections/bounded-map.ts";
import { cutText } from "../../base/text/cut-text.ts";
import type { TopicPartition } from "../../coordinator/topic-partition.ts";
import type {
  GroupHistoryFields,
  RebalanceCause,
  ReplacementFields,
  RetentionFields,
  RewindFields,
} from "../../protocol/groups/group-history.ts";
import type { HistoryFindingFields } from "../../protocol/groups/history-findings.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import type { ClientIdentity, JoinOrigin } from "../group-types.ts";
import type { Rewind } from "../offsets/offset-store.ts";
import { namesPollTimeout, readReason } from "./client-reasons.ts";
import { type Departure, type HistoryGroup, type HistoryMember, MAX_TEXT_CHARS, type Membership, toMemberFields } from "./history-types.ts";
import { OffsetLog } from "./offset-log.ts";
import { RebalanceLog } from "./rebalance-log.ts";
import { RecentEvents } from "./recent-events.ts";

/** The most rebalances and member departures that are kept, over all groups. The group whose last event is oldest is evicted first. */
export const MAX_ENTRIES = 20_000;
/**
 * The most groups for which offset events, such as expired offsets, are kept. This limit is separate, so that rebalances cannot evict those
 * events.
 */
const MAX_OFFSET_LOGS = 2_000;
/** The most topics that one offset event names. */
const MAX_TOPICS = 10;
/**
 * When a member leaves a group, the history notes which topics the group was consuming. It examines at most this many of the topics for
 * which the group has committed offsets.
 */
const MAX_DEPARTURE_TOPICS = 50;
/**
 * The history converts monotonic times to wall-clock times by adding a stored offset. The offset is updated only when it is off by more
 * than this. Otherwise clock jitter would keep changing the reported time at which a group's complete history begins.
 */
const CLOCK_STEP_MS = 1000;
/** A group with a longer id has no history, because the id alone would take more memory than the history. */
const MAX_GROUP_ID_CHARS = 1_000;

export interface GroupHistoryOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the group's partition of __consumer_offsets. */
  partitionOf(groupId: string): number | undefined;
  listOffsetTopics?(groupId: string): Iterable<string>;
}

export class GroupHistory {
  readonly #options: GroupHistoryOptions;
  /** The rebalance history of each group, by group id. The group that changed last comes last. */
  readonly #rebalances = new Map<string, RebalanceLog>();
  readonly #offsets = new BoundedMap<string, OffsetLog>(MAX_OFFSET_LOGS);
  readonly #rewinds: RecentEvents<RewindFields>;
  readonly #replacements: RecentEvents<ReplacementFields>;
  #entryCount = 0;
  /**
   * The wall-clock time of the last eviction of any group's history. A group that has no history now may have had events until that time.
   */
  #evictedMs = 0;
  /** Wall time minus monotonic time. Measurements of it differ by up to 1 ms, so the value is replaced only when the wall clock jumps. */
  #wallOffsetMs = Number.NEGATIVE_INFINITY;

  constructor(options: GroupHistoryOptions) {
    this.#options = options;
    this.#rewinds = new RecentEvents(options.clock);
    this.#replacements = new RecentEvents(options.clock);
  }

  // --- members ---

  /**
   * Records a new member. `rebalances` is false if the assignment stays, as when a static member returns. The caller must store the
   * returned `Membership` with the member.
   */
  noteJoin(group: HistoryGroup, member: HistoryMember, origin: JoinOrigin, rebalances = true): Membership {
    const { clock, logger } = this.#options;
    const trigger = { cause: "joined" as const, member: toMemberFields(member), reason: readReason(origin.reason) };
    this.#change(group.groupId, (log) => {
      const slow = log.noteArrival(trigger.member.memberId, origin.connectionId);
      if (slow !== undefined) {
        const message = "a group member dropped out after max.poll.interval.ms without progress, and has joined again";
        logger.info("group.poll-timeout", message, { group: group.groupId, member: slow.member.memberId, client: slow.member.clientId });
      }
      if (rebalances) log.begin(group, trigger);
    });
    if (trigger.reason !== null) logger.info("group.member-joined", "a member joins the group", toLogFields(group, member, trigger.reason));
    const nowMs = clock.monotonicMs();
    return { joinedMs: nowMs, connectionId: origin.connectionId, assignedMs: nowMs, committedMs: undefined, formerCommitMs: undefined };
  }

  /** Records that an existing member has rejoined. A rejoin during a rebalance is expected, and is not logged. */
  noteRejoin(group: HistoryGroup, member: HistoryMember, cause: "rejoined" | "subscription-changed", sentReason?: string): void {
    const { logger } = this.#options;
    const reason = readReason(sentReason);
    if (reason !== null && !this.isRebalancing(group.groupId))
      logger.info("group.member-joined", "a member joins the group again", toLogFields(group, member, reason));
    this.#change(group.groupId, (log) => log.noteRejoin(group, { cause, member: toMemberFields(member), reason }));
  }

  /**
   * Records that a member leaves or is removed. Call it while the group still has the member. `rebalances` is false if a static member
   * keeps its assignment.
   */
  noteDeparture(group: HistoryGroup, member: HistoryMember, cause: RebalanceCause, sentReason?: string, rebalances = true): void {
    const { logger } = this.#options;
    const reason = readReason(sentReason);
    if (cause === "left") logger.info("group.member-left", "a member has left the group", toLogFields(group, member, reason));
    const told = cause === "left" && namesPollTimeout(reason) ? "poll-timeout" : cause;
    const committed = Iterator.from(this.#options.listOffsetTopics?.(group.groupId) ?? []).take(MAX_DEPARTURE_TOPICS);
    const topics = committed.filter((topic) => group.isSubscribedTo(topic)).toArray();
    this.#change(group.groupId, (log) => log.noteDeparture(group, member, { cause: told, reason, topics }, rebalances));
  }

  /**
   * Records that a new process has replaced a static member by joining with its instance id. The caller records the old member's departure
   * separately.
   */
  noteReplacement(groupId: string, instanceId: string): void {
    this.#addRecent(this.#replacements, groupId, (atMs) => ({ atMs, instance: cutText(instanceId, MAX_TEXT_CHARS) }));
  }

  /**
   * Records that a request of this member was rejected with FENCED_INSTANCE_ID, or with UNKNOWN_MEMBER_ID if the request had no instance
   * id. For a member that was replaced, such a request proves that its process is still running.
   */
  noteFenced(groupId: string, memberId: string): void {
    this.#rebalances.get(groupId)?.noteFenced(cutText(memberId, MAX_TEXT_CHARS));
  }

  noteAssigned(membership: Membership | undefined): void {
    if (membership !== undefined) membership.assignedMs = this.#options.clock.monotonicMs();
  }

  // --- rebalances ---

  /** Records a rebalance that no member has caused. It does nothing if a rebalance is already in progress. */
  noteRebalance(group: HistoryGroup, cause: "topics-changed" | "coordinator", reason: string | null = null): void {
    this.#change(group.groupId, (log) => log.begin(group, { cause, member: null, reason }));
  }

  isRebalancing(groupId: string): boolean {
    return this.#rebalances.get(groupId)?.isRebalancing === true;
  }

  /**
   * Records the end of a rebalance. Call it when every member has its assignment, or the group is empty. `member` is any of the members.
   */
  noteSettled(group: HistoryGroup, member: HistoryMember | undefined): void {
    const log = this.#rebalances.get(group.groupId);
    if (log?.isRebalancing === true) log.end(group.size);
    if (member === undefined) return;
    const nowMs = this.#options.clock.monotonicMs();
    this.#offsets.get(group.groupId)?.noteSubscriptions((topic) => group.isSubscribedTo(topic), toMemberFields(member), nowMs);
  }

  // --- offsets ---

  /** Records and logs that committed offsets have expired. `lostTopics` are the topics for which the group has no offset left. */
  noteExpired(groupId: string, expired: readonly TopicPartition[], lostTopics: readonly string[], retention: RetentionFields): void {
    const { clock, logger } = this.#options;
    const topics = [...new Set(expired.map(({ topic }) => topic))].slice(0, MAX_TOPICS);
    const minutes = Math.round(retention.retentionMs / 60_000);
    const limit = retention.isSetByClient ? `its commit had set a retention of ${minutes} min` : `offsets.retention.minutes=${minutes}`;
    const message = `committed offsets of the group have expired (${limit})`;
    logger.info("group.offsets-expired", message, { group: groupId, topics: topics.join(","), partitions: expired.length });
    const log = this.#getOffsetLog(groupId);
    log?.add({ kind: "offsets-expired", atMs: Math.round(clock.wallMs()), topics, partitions: expired.length, ...retention });
    log?.noteLost(lostTopics.slice(0, MAX_TOPICS), retention, clock.monotonicMs());
  }

  /**
   * Records that the group had no committed offsets for the topic, and began to read at the topic's end. `records` is the number of records
   * that it skipped.
   */
  noteBeganAtEnd(groupId: string, topic: string, records: number): void {
    this.#getOffsetLog(groupId)?.add({ kind: "began-at-end", atMs: Math.round(this.#options.clock.wallMs()), topic, records });
  }

  /**
   * Records an OffsetFetch for specific topics. If the group's offsets of such a topic have expired, the request shows that a consumer has
   * restarted without them.
   */
  noteFetch(groupId: string, wanted: readonly { readonly topic: string }[]): void {
    const log = this.#offsets.get(groupId);
    if (log !== undefined) for (const { topic } of wanted) log.noteFetch(topic);
  }

  /** Records an accepted offset commit. It runs for every commit, so it allocates nothing. */
  noteCommit(groupId: string, membership: Membership | undefined, offsets: readonly TopicPartition[]): void {
    const { clock } = this.#options;
    if (membership !== undefined) {
      membership.formerCommitMs = membership.committedMs;
      membership.committedMs = clock.monotonicMs();
    }
    const log = this.#offsets.get(groupId);
    if (log !== undefined) for (const { topic } of offsets) log.noteCommit(topic, clock.monotonicMs());
  }

  /** Records the committed offsets that one OffsetCommit or one transaction has moved backwards. */
  noteRewinds(rewinds: readonly Rewind[], by: (ClientIdentity & { readonly memberId: string }) | "transaction" | "other"): void {
    const who = typeof by === "string" ? { by, member: null } : { by: "member" as const, member: toMemberFields(by) };
    for (const [groupId, own] of Map.groupBy(rewinds, (each) => each.groupId)) {
      const { topic, partition, from, to } = own[0]!;
      const first = { topic, partition, from: String(from), to: String(to) };
      this.#addRecent(this.#rewinds, groupId, (atMs) => ({ atMs, ...first, partitions: own.length, ...who }));
    }
  }

  // --- reading ---

  /** Returns a group's history. `loadedMs` is when this broker became the group's coordinator, by the monotonic clock. */
  read(groupId: string, loadedMs: number): GroupHistoryFields {
    const { clock } = this.#options;
    const log = this.#rebalances.get(groupId);
    const events = [...(log?.listEvents() ?? []), ...(this.#offsets.get(groupId)?.events ?? [])];
    const wallOffsetMs = clock.wallMs() - clock.monotonicMs();
    if (Math.abs(wallOffsetMs - this.#wallOffsetMs) > CLOCK_STEP_MS) this.#wallOffsetMs = wallOffsetMs;
    const sinceMs = Math.max(loadedMs + this.#wallOffsetMs, log?.completeSinceMs ?? this.#evictedMs);
    return {
      sinceMs: Math.floor(sinceMs),
      events: events.sort((left, right) => left.atMs - right.atMs).reverse(),
      rewinds: this.#rewinds.read(groupId),
      replacements: this.#replacements.read(groupId),
    };
  }

  /**
   * Returns why a member left the group or was removed from it. Only the group's last 20 departures are kept, so the result is undefined
   * for an older one.
   */
  findDeparture(groupId: string, memberId: string): RebalanceCause | undefined {
    const keptId = cutText(memberId, MAX_TEXT_CHARS);
    return this.listDepartures(groupId).findLast(({ member }) => member.memberId === keptId)?.cause;
  }

  /** Returns the last 20 members that have left or were removed, oldest first. */
  listDepartures(groupId: string): readonly Departure[] {
    return this.#rebalances.get(groupId)?.departures ?? [];
  }

  /**
   * Returns the problems that the groups' histories show, such as repeated rebalances or a restart after offsets expired. Each group has at
   * most one problem with rebalances, and one with offsets.
   */
  listFindings(): HistoryFindingFields[] {
    const nowMs = this.#options.clock.monotonicMs();
    return [
      ...Array.from(this.#rebalances, ([groupId, log]) => log.judge(groupId)),
      ...Array.from(this.#offsets, ([groupId, log]) => log.judge(groupId, nowMs)),
    ].filter((finding) => finding !== undefined);
  }

  // --- limiting the history's memory ---

  /** Drops the history of all groups in this partition of __consumer_offsets, because they have another coordinator now. */
  forgetPartition(partition: number): void {
    for (const [groupId, log] of this.#rebalances) if (log.partition === partition) this.#take(groupId);
    for (const [groupId, log] of this.#offsets) if (log.partition === partition) this.#offsets.delete(groupId);
    this.#rewinds.forgetPartition(partition);
    this.#replacements.forgetPartition(partition);
  }

  #addRecent<Event>(recent: RecentEvents<Event>, groupId: string, toEvent: (atMs: number) => Event): void {
    const { clock, partitionOf } = this.#options;
    if (groupId.length <= MAX_GROUP_ID_CHARS) recent.add(groupId, partitionOf(groupId), toEvent(Math.round(clock.wallMs())));
  }

  #change(groupId: string, change: (log: RebalanceLog) => void): void {
    if (groupId.length > MAX_GROUP_ID_CHARS) return;
    const { clock, partitionOf } = this.#options;
    const log = this.#take(groupId) ?? new RebalanceLog(clock, partitionOf(groupId), this.#evictedMs);
    change(log);
    this.#rebalances.set(groupId, log);
    this.#entryCount += log.entryCount;
    while (this.#entryCount > MAX_ENTRIES) {
      this.#take(this.#rebalances.keys().next().value!);
      this.#evictedMs = clock.wallMs();
    }
  }

  #take(groupId: string): RebalanceLog | undefined {
    const log = this.#rebalances.get(groupId);
    this.#rebalances.delete(groupId);
    this.#entryCount -= log?.entryCount ?? 0;
    return log;
  }

  #getOffsetLog(groupId: string): OffsetLog | undefined {
    if (groupId.length > MAX_GROUP_ID_CHARS) return undefined;
    const log = this.#offsets.get(groupId) ?? new OffsetLog(this.#options.partitionOf(groupId));
    this.#offsets.set(groupId, log);
    return log;
  }
}

function toLogFields({ groupId }: HistoryGroup, member: HistoryMember, reason: string | null) {
  const { memberId, clientId } = toMemberFields(member);
  return { group: groupId, member: memberId, client: clientId, ...(reason !== null && { reason }) };
}
