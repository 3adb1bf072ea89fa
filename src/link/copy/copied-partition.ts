/**
 * The partition leader's in-memory state for a partition that a cluster link copies. None of it is persisted, because after a restart
 * copying resumes at the log end offset.
 */

import type { Clock, TimerHandle } from "../../base/clock.ts";
import { countRecords, type Gaps } from "../../base/collections/offset-gaps.ts";
import type { LinkedTopic, LinkStop } from "../../metadata/topics/copied-topics.ts";
import type { PartitionLog } from "../../partition/partition-log.ts";
import type { LinkProblem } from "../../protocol/links/link-reports.ts";
import type { StreamId } from "../../storage/types.ts";
import { FOLLOWING_LAG_MS, type PartitionCopy } from "../link-ports.ts";
import { DirectWrites } from "./direct-writes.ts";

/**
 * A sample of the source partition's end offset, for measuring the lag in time. It was reported for a request that was sent at `askedAtMs`.
 * Once the copy has reached that offset, it has all records that were written before that time.
 */
interface Mark {
  readonly endOffset: number;
  readonly askedAtMs: number;
}

interface Waiter {
  readonly endOffset: number;
  readonly resolve: (isCopied: boolean) => void;
  readonly timer: TimerHandle;
}

const MAX_MARKS = 32;
const RATE_WINDOW_MS = 5_000;

export class CopiedPartition implements StreamId {
  readonly topicId: string;
  readonly partition: number;
  readonly topic: string;
  readonly leaderEpoch: number;
  readonly directWrites = new DirectWrites();
  entry: LinkedTopic;
  log: PartitionLog | undefined;
  /** The partition's leader at the source. */
  leader = { nodeId: -1, epoch: -1 };
  /**
   * The state of copying this partition:
   * - "due": it waits until `dueAtMs`, for example after a failure.
   * - "checking": its log is compared with the source's, to detect truncation.
   * - "fetching": it is being fetched from the source.
   * - "stopped": an error has stopped the copying.
   * - "ended": this object is no longer used.
   */
  phase: "due" | "checking" | "fetching" | "stopped" | "ended" = "due";
  dueAtMs = 0;
  failures = 0;
  problem: LinkProblem | null = null;
  /**
   * The error that has made this broker stop copying the partition. It is set before the topic's state "stopped" is written to the metadata
   * log.
   */
  stop: LinkStop | undefined;
  /** The log end offset at which a fetched batch was last rejected as invalid. A second rejection at the same offset stops the topic. */
  refusedAtOffset = -1;
  wasOutOfRange = false;
  sourceStartOffset: number | undefined;
  sourceEndOffset: number | undefined;
  sourceGaps: Gaps;
  skippedOffsets = 0;
  /**
   * The source partition's end offset when this leader first saw it. Only batches from this offset on show that a producer is still writing
   * to the source, which blocks a promotion.
   */
  watchedFromOffset = Number.POSITIVE_INFINITY;
  /** When the first record was copied into an empty log, by the monotonic clock. */
  begunAtMs: number | undefined;

  readonly #clock: Clock;
  readonly #waiters = new Set<Waiter>();
  /**
   * Samples of the source's end offset, oldest first. A sample is kept until the local copy has durably reached that offset. The samples
   * are used to compute the lag in time.
   */
  readonly #marks: Mark[] = [];
  #currentAtMs: number | undefined;
  #watchedSinceMs: number | undefined;
  #copiedBytes = 0;
  #copiedOffsets = 0;
  #recentBytes = 0;
  #recentAtMs = 0;

  constructor(id: StreamId & { readonly topic: string; readonly leaderEpoch: number }, entry: LinkedTopic, clock: Clock) {
    this.topicId = id.topicId;
    this.partition = id.partition;
    this.topic = id.topic;
    this.leaderEpoch = id.leaderEpoch;
    this.entry = entry;
    this.#clock = clock;
  }

  get name(): string {
    return `${this.topic}-${this.partition}`;
  }

  /**
   * How far the copy is behind the source in time, as measured by this leader's own fetches. It is undefined until it has caught up once.
   */
  get ownLagMs(): number | undefined {
    return this.#currentAtMs === undefined ? undefined : this.#clock.monotonicMs() - this.#currentAtMs;
  }

  /**
   * How far the copy is behind the source in time. A new leader has no measurement until it has caught up once. Until then this is an upper
   * bound, derived from the last time at which the metadata log records the topic as caught up.
   */
  get lagMs(): number | undefined {
    const { followingAtMs } = this.entry;
    if (this.#currentAtMs !== undefined || followingAtMs === undefined) return this.ownLagMs;
    return Math.max(0, this.#clock.latestWallMs() - followingAtMs) + FOLLOWING_LAG_MS;
  }

  get isFollowing(): boolean {
    return this.phase !== "stopped" && (this.ownLagMs ?? FOLLOWING_LAG_MS) < FOLLOWING_LAG_MS;
  }

  get lagRecords(): number {
    const endOffset = Math.max(this.log?.highWatermark ?? 0, this.sourceStartOffset ?? 0);
    return countRecords(endOffset, this.sourceEndOffset ?? 0, this.sourceGaps);
  }

  /** Records the source's end offset, as reported for a request that was sent at `askedAtMs`. */
  noteSourceEnd(endOffset: number, askedAtMs: number): void {
    this.sourceEndOffset = endOffset;
    this.log?.copy?.readersAhead.noteSourceEnd(endOffset, askedAtMs, this.#clock.monotonicMs());
    if (this.#watchedSinceMs === undefined) {
      this.#watchedSinceMs = askedAtMs;
      this.watchedFromOffset = endOffset;
    }
    if (endOffset <= this.log!.highWatermark) {
      this.#currentAtMs = Math.max(askedAtMs, this.#currentAtMs ?? askedAtMs);
      return;
    }
    // Replace the newest sample of the source's end offset if it has the same offset as this one, or if the list is full. Losing a sample
    // can only overstate the lag, never understate it.
    if (this.#marks.length >= MAX_MARKS || this.#marks.at(-1)?.endOffset === endOffset) this.#marks.pop();
    this.#marks.push({ endOffset, askedAtMs });
  }

  countCopied(bytes: number, offsets: number): void {
    this.#copiedBytes += bytes;
    this.#copiedOffsets += offsets;
    this.#recentBytes = this.#fadeRecent() + bytes;
  }

  #fadeRecent(): number {
    const nowMs = this.#clock.monotonicMs();
    this.#recentBytes *= Math.exp((this.#recentAtMs - nowMs) / RATE_WINDOW_MS);
    this.#recentAtMs = nowMs;
    return this.#recentBytes;
  }

  onDurable(): void {
    const durableEnd = this.log?.highWatermark ?? 0;
    if (this.phase === "ended") return;
    while (this.#marks[0] !== undefined && this.#marks[0].endOffset <= durableEnd) {
      const { askedAtMs } = this.#marks.shift()!;
      this.#currentAtMs = Math.max(askedAtMs, this.#currentAtMs ?? askedAtMs);
    }
    for (const waiter of this.#waiters) if (waiter.endOffset <= durableEnd) this.#answer(waiter, true);
  }

  awaitCopied(endOffset: number, withinMs: number): Promise<boolean> {
    if (this.phase === "stopped" || this.phase === "ended") return Promise.resolve(false);
    if (this.log !== undefined && endOffset <= this.log.highWatermark) return Promise.resolve(true);
    return new Promise((resolve) => {
      const timer = this.#clock.schedule(Math.max(0, withinMs), () => this.#answer(waiter, false));
      const waiter = { endOffset, resolve, timer };
      this.#waiters.add(waiter);
    });
  }

  #answer(waiter: Waiter, isCopied: boolean): void {
    this.#waiters.delete(waiter);
    waiter.timer.cancel();
    waiter.resolve(isCopied);
  }

  /** Stops copying the partition. */
  leave(phase: "stopped" | "ended"): void {
    this.phase = phase;
    for (const waiter of this.#waiters) this.#answer(waiter, false);
  }

  /**
   * Returns the partition's progress for the link's status. `stored` has the partition's offsets as the cluster metadata records them. Its
   * end offset is used only if the log is not open.
   */
  report(stored: { readonly logStartOffset: number; readonly committedEndOffset: number }): PartitionCopy {
    const { topicId, partition, log, lagMs, lagRecords, skippedOffsets, sourceEndOffset = null } = this;
    const nowMs = this.#clock.monotonicMs();
    const endOffset = log?.highWatermark ?? stored.committedEndOffset;
    const watchedMs = nowMs - (this.#watchedSinceMs ?? nowMs);
    const isSizeKnown = sourceEndOffset !== null && (lagRecords === 0 || this.#copiedOffsets > 0);
    // The copy's throughput is an exponential moving average over 5 s. Shortly after the start, the bytes are divided by a shorter window,
    // so that the rate is not understated.
    const windowMs = RATE_WINDOW_MS * (1 - Math.exp(-Math.max(watchedMs, 100) / RATE_WINDOW_MS));
    return {
      ...{ topicId, partition, endOffset, sourceEndOffset, skippedOffsets },
      ...(this.sourceGaps && { gaps: this.sourceGaps }),
      logStartOffset: Math.max(stored.logStartOffset, Math.min(this.sourceStartOffset ?? 0, endOffset)),
      lagMs: lagMs === undefined ? null : Math.ceil(lagMs),
      bytesLeft: isSizeKnown ? Math.round((lagRecords * this.#copiedBytes) / Math.max(this.#copiedOffsets, 1)) : null,
      bytesPerSecond: Math.round((1000 * this.#fadeRecent()) / windowMs),
      directWriteAgeMs: this.directWrites.getAgeMs(nowMs),
      watchedMs: Math.round(watchedMs),
      hasOpenTransaction: log !== undefined && log.listOpenTransactions().length > 0,
      problem: this.entry.stop ?? this.stop ?? this.problem,
    };
  }
}
