/**
 * Manages, at a relay, the part of a client's Fetch that goes to one remote leader. It decides when to fetch from that leader,
 * whether to wait for it, and what to return. A fetch from the relay to the leader is called a poll.
 */
import type { TopicView } from "../../metadata/cluster-metadata.ts";
import { ErrorCodes } from "../../protocol/error-codes.ts";
import { type FetchTarget, newTargetRead, type TargetRead } from "../fetch/fetch-read.ts";
import { isAsked, type PollClient, type PolledPartition, type PollLimits, RESULT_KEPT_MS, type Wanted } from "./poll-client.ts";

export interface RelayedTarget {
  readonly target: FetchTarget;
  readonly topic: TopicView;
  readonly wanted: Wanted;
}

/**
 * The maximum number of requests that a relay sends to one leader during one Fetch of a client. It prevents a busy loop if the
 * leader's records cannot be loaded.
 */
const POLLS_MAX = 4;

export class OwnerFetch {
  /** Sends this relay's fetches to the partitions' leader. It is undefined if the leader cannot be reached. */
  readonly #client: PollClient | undefined;
  readonly #wanted = new Map<PolledPartition, Wanted>();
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

  constructor(client: PollClient | undefined, targets: readonly RelayedTarget[], limits: Omit<PollLimits, "maxWaitMs">) {
    this.#client = client;
    this.#limits = limits;
    if (client !== undefined) for (const { wanted } of targets) this.#wanted.set(client.getPartition(wanted), wanted);
  }

  get #hasFailed(): boolean {
    return this.#client === undefined || this.#client.hasFailed;
  }

  /** True if the client should get a response now, because a partition has records or an error, or the leader is unreachable. */
  get hasNews(): boolean {
    return this.#hasFailed || this.#wanted.entries().some(([partition, wanted]) => hasResult(partition, wanted));
  }

  get isDone(): boolean {
    return this.#isExhausted || this.hasNews;
  }

  /** Whether the client's Fetch must wait for this leader's response, even if other leaders have already returned data. */
  get isAwaited(): boolean {
    if (this.#hasFailed || this.#isFresh) return false;
    if (this.#client?.isOwed === true && !this.hasNews) return true;
    return this.#wanted.entries().some(([partition, wanted]) => lacksEnds(partition, wanted));
  }

  /**
   * Forwards a fetch to the leader if one is needed. A fetch for an earlier request of the client may still be pending at the leader. If it
   * does not fit this request, the leader is told to answer it at once. `onAnswered` is called when the leader has responded, and the
   * caller should then call this method again.
   */
  advance(leftMs: number, onAnswered: () => void): void {
    const client = this.#client;
    if (client === undefined || client.hasFailed) return;
    const { isAwaited } = this;
    if (client.isPolling) {
      if (this.#pollCount > 0) return;
      // A fetch that this relay sent for an earlier request of the client is still pending at the leader. The current request takes it
      // over.
      client.onAnswered = onAnswered;
      if (isAwaited || leftMs <= 0 || this.#wanted.entries().some(([partition, wanted]) => !isAsked(partition, wanted))) client.endWait();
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
    if (client === undefined || client.hasFailed) return false;
    if (!this.#wanted.entries().some(([partition, wanted]) => this.#hasOldEnds(partition, wanted, nowMs))) return false;
    this.#renewal = "asked";
    if (client.isPolling) client.endWait();
    else this.#poll(client, 0, leftMs, onAnswered);
    return true;
  }

  /**
   * Returns one partition's result for the client's response. Records that are larger than `roomBytes` stay for the next Fetch. `nowMs` is
   * the time at which the long poll ended.
   */
  take({ target, topic, wanted }: RelayedTarget, roomBytes: number, nowMs: number): TargetRead {
    const one = newTargetRead(target);
    one.topic = topic;
    const partition = this.#client?.getPartition(wanted);
    const result = partition !== undefined && isAsked(partition, wanted) ? partition.result : undefined;
    one.ends = partition?.ends;
    if (partition !== undefined && result !== undefined && (result.slice?.sizeBytes ?? 0) <= roomBytes) {
      partition.result = undefined;
      return Object.assign(one, result);
    }
    if (!this.#hasFailed && partition !== undefined && hasStorageError(partition, wanted)) one.errorCode = ErrorCodes.KAFKA_STORAGE_ERROR;
    else if (this.#hasFailed || partition?.ends === undefined || this.#hasOldEnds(partition, wanted, nowMs)) {
      one.errorCode = ErrorCodes.NOT_LEADER_OR_FOLLOWER;
      one.isUnverified = true;
    }
    return one;
  }

  /**
   * Called when the client's Fetch request is complete. If this relay's own fetch to the leader is still pending, it is not cancelled. Its
   * result may serve the client's next request.
   */
  end(): void {
    if (this.#client === undefined) return;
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
    client.poll(this.#wanted, { ...this.#limits, maxWaitMs });
  }

  #hasOldEnds(partition: PolledPartition, wanted: Wanted, nowMs: number): boolean {
    return this.#renewal !== "answered" && !hasResult(partition, wanted) && nowMs - partition.endsMs > RESULT_KEPT_MS;
  }
}

function hasResult(partition: PolledPartition, wanted: Wanted): boolean {
  return partition.result !== undefined && isAsked(partition, wanted);
}

function hasStorageError(partition: PolledPartition, wanted: Wanted): boolean {
  return partition.hasStorageError && isAsked(partition, wanted);
}

/**
 * Returns whether the relay must ask the leader for the partition's high watermark and other log offsets before it can respond. That is so
 * if it has no records or error for the partition, and knows no high watermark at or above the fetch offset.
 */
function lacksEnds(partition: PolledPartition, wanted: Wanted): boolean {
  if (hasResult(partition, wanted) || hasStorageError(partition, wanted)) return false;
  return partition.ends === undefined || partition.ends.highWatermark < wanted.fetchOffset;
}
