/**
 * The partitions that a relay reads from one leader for one client connection. Each step costs time only for the partitions that have
 * changed, so a fetch session with thousands of idle partitions is cheap.
 *
 * A partition is *wanted* while the client fetches it, and *asked* while the leader has its position. It is *pending* while the client's
 * next response may have to mention it.
 */
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import type { RangeReader } from "../../storage/storage.ts";
import type { StreamId } from "../../storage/types.ts";
import type { LogEnds, TargetRead } from "../fetch/fetch-read.ts";
import type { RemoteReading, Turn } from "../fetch/session-partitions.ts";
import type { PollChange, PollPosition } from "./poll-messages.ts";

/** One partition of the client's fetch, with its position and size limit. */
export interface Wanted extends Turn {
  readonly topic: TopicView;
  /** The partition's leader epoch according to this broker's cluster metadata. */
  readonly leaderEpoch: number;
  readonly isReadCommitted: boolean;
}

/** What the leader has returned for one partition. It has records, an error or a diverging epoch. */
export type PollResult = Pick<TargetRead, "errorCode" | "divergingEpoch" | "aborted" | "slice">;

export interface PolledPartition extends StreamId {
  readonly handle: number;
  reader: RangeReader | undefined;
  wanted: Wanted | undefined;
  /** The fetch position that the leader currently has for this partition, if it has one. */
  asked: (Wanted & Pick<PollPosition, "ownerReads">) | undefined;
  isKnownToOwner: boolean;
  ownerReads: boolean;
  ends: LogEnds | undefined;
  /** The monotonic time at which the leader last confirmed `ends`. It is infinite while each of the leader's responses confirms them. */
  endsMs: number;
  /**
   * True if the leader last returned KAFKA_STORAGE_ERROR for the partition. Only the first such error ends the client's long poll.
   * Otherwise each Fetch would end at once while the leader cannot open the partition.
   */
  hasStorageError: boolean;
  /** What the leader has returned for the fetch position in `asked`. */
  result: PollResult | undefined;
}

export class PolledPartitions {
  /** All of them are wanted. */
  readonly pending = new Set<PolledPartition>();
  /** By topic id, and then by partition. */
  readonly #topics = new Map<string, Map<number, PolledPartition>>();
  readonly #byHandle: PolledPartition[] = [];
  /**
   * The relaying broker and the leader refer to each partition by a number, its handle. These handles are free for reuse, because their
   * topics were deleted. The leader has no fetch position for them, so it accepts another partition under the same handle.
   */
  readonly #freeHandles: number[] = [];
  /** The partitions whose position at the leader may have to change. */
  readonly #changed = new Set<PolledPartition>();
  /** The partitions whose position the poll in flight has set. */
  #sent: PolledPartition[] = [];
  #wantedCount = 0;
  #answeredMs = Number.NEGATIVE_INFINITY;
  #user: object | undefined;

  get wantedCount(): number {
    return this.#wantedCount;
  }

  /** The fetch session, or else the single request, whose partitions are wanted. */
  get user(): object | undefined {
    return this.#user;
  }

  /** Another session or request on the same connection wants none of the former one's partitions. */
  use(user: object): void {
    if (user === this.#user) return;
    this.#user = user;
    for (const partition of this.#byHandle) this.#setWanted(partition, undefined);
  }

  want(wanted: Wanted): RemoteReading {
    const partition = this.#find({ topicId: wanted.topic.topicId, partition: wanted.target.partition });
    this.#setWanted(partition, wanted);
    return { stop: () => partition.wanted === wanted && this.#setWanted(partition, undefined) };
  }

  /** Takes the handle of a partition that the leader has mentioned, and makes it pending. */
  noteNews(handle: number): PolledPartition {
    const partition = this.#byHandle[handle]!;
    if (partition.wanted !== undefined) this.pending.add(partition);
    return partition;
  }

  get(handle: number): PolledPartition {
    return this.#byHandle[handle]!;
  }

  makeAllPending(): void {
    for (const partition of this.#byHandle) if (partition.wanted !== undefined) this.pending.add(partition);
  }

  setOwnerReads(partition: PolledPartition, ownerReads: boolean): void {
    partition.ownerReads = ownerReads;
    this.#changed.add(partition);
  }

  /** Returns when the leader last confirmed the partition's ends, or without an argument those of the partitions that are not pending. */
  getEndsMs(partition?: PolledPartition): number {
    return Math.min(this.#answeredMs, partition?.endsMs ?? Number.POSITIVE_INFINITY);
  }

  /** Returns what the next poll must tell the leader, and takes that as told. */
  takeChanges(): PollChange[] {
    const changes: PollChange[] = [];
    for (const partition of this.#changed) {
      const { handle, wanted, asked, ownerReads, isKnownToOwner } = partition;
      if (wanted === undefined ? asked === undefined : isAsked(partition) && asked?.ownerReads === ownerReads) continue;
      partition.asked = wanted && { ...wanted, ownerReads };
      partition.isKnownToOwner = true;
      partition.hasStorageError = false;
      if (wanted === undefined) partition.endsMs = this.getEndsMs(partition);
      else this.#sent.push(partition);
      changes.push({ handle, stream: isKnownToOwner ? undefined : partition, position: wanted && { ...wanted.target, ownerReads } });
    }
    this.#changed.clear();
    return changes;
  }

  noteAnswered(nowMs: number): void {
    this.#answeredMs = nowMs;
    for (const partition of this.#sent) partition.endsMs = Number.POSITIVE_INFINITY;
    this.#sent = [];
  }

  /**
   * Drops the partitions of deleted topics, and frees their handles. A consumer with a pattern subscription keeps its connection for
   * months, while topics come and go. Only `topicIds` are checked, or else all topics.
   */
  forgetDeleted(exists: (topicId: string) => boolean, topicIds: Iterable<string> = this.#topics.keys()): void {
    for (const topicId of topicIds) {
      const ofTopic = exists(topicId) ? undefined : this.#topics.get(topicId);
      for (const { partition, handle, wanted, asked } of ofTopic?.values() ?? []) {
        if ((wanted ?? asked) === undefined && ofTopic!.delete(partition)) this.#freeHandles.push(handle);
      }
      if (ofTopic?.size === 0) this.#topics.delete(topicId);
    }
  }

  #setWanted(partition: PolledPartition, wanted: Wanted | undefined): void {
    if (partition.wanted === wanted) return;
    this.#wantedCount += Number(wanted !== undefined) - Number(partition.wanted !== undefined);
    partition.wanted = wanted;
    this.#changed.add(partition);
    if (wanted === undefined) this.pending.delete(partition);
    else this.pending.add(partition);
  }

  #find({ topicId, partition }: StreamId): PolledPartition {
    const ofTopic = this.#topics.getOrInsertComputed(topicId, newMap);
    const known = ofTopic.get(partition);
    if (known !== undefined) return known;
    const handle = this.#freeHandles.pop() ?? this.#byHandle.length;
    const unused = { reader: undefined, wanted: undefined, asked: undefined, ends: undefined, result: undefined };
    const made = { topicId, partition, handle, ...unused, isKnownToOwner: false, ownerReads: false, endsMs: 0, hasStorageError: false };
    ofTopic.set(partition, made);
    this.#byHandle[handle] = made;
    return made;
  }
}

const newMap = (): Map<number, PolledPartition> => new Map();

/** Returns whether the fetch position that the leader has for the partition is the one that the client wants now. */
export function isAsked({ asked, wanted }: PolledPartition): boolean {
  if (asked === undefined || wanted === undefined) return false;
  const [had, now] = [asked.target, wanted.target];
  return (
    had.fetchOffset === now.fetchOffset &&
    had.maxBytes === now.maxBytes &&
    had.currentLeaderEpoch === now.currentLeaderEpoch &&
    had.lastFetchedEpoch === now.lastFetchedEpoch &&
    asked.leaderEpoch === wanted.leaderEpoch &&
    asked.isReadCommitted === wanted.isReadCommitted
  );
}
