/**
 * When partitions came to this broker. A log is opened by its first request, which may come hours after the move. The guard for new
 * producers (`PartitionLog.expectsFirstBatches`) counts from the move.
 */
import type { Clock } from "../base/clock.ts";
import { type StreamId, type StreamKey, streamKey } from "../storage/types.ts";
import type { Ownership } from "./ownership.ts";
import { ARRIVAL_MS } from "./partition-log.ts";

export class Arrivals {
  readonly #startedMs: number;
  /** Oldest first. Those whose guard has ended are dropped at the next change. */
  readonly #recentMs = new Map<StreamKey, number>();

  constructor(ownership: Pick<Ownership, "onChange" | "termOf">, clock: Pick<Clock, "monotonicMs">) {
    this.#startedMs = clock.monotonicMs();
    ownership.onChange(({ gained, newTerm }) => {
      const nowMs = clock.monotonicMs();
      for (const [key, arrivedMs] of this.#recentMs) {
        if (nowMs < arrivedMs + ARRIVAL_MS) break;
        this.#recentMs.delete(key);
      }
      for (const id of [...gained, ...newTerm]) {
        // A partition of term 0 was created here.
        if (ownership.termOf(id.topicId, id.partition) === 0) continue;
        this.#recentMs.delete(streamKey(id));
        this.#recentMs.set(streamKey(id), nowMs);
      }
    });
  }

  /**
   * In boot time. A partition that came before this process started may have come just before, so it counts from the start. So does one
   * whose guard has ended, because the start is earlier still.
   */
  getOwnedSinceMs(id: StreamId): number {
    return this.#recentMs.get(streamKey(id)) ?? this.#startedMs;
  }
}
