/** Lets a topic accept records again if its deletion was given up, for example because the deleting broker died (`stopped-writes.ts`). */
import { PeriodicTasks } from "../../base/periodic.ts";
import { ignoreTrouble } from "../../base/trouble.ts";
import { ALL_STOPS, STOPPED_WRITES } from "../../metadata/undelete/stopped-writes.ts";
import type { HiddenExpiryDependencies } from "./hidden-expiry.ts";

/** A mark is removed by the second check that finds it. The pause is longer than a deletion waits for its last upload. */
const CHECK_EVERY_MS = 20_000;

export function expireStops(dependencies: HiddenExpiryDependencies): PeriodicTasks {
  const { log, channel, isActiveController } = dependencies;
  const tasks = new PeriodicTasks(dependencies, "garbage collection of objects");
  const getStops = () => STOPPED_WRITES.getTexts(log.image, ALL_STOPS);
  let seen: ReadonlyMap<string, string> = new Map();
  const checks = tasks.every(
    () => (getStops().size > 0 ? CHECK_EVERY_MS : undefined),
    async () => {
      const stale = [...getStops()].flatMap(([topicId, mark]) => (seen.get(topicId) === mark ? [[topicId, undefined] as const] : []));
      seen = getStops();
      if (stale.length === 0 || !isActiveController()) return;
      await channel.submit({ kind: "alter-configs", change: STOPPED_WRITES.change(log.image, ALL_STOPS, stale) }).catch(ignoreTrouble);
    },
  );
  log.onImage(() => checks.wake());
  return tasks;
}
