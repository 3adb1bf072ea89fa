/**
 * Manages, at a relay, the part of a client's Fetch that goes to one remote leader. It decides when to fetch from that leader,
 * whether to wait for it, and what to return. A fetch from the relay to the leader is called a poll.
 */
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { newTargetRead, type TargetRead } from "../fetch/fetch-read.ts";
import { type PollClient, type PollLimits, RESULT_KEPT_MS } from "./poll-client.ts";
import { isAsked, type PolledPartition, type Wanted } from "./polled-partitions.ts";

/**
 * The maximum number of requests that a relay sends to one leader during one Fetch of a client. It prevents a busy loop if the
 * leader's records cannot be loaded.
 */
const POLLS_MAX = 4;

export class OwnerFetch {
  readonly #client: PollClient;
  readonly #limits: Omit<PollLimits, "maxWaitMs">;
  #pollCount = 0;
  /** True once the leader has responded to a forwarded fetch that was sent during the client's current Fetch request. */
  #isFresh = false;
  /** Whether the leader has had no records for the client's whole wait time. */
  #isExhausted = false;
  /**
   * Tracks this relay's request for fresh end offsets, which it sends to the leader if the known ones are too old (`renewOldEnds`). It
   * sends at most one during a client's Fetch. Without that limit, one leader's offsets could expire again and again while the relay waits
   * for another, slow leader.
   */
  #renewal: "none" | "asked" | "answered" = "none";

  constructor(client: PollClient, limits: Omit<PollLimits, "maxWaitMs">) {
    this.#client = client;
    this.#limits = limits;
  }

  /** True if the client should get a response now, because a partition has records or an error, or the leader is unreachable. */
  get hasNews(): boolean {
    return this.#client.hasFailed || this.#isAnyPending(hasResult);
  }

  get isDone(): boolean {
    return this.#isExhausted || this.hasNews;
  }

  /** Whether the client's Fetch must wait for this leader's response, even if other leaders have already returned data. */
  get isAwaited(): boolean {
    if (this.#client.hasFailed || this.#isFresh) return false;
    return (this.#client.isOwed && !this.hasNews) || this.#isAnyPending(lacksEnds);
  }

  /**
   * Forwards a fetch to the leader if one is needed. A fetch for an earlier request of the client may still be pending at the leader. If it
   * does not fit this request, the leader is told to answer it at once. `onAnswered` is called when the leader has responded, and the
   * caller should then call this method again.
   */
  advance(leftMs: number, onAnswered: () => void): void {
    const client = this.#client;
    if (client.hasFailed) return;
    const { isAwaited } = this;
    if (client.isPolling) {
      if (this.#pollCount > 0) return;
      // A fetch that this relay sent for an earlier request of the client is still pending at the leader. The current request takes it
      // over.
      client.onAnswered = onAnswered;
      if (isAwaited || leftMs <= 0 || this.#isAnyPending((partition) => !isAsked(partition))) client.endWait();
    } else if (isAwaited || !this.isDone) {
      this.#poll(client, isAwaited ? 0 : leftMs, leftMs, onAnswered);
    }
  }

  /**
   * Asks the leader for the partitions' current end offsets if the known ones are more than a second old. Call it after `advance`, when the
   * client's response could otherwise be sent. Returns true if the response must wait for the offsets.
   *
   * A fetch that is still waiting at the leader does not prove that the known offsets are current. Its response may be in flight, and
   * records of an open transaction do not end its wait.
   */
  renewOldEnds(nowMs: number, leftMs: number, onAnswered: () => void): boolean {
    const client = this.#client;
    if (client.hasFailed) return false;
    if (!this.#hasOldIdleEnds(nowMs) && !this.#isAnyPending((partition) => this.#hasOldEnds(partition, nowMs))) return false;
    this.#renewal = "asked";
    if (client.isPolling) client.endWait();
    else this.#poll(client, 0, leftMs, onAnswered);
    return true;
  }

  /** Lists the partitions that the client's response may have to mention. `nowMs` is the time at which the long poll ended. */
  listPending(nowMs: number): Iterable<PolledPartition> {
    const { partitions, hasFailed } = this.#client;
    if (hasFailed || this.#hasOldIdleEnds(nowMs)) partitions.makeAllPending();
    return partitions.pending;
  }

  /** Returns a pending partition's result for the client's response. Records that are larger than `roomBytes` stay for the next Fetch. */
  take(partition: PolledPartition, roomBytes: number, nowMs: number): TargetRead {
    const { partitions, hasFailed } = this.#client;
    const one = newRelayedRead(partition.wanted!);
    const result = isAsked(partition) ? partition.result : undefined;
    one.ends = partition.ends;
    const fits = result !== undefined && (result.slice?.sizeBytes ?? 0) <= roomBytes;
    // The partition becomes pending again when the leader mentions it, when the client lists it, and after an error.
    const isConfirmed = isAsked(partition) && partition.endsMs === Number.POSITIVE_INFINITY;
    if (isConfirmed && (fits || (result === undefined && !lacksEnds(partition)))) partitions.pending.delete(partition);
    if (fits) {
      partition.result = undefined;
      return Object.assign(one, result);
    }
    if (!hasFailed && hasStorageError(partition)) one.errorCode = ErrorCodes.KAFKA_STORAGE_ERROR;
    else if (hasFailed || partition.ends === undefined || this.#hasOldEnds(partition, nowMs)) return failUnreached(one);
    return one;
  }

  /**
   * Called when the client's Fetch request is complete. If this relay's own fetch to the leader is still pending, it is not cancelled. Its
   * result may serve the client's next request.
   */
  end(): void {
    this.#client.onAnswered = undefined;
    this.#client.isOwed = false;
  }

  #poll(client: PollClient, maxWaitMs: number, leftMs: number, onAnswered: () => void): void {
    this.#pollCount += 1;
    client.onAnswered = (mustRepeat) => {
      this.#isFresh = true;
      this.#isExhausted = this.#pollCount >= POLLS_MAX || (!mustRepeat && maxWaitMs === leftMs);
      if (this.#renewal === "asked") this.#renewal = "answered";
      onAnswered();
    };
    client.poll({ ...this.#limits, maxWaitMs });
  }

  #isAnyPending(test: (partition: PolledPartition) => boolean): boolean {
    for (const partition of this.#client.partitions.pending) if (test(partition)) return true;
    return false;
  }

  #hasOldEnds(partition: PolledPartition, nowMs: number): boolean {
    return this.#renewal !== "answered" && !hasResult(partition) && nowMs - this.#client.partitions.getEndsMs(partition) > RESULT_KEPT_MS;
  }

  /** The same for the partitions that are not pending. */
  #hasOldIdleEnds(nowMs: number): boolean {
    const { partitions } = this.#client;
    return (
      this.#renewal !== "answered" && partitions.pending.size < partitions.wantedCount && nowMs - partitions.getEndsMs() > RESULT_KEPT_MS
    );
  }
}

export function newRelayedRead({ target, topic }: Pick<Wanted, "target" | "topic">): TargetRead {
  const one = newTargetRead(target);
  one.topic = topic;
  return one;
}

/** Gives a partition the error for a leader that does not respond. */
export function failUnreached(one: TargetRead): TargetRead {
  one.errorCode = ErrorCodes.NOT_LEADER_OR_FOLLOWER;
  one.isUnverified = true;
  return one;
}

function hasResult(partition: PolledPartition): boolean {
  return partition.result !== undefined && isAsked(partition);
}

function hasStorageError(partition: PolledPartition): boolean {
  return partition.hasStorageError && isAsked(partition);
}

/**
 * Returns whether the relay must ask the leader for the partition's high watermark and other log offsets before it can respond. That is so
 * if it has no records or error for the partition, and knows no high watermark at or above the fetch offset.
 */
function lacksEnds(partition: PolledPartition): boolean {
  if (hasResult(partition) || hasStorageError(partition)) return false;
  return partition.ends === undefined || partition.ends.highWatermark < partition.wanted!.target.fetchOffset;
}
