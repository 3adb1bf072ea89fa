/**
 * Deletes the records that were saved after a failover (`rescue.ts`) when their topics are deleted for good. All others stay until an
 * operator deletes them, because they may be the only copy. The keys have only the topic's name, so a topic or a hidden fork of that name
 * keeps them. So does one that has its records from a topic of that name, as after an undeletion under another name.
 */
import { PeriodicTasks } from "../../base/periodic.ts";
import { SOURCE_NAMES } from "../../metadata/maps/topic-history.ts";
import { listWholeFolder } from "../../objectstore/object-store.ts";
import { RESCUED_PREFIX, tryParseRescuedTopic } from "../../storage/wal/sides/rescued-keys.ts";
import { deletePaced, logDeletionTrouble } from "./paced-deletion.ts";
import { getFirstSweepPauseMs, type SweepDependencies } from "./sweep-times.ts";

export function sweepRescued(dependencies: SweepDependencies): { close(): void } {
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
        logger.info("wal.swept", "records that were saved below rescued/ after a failover were deleted, because their topics are deleted", {
          count: result.deletedCount,
        });
    },
  );
  return tasks;
}

async function* listDeadKeys({ log, store }: SweepDependencies): AsyncGenerator<readonly string[]> {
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
