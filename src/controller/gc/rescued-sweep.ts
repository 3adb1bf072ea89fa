/**
 * Records that a failover has missed are saved under `rescued/` in the bucket (`rescue.ts`). This file deletes them when their topic is
 * permanently deleted. All other saved records stay until an operator deletes them, because they may be the only copy.
 *
 * The object keys contain only the topic's name, not its id. So the records stay while a topic of that name exists or can be undeleted.
 * They also stay while a clone of such a topic exists, for example after it was undeleted under another name.
 */
import { PeriodicTasks } from "../../base/periodic.ts";
import { SOURCE_NAMES } from "../../metadata/maps/topic-history.ts";
import { listWholeFolder } from "../../objectstore/object-store.ts";
import { RESCUED_PREFIX, tryParseRescuedTopic } from "../../storage/wal/sides/rescued-keys.ts";
import { deleteAtLimitedRate, logDeletionTrouble } from "./limited-deletion.ts";
import { getFirstSweepPauseMs, type SweepDependencies } from "./sweep-times.ts";

export function sweepRescued(dependencies: SweepDependencies): { close(): void } {
  const { log, store, clock, logger, isInCharge, sweepIntervalMs } = dependencies;
  const tasks = new PeriodicTasks(dependencies, "garbage collection of objects");
  // The search for rescued records of deleted topics first runs within seconds of the broker's start, so that even a short-lived broker
  // runs it. A later run is skipped if the metadata has not changed since the last successful one, because no topic can have been deleted.
  let pauseMs = getFirstSweepPauseMs(sweepIntervalMs);
  let sweptSlot: number | undefined;
  tasks.every(
    () => pauseMs,
    async (signal) => {
      const { slot } = log.image;
      pauseMs = sweepIntervalMs;
      if (!isInCharge() || slot === sweptSlot) return;
      const result = await deleteAtLimitedRate(listDeadKeys(dependencies), { store, clock, signal, mayGoOn: isInCharge });
      if (signal.aborted) return;
      if (result.trouble === undefined) sweptSlot = slot;
      // This cleanup logs a failed DELETE, but not a failed LIST. Other code already reports outages of the object store, and in most
      // clusters the LIST would find nothing to delete.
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
    // The metadata is refreshed after the LIST, so that it is at least as new as every listed object. Otherwise the objects of a topic that
    // was just created would look like those of a deleted topic, and would be deleted.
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
