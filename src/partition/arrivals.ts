/**
 * Decides for how long a partition that has moved to this broker keeps a new producer's later batch from overtaking its first one
 * (`PartitionLog.expectsFirstBatches`). The first batch may still be in flight to the former leader. The time counts from the move, and not
 * from the opening of the log, because the first request may open the log hours later.
 *
 * The time is longer after a failover. That longer time applies to every partition that arrives here during it. A partition may be moved
 * again before the client has given up on the lost machine, and its third leader cannot see where it came from.
 */
import type { Clock } from "../base/clock.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import { type StreamId, type StreamKey, streamKey } from "../storage/types.ts";
import type { Ownership, OwnershipChange } from "./ownership.ts";

/**
 * For this long after a partition has moved here, a batch of an unknown producer is rejected if an earlier batch of it may be missing.
 * Within this time, a batch that the former leader has rejected, or that was in flight to it, is retried at this broker.
 */
const AFTER_MOVE_MS = 30_000;
/**
 * For this long after a failover, a batch of an unknown producer is rejected if an earlier batch of it may be missing. That batch may have
 * gone to the lost machine, which sends no TCP reset. librdkafka waits 60 s for its response, and may then try to connect to it for 30 s.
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
   * The result of `getGuardEndMs` for partitions that this broker already led when its process started. They are treated as if they had
   * just moved here, because the cluster metadata does not say when they did.
   */
  readonly #startGuardEndMs: number;
  /**
   * For each partition that has moved here, the monotonic time until which a new producer's first batch may still be at the former leader.
   * The entries are in ascending order of that time. Expired ones are dropped at the next change of leadership.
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

  /**
   * Returns the monotonic time until which a new producer's first batch for this partition may still be at the former leader. Until then,
   * the producer's later batches must not overtake it.
   */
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
      // A partition with leader epoch 0 was created on this broker, so it has no former leader.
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
