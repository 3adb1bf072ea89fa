/**
 * Constructs the warning that the event loop is saturated while other CPU cores are idle. With `cluster.brokers=many`, `wire-balance.ts`
 * constructs it instead.
 */
import { PeriodicTasks } from "../base/periodic.ts";
import { SURVEY_EVERY_MS } from "../cluster/load/load-report.ts";
import { LOAD_WORK } from "../cluster/load/load-reporter.ts";
import { needsOwnDevice } from "../config/wal-kinds.ts";
import { IdleCores } from "../flow/idle-cores.ts";
import { LoopSaturation } from "../flow/loop-saturation.ts";
import type { FirstParts } from "./parts.ts";

type Parts = Pick<FirstParts, "config" | "world">;

export function makeIdleCores({ config, world }: Parts): IdleCores {
  const needsDevices = needsOwnDevice(config.wal);
  return new IdleCores({ ...world, brokerCount: config.getNumber("machine.brokers"), needsDevices });
}

/**
 * Constructs the warning about a saturated event loop for a broker with `cluster.brokers=one`. Returns undefined if the object store is in
 * memory, because the advice to run more brokers could not be followed.
 */
export function wireLoneSaturation(parts: Parts) {
  const { config, world } = parts;
  if (config.objectStore.keptIn === "memory") return undefined;
  const saturation = new LoopSaturation({ ...world, idleCores: makeIdleCores(parts) });
  const tasks = new PeriodicTasks(world, LOAD_WORK);
  return {
    getWarnings: (): readonly string[] => (saturation.warning === undefined ? [] : [saturation.warning]),
    start: () => void tasks.every(SURVEY_EVERY_MS, () => saturation.sample()),
    close: () => tasks.close(),
  };
}
