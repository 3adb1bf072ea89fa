/**
 * After a partition has moved to this broker, a new producer's first batch may still be in flight to the former leader. For a while, the
 * producer's later batches must therefore not overtake it here (`PartitionLog.expectsFirstBatches`). This file decides for how long. The
 * period starts at the move and not when the log is opened, because the first request may open the log hours later.
 *
 * After a failover the period is longer, and it applies to every partition that arrives here before it ends. The reason is that a partition
 * may move a second time while the client still waits for the dead machine. The partition's third leader cannot tell that the partition
 * came from that machine.
 */
import type { Clock } from "../base/clock.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import { type StreamId, type StreamKey, streamKey } from "../storage/types.ts";
import type { Ownership, OwnershipChange } from "./ownership.ts";

/**
 * For this long after a partition has moved here, an unknown producer's batch must be retried if the producer may have sent an earlier
 * batch that has not arrived. That batch may have gone to the former leader. This is enough time for the producer to retry it here.
 */
const AFTER_MOVE_MS = 30_000;
/**
 * For this long after a failover, an unknown producer's batch must be retried if the producer may have sent an earlier batch that has
 * not arrived. The earlier batch may have gone to the dead machine, which sends no TCP reset. librdkafka waits 60 s for a response, and may
 * then spend 30 s trying to reconnect to that machine.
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
   * The monotonic time until which a new producer's first batch may still be at a former leader, for the partitions that this broker
   * already led at startup. The metadata does not say when they moved here, so they are treated as if they had just arrived.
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
