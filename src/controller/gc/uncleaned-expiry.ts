/**
 * The records from before a log compaction are kept so that the compaction can be undone (`metadata/uncleaned.ts`). This class stops
 * keeping them after `replaced.object.retention.ms`, oldest first. Their objects can then be deleted. A wrong clock changes only how far
 * back a compacted topic can be restored.
 */

import { PeriodicTasks } from "../../base/periodic.ts";
import { TimeSlices } from "../../base/time-slices.ts";
import { Trouble } from "../../base/trouble.ts";
import type { UncleanedStep } from "../../metadata/entities.ts";
import type { Metrics } from "../../telemetry/telemetry.ts";
import type { UncleanedRelease } from "../changes.ts";
import type { SweepDependencies } from "./sweep-times.ts";

export interface UncleanedExpiryDependencies extends Pick<SweepDependencies, "log" | "channel" | "clock" | "onBug"> {
  readonly metrics: Metrics;
  readonly isActiveController: () => boolean;
  /** The pause between two checks whether the data that is kept to undo log compaction has expired. */
  readonly graceMs: number;
  readonly uncleanedRetentionMs: number;
}

/**
 * A partition keeps its offset ranges from before a log compaction, so that the compaction can be undone. This is the limit on how many of
 * them may be small (under 1 MiB), because each range takes memory in every broker. Without it, a partition that is compacted before its
 * small objects are merged would keep one range per upload. For 1,000 partitions that is 8.6 million ranges a day.
 * Ranges whose records are older than `replaced.object.retention.ms` do not count against the limit. They took memory before the compaction
 * too, and the first compaction of an old topic replaces all of them at once.
 */
const MAX_SMALL_RANGES = 1_000;
const SMALL_RANGE_BYTES = 1024 * 1024;
const RELEASES_PER_CHANGE = 100;

/**
 * Finds the newest log compaction of a partition that no longer needs to be undoable, so that the records it replaced can be dropped.
 * `steps` lists the partition's past compactions, oldest first. Returns undefined if none qualifies. A compaction qualifies in two cases:
 * - It ran at or before `sinceMs`.
 * - The later compactions already keep 1,000 or more recent offset ranges of under 1 MiB. This bounds the brokers' memory use.
 */
export function findLastExpired(steps: readonly UncleanedStep[], sinceMs: number): UncleanedStep | undefined {
  const countSmall = ({ ranges }: UncleanedStep): number =>
    ranges.filter(({ sizeBytes, maxTimestampMs }) => sizeBytes < SMALL_RANGE_BYTES && maxTimestampMs > sinceMs).length;
  let smallCount = steps.reduce((sum, step) => sum + countSmall(step), 0);
  let last: UncleanedStep | undefined;
  for (const step of steps) {
    smallCount -= countSmall(step);
    if (step.replacedAtMs > sinceMs && smallCount < MAX_SMALL_RANGES) break;
    last = step;
  }
  return last;
}

export class UncleanedExpiry {
  readonly #deps: UncleanedExpiryDependencies;
  readonly #tasks: PeriodicTasks;
  /**
   * True if the metadata has changed since the start of the last check for expired records. That check covers the records that are kept so
   * that a log compaction can be undone.
   */
  #hasChanged = true;
  #keptBytes = 0;

  constructor(dependencies: UncleanedExpiryDependencies) {
    this.#deps = dependencies;
    this.#tasks = new PeriodicTasks(dependencies);
    dependencies.metrics.observedGauge(
      "weir_compaction_uncleaned_bytes",
      "Batches of the whole cluster that log compaction has replaced and that are kept for weir topic restore-uncleaned, before Weir's compression.",
      () => this.#keptBytes,
    );
    const passes = this.#tasks.every(
      () => (this.#hasChanged || this.#keptBytes > 0 ? dependencies.graceMs : undefined),
      () => this.#pass(),
    );
    dependencies.log.onImage(() => {
      this.#hasChanged = true;
      passes.wake();
    });
  }

  close(): void {
    this.#tasks.close();
  }

  async #pass(): Promise<void> {
    const { channel, isActiveController } = this.#deps;
    this.#hasChanged = false;
    const releases = await this.#listExpired();
    try {
      while (releases.length > 0 && isActiveController() && !this.#tasks.isClosed) {
        await channel.submit({ kind: "release-uncleaned", releases: releases.splice(0, RELEASES_PER_CHANGE) });
      }
    } catch (error) {
      // A Trouble (an expected error) here means that the controller's request queue is full or closed. It can be ignored. The request only
      // drops expired data that was kept to undo log compaction, and the next periodic check sends it again.
      if (!(error instanceof Trouble)) throw error;
    }
  }

  async #listExpired(): Promise<UncleanedRelease[]> {
    const { log, clock, uncleanedRetentionMs } = this.#deps;
    const sinceMs = clock.earliestWallMs() - uncleanedRetentionMs;
    const slices = new TimeSlices(clock, "garbage collection of objects");
    const releases: UncleanedRelease[] = [];
    let keptBytes = 0;
    for (const { topicId, partitions } of log.image.topics()) {
      if (slices.isOver) await slices.next();
      for (const [partition, { uncleaned }] of partitions.entries()) {
        if (uncleaned === undefined) continue;
        for (const { ranges } of uncleaned) for (const { sizeBytes } of ranges) keptBytes += sizeBytes;
        const last = findLastExpired(uncleaned, sinceMs);
        if (last !== undefined) releases.push({ topicId, partition, lastSlot: last.slot });
        if (slices.isOver) await slices.next();
      }
    }
    this.#keptBytes = keptBytes;
    return releases;
  }
}
