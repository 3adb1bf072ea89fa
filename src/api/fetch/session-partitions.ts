/**
 * The partitions of one fetch session. A fetch reads only those that are *awake*, so its cost depends on the changes and not on the
 * session's size.
 *
 * A partition *sleeps* when its consumer is at the high watermark, and has received the current high watermark and log start offset. It
 * wakes when new records become visible, when the log start moves, and when the log is handed over or closed. It also wakes when a request
 * lists it, and when the client may no longer read its topic.
 *
 * Invariant: a partition that sleeps is among the waiters of its log.
 */
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import { type FetchWaiter, WaiterList, type WaiterPlace } from "../../partition/waiters/fetch-waiter.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import type { FetchTarget, TargetRead } from "./fetch-read.ts";

export type PartitionName = Pick<FetchTarget, "topicName" | "topicId" | "partition">;

/** The fields of a partition's result that decide whether an incremental response includes it. */
export interface PartitionResult {
  readonly errorCode: number;
  /** The high watermark is -1 if the partition has an error. So the first result after the error counts as a change. */
  readonly highWatermark: number;
  readonly logStartOffset: number;
  readonly recordsBytes: number;
  /** True if the result has a diverging epoch. */
  readonly isDiverging: boolean;
}

/**
 * Returns how much one partition of a fetch session counts against the budget for sessions. That is 1, plus 1 for every 256 characters of
 * its topic's name. So only names that are too long to be valid count extra.
 */
export const weighPartition = (topic: string): number => 1 + (topic.length >> 8);

interface SessionTopic {
  readonly members: Map<number, Member>;
  /**
   * The topic's metadata. Fetches skip idle partitions, but must still check their ACLs. So this is set while any of the topic's partitions
   * may be idle.
   */
  view: TopicView | undefined;
}

class Member implements FetchWaiter {
  readonly topic: SessionTopic;
  readonly #session: SessionPartitions;
  #log: PartitionLog | undefined;
  #place: WaiterPlace | undefined;
  target: FetchTarget;
  /** The partition's position in the order in which partitions are served. */
  turn: number;
  /** The high watermark and log start offset that the client last received. */
  highWatermark = -1;
  logStartOffset = -1;
  isAwake = false;
  isInList = false;

  constructor(session: SessionPartitions, topic: SessionTopic, target: FetchTarget, turn: number) {
    this.#session = session;
    this.topic = topic;
    this.target = target;
    this.turn = turn;
  }

  get isReadCommitted(): boolean {
    return this.#session.isReadCommitted;
  }

  follow(log: PartitionLog | undefined): void {
    if (log === this.#log) return;
    this.#log?.waiters.remove(this.#place!);
    this.#place = log?.waiters.add(this);
    this.#log = log;
  }

  addBytes(sizeBytes: number): void {
    this.noteChange();
    this.#session.waiters.forEach((waiter) => void waiter.addBytes(sizeBytes));
  }

  wake(): void {
    this.#session.wakeMember(this);
    this.follow(undefined);
    this.#session.waiters.forEach((waiter) => void waiter.wake());
  }

  noteChange(): void {
    if (!this.isAwake) this.#session.wakeMember(this);
    // The partition is already marked as changed and no fetch is waiting, so stop listening to its log. The session of a client that has
    // disconnected stays until it is evicted, and must not cost time at each append.
    else if (this.#session.waiters.size === 0) this.follow(undefined);
  }
}

export class SessionPartitions {
  /** The Fetch requests that wait for new records in any partition of this session. `fetch-waiters.ts` adds and removes them. */
  readonly waiters = new WaiterList();
  /** The isolation level of the newest fetch. */
  isReadCommitted = false;
  readonly #usesTopicIds: boolean;
  readonly #topics = new Map<string, SessionTopic>();
  /**
   * The partitions that the next fetch must read ("awake"). The list may also contain partitions that have become idle since they were
   * added.
   */
  #awake: Member[] = [];
  /** The partitions that the current fetch reads, as `listAwake` last returned them. */
  #listed: readonly Member[] = [];
  #size = 0;
  #weight = 0;
  #awakeCount = 0;
  #nextTurn = 0;
  #hasWoken = false;
  #isClosed = false;

  constructor(usesTopicIds: boolean) {
    this.#usesTopicIds = usesTopicIds;
  }

  get size(): number {
    return this.#size;
  }

  /** How much the session's partitions count against the budget for fetch sessions. It is the sum of `weighPartition` over them. */
  get weight(): number {
    return this.#weight;
  }

  get hasSleepers(): boolean {
    return this.#awakeCount < this.#size;
  }

  /** True if a partition has changed, and so needs a read, since the last call of `listAwake`. */
  get hasWoken(): boolean {
    return this.#hasWoken;
  }

  /** Adds a partition, or replaces its fetch parameters. */
  put(target: FetchTarget): void {
    const key = this.#keyOf(target);
    let topic = this.#topics.get(key);
    if (topic === undefined) {
      topic = { members: new Map(), view: undefined };
      this.#topics.set(key, topic);
    }
    let member = topic.members.get(target.partition);
    if (member === undefined) {
      member = new Member(this, topic, target, this.#nextTurn++);
      topic.members.set(target.partition, member);
      this.#size += 1;
      this.#weight += weighPartition(key);
    }
    target.topicName ||= member.target.topicName;
    member.target = target;
    this.wakeMember(member);
  }

  forget(name: PartitionName): void {
    const topic = this.#topics.get(this.#keyOf(name));
    const member = topic?.members.get(name.partition);
    if (topic === undefined || member === undefined) return;
    member.follow(undefined);
    this.#putToSleep(member);
    this.#size -= 1;
    this.#weight -= weighPartition(this.#keyOf(name));
    topic.members.delete(name.partition);
    if (topic.members.size === 0) this.#topics.delete(this.#keyOf(name));
  }

  /**
   * Lists the session's partitions that a fetch must read, in the order in which they are served. Idle partitions are left out. The lists
   * of results that are later passed to `settle`, `remember` and `select` must have this same order.
   */
  listAwake(): FetchTarget[] {
    const listed: Member[] = [];
    for (const member of this.#awake) {
      member.isInList = member.isAwake;
      if (member.isAwake) listed.push(member);
    }
    listed.sort((left, right) => left.turn - right.turn);
    this.#awake = listed.slice();
    this.#listed = listed;
    this.#hasWoken = false;
    return listed.map(({ target }) => target);
  }

  /**
   * Updates the session after a fetch has read its partitions. It subscribes to changes of their logs. A partition whose consumer is fully
   * up to date is marked as idle, so that later fetches skip it. Returns false, and does nothing, if the session has ended.
   */
  settle(reads: readonly TargetRead[]): boolean {
    if (this.#isClosed) return false;
    for (let index = 0; index < reads.length; index++) {
      const { log, topic, target, errorCode, isUrgent } = reads[index] as TargetRead;
      const member = this.#listed[index] as Member;
      member.follow(log);
      if (log === undefined || errorCode !== ErrorCodes.NONE || isUrgent || !log.isServing) continue;
      const { highWatermark } = log;
      const knowsEnds = member.highWatermark === highWatermark && member.logStartOffset === log.logStartOffset;
      if (!knowsEnds || target.fetchOffset !== highWatermark) continue;
      member.topic.view = topic;
      this.#putToSleep(member);
    }
    return true;
  }

  /** Remembers each result's high watermark and log start offset as the values that the client has last received. */
  remember(results: readonly PartitionResult[]): void {
    results.forEach(({ highWatermark, logStartOffset }, index) => {
      const member = this.#listed[index] as Member;
      member.highWatermark = highWatermark;
      member.logStartOffset = logStartOffset;
    });
  }

  /**
   * Returns, for each result, whether the incremental response must include it. Partitions that have returned records move to the end of
   * the order in which partitions are served.
   */
  select(results: readonly PartitionResult[]): boolean[] {
    const selected = results.map((result, index) => {
      const known = this.#listed[index] as Member;
      const isNews =
        result.recordsBytes > 0 ||
        result.errorCode !== 0 ||
        result.isDiverging ||
        known.highWatermark !== result.highWatermark ||
        known.logStartOffset !== result.logStartOffset;
      if (result.recordsBytes > 0) known.turn = this.#nextTurn++;
      // The partition may have been marked as idle before its error was found. It is marked for reading again, so that the client also
      // receives its next result.
      if (result.errorCode !== 0 && !this.#isClosed) this.wakeMember(known);
      return isNews;
    });
    this.remember(results);
    return selected;
  }

  wakeRefused(mayRead: (topic: TopicView) => boolean): void {
    for (const topic of this.#topics.values()) if (topic.view !== undefined && !mayRead(topic.view)) this.#wakeTopic(topic);
  }

  wakeAll(): void {
    if (this.#awakeCount < this.#size) for (const topic of this.#topics.values()) this.#wakeTopic(topic);
  }

  /**
   * Ends the session's subscriptions to its partitions' logs. A fetch that is in progress then reads all partitions, including the idle
   * ones.
   */
  close(): void {
    this.#isClosed = true;
    for (const { members } of this.#topics.values()) for (const member of members.values()) member.wake();
    this.waiters.forEach((waiter) => void waiter.wake());
  }

  wakeMember(member: Member): void {
    if (member.isAwake) return;
    member.isAwake = true;
    this.#awakeCount += 1;
    this.#hasWoken = true;
    if (!member.isInList) this.#awake.push(member);
    member.isInList = true;
  }

  #putToSleep(member: Member): void {
    if (member.isAwake) this.#awakeCount -= 1;
    member.isAwake = false;
  }

  #wakeTopic(topic: SessionTopic): void {
    topic.view = undefined;
    for (const member of topic.members.values()) this.wakeMember(member);
  }

  #keyOf({ topicId, topicName }: PartitionName): string {
    return this.#usesTopicIds ? topicId : topicName;
  }
}
