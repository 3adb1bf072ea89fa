/**
 * Deletes the rescued records (`rescue.ts`) of topics that are deleted for good. All others stay until an operator deletes them, because
 * they may be the only copy. The keys have only the topic's name, so a topic or a hidden fork of that name keeps them. So does
 * one that has its records from a topic of that name, as after an undeletion under another name.
 */
import type { Clock } from "../../base/clock.ts";
import { PeriodicTasks } from "../../base/periodic.ts";
import type { MetadataLog } from "../../metadata/log/metadata-log.ts";
import { SOURCE_NAMES } from "../../metadata/maps/topic-past.ts";
import { listWholeFolder, type ObjectStore } from "../../objectstore/object-store.ts";
import { RESCUED_PREFIX, tryParseRescuedTopic } from "../../storage/wal/sides/rescued-keys.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import { deletePaced, logDeletionTrouble } from "./paced-deletion.ts";
import { getFirstSweepPauseMs } from "./sweep-times.ts";

export interface RescuedSweepDependencies {
  readonly log: MetadataLog;
  /** The cluster's folder. */
  readonly store: ObjectStore;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly isInCharge: () => boolean;
  readonly sweepIntervalMs: number;
  readonly onBug: (error: unknown) => void;
}

export function sweepRescued(dependencies: RescuedSweepDependencies): { close(): void } {
  const { log, store, clock, logger, isInCharge, sweepIntervalMs } = dependencies;
  const tasks = new PeriodicTasks(dependencies);
  // A broker may live for less than an interval. An idle cluster makes no request.
  let pauseMs = getFirstSweepPauseMs(sweepIntervalMs);
  let sweptSlot: number | undefined;
  tasks.every(
    () => pauseMs,
    async (signal) => {
      const { slot } = log.image;
      pauseMs = sweepIntervalMs;
      if (!isInCharge() || slot === sweptSlot) return;
      const result = await deletePaced(listDeadKeys(dependencies), { store, clock, signal, mayGoOn: isInCharge });
      if (signal.aborted) return;
      if (result.trouble === undefined) sweptSlot = slot;
      // Most clusters have no such file, and a listing that fails is an outage that others report.
      if (result.keptCount > 0) logDeletionTrouble(logger, result, "rescued records of deleted topics");
      if (result.deletedCount > 0)
        logger.info("wal.swept", "rescued records of deleted topics were deleted", { count: result.deletedCount });
    },
  );
  return tasks;
}

async function* listDeadKeys({ log, store }: RescuedSweepDependencies): AsyncGenerator<readonly string[]> {
  for await (const objects of listWholeFolder(store, RESCUED_PREFIX)) {
    // An image from before the listing may not have a new topic yet.
    await log.readToEnd();
    const topics = [...log.image.topics(), ...log.image.hiddenTopics()];
    const names = new Set(topics.flatMap(({ name, topicId }) => [name, ...(SOURCE_NAMES.get(log.image, topicId) ?? [])]));
    const dead = objects.filter(({ key }) => {
      const topic = tryParseRescuedTopic(key);
      return topic !== undefined && !names.has(topic);
    });
    if (dead.length > 0) yield dead.map(({ key }) => key);
  }
}
