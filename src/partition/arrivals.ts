/**
 * Decides for how long a partition that has moved to this broker guards the order of new producers' first batches
 * (`PartitionLog.expectsFirstBatches`). A log is opened by its first request, which may come hours after the move, so the time counts from
 * the move.
 *
 * The longer time after a takeover applies to every partition that arrives within it. A partition may be moved again before the client has
 * given up on the lost machine, and its third owner cannot see where it came from.
 */
import type { Clock } from "../base/clock.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import { type StreamId, type StreamKey, streamKey } from "../storage/types.ts";
import type { Ownership, OwnershipChange } from "./ownership.ts";

/**
 * How long after a move a partition guards the order of new producers' first batches. Within this time, a batch that the former leader has
 * rejected, or that was in flight to it, is retried at this broker.
 */
const AFTER_MOVE_MS = 30_000;
/**
 * How long after a failover a partition guards the order of new producers' first batches. A lost machine sends no TCP reset. librdkafka
 * waits 60 s for its response, and may then try to connect to it for 30 s.
 */
const AFTER_TAKEOVER_MS = 120_000;

export interface ArrivalsOptions {
  readonly ownership: Pick<Ownership, "onChange" | "leaderEpochOf">;
  readonly metadata: Pick<ClusterMetadata, "image" | "onChange">;
  readonly clock: Pick<Clock, "monotonicMs">;
}

export class Arrivals {
  readonly #options: ArrivalsOptions;
  /**
   * Until this time, partitions that came to this broker before the process started guard the order of first batches. They may have come
   * just before the start, because the cluster metadata does not say when a failover happened.
   */
  readonly #startGuardEndMs: number;
  /**
   * For each partition that has moved here, the time until which it guards the order of first batches. The entries are in ascending order.
   * Expired ones are dropped at the next change of leadership.
   */
  readonly #guardEndsMs = new Map<StreamKey, number>();
  /** The ids of the WALs in the cluster metadata whose failover has ended. */
  #takenOver: ReadonlySet<string> = new Set();
  #takeoverGuardEndMs = 0;

  constructor(options: ArrivalsOptions) {
    this.#options = options;
    this.#startGuardEndMs = this.#findGuardEndMs();
    options.ownership.onChange((change) => this.#noteArrivals(change));
    options.metadata.onChange(() => this.#noteTakeovers());
  }

  /** Returns the monotonic time until which the partition guards the order of new producers' first batches. */
  getGuardEndMs(id: StreamId): number {
    return this.#guardEndsMs.get(streamKey(id)) ?? this.#startGuardEndMs;
  }

  #noteArrivals({ gained, newLeaderEpoch }: OwnershipChange): void {
    const { ownership, clock } = this.#options;
    for (const [key, endMs] of this.#guardEndsMs) {
      if (clock.monotonicMs() < endMs) break;
      this.#guardEndsMs.delete(key);
    }
    const endMs = this.#findGuardEndMs();
    for (const id of [...gained, ...newLeaderEpoch]) {
      // A partition of leader epoch 0 was created here.
      if (ownership.leaderEpochOf(id.topicId, id.partition) === 0) continue;
      this.#guardEndsMs.delete(streamKey(id));
      this.#guardEndsMs.set(streamKey(id), endMs);
    }
  }

  #findGuardEndMs(): number {
    this.#noteTakeovers();
    return Math.max(this.#options.clock.monotonicMs() + AFTER_MOVE_MS, this.#takeoverGuardEndMs);
  }

  #noteTakeovers(): void {
    const { metadata, clock } = this.#options;
    const attempted = [...metadata.image.remoteWals()].filter(({ attempt }) => attempt !== undefined);
    if (attempted.some(({ walId }) => !this.#takenOver.has(walId))) this.#takeoverGuardEndMs = clock.monotonicMs() + AFTER_TAKEOVER_MS;
    this.#takenOver = new Set(attempted.filter(({ retiredSlot }) => retiredSlot !== undefined).map(({ walId }) => walId));
  }
}
