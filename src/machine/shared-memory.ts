/**
 * Keeps a broker's garbage from taking the memory that its takeover needs. The runtime collects as if the broker
 * had the whole limit to itself, and large arrays can stay until four fifths of it are used.
 */
import type { Clock, TimerHandle } from "../base/clock.ts";
import { tryReadFile } from "../base/system/try-read-file.ts";
import { getStatusBytes } from "./confined-process.ts";

export interface SharedMemory {
  /** What this process and its children may use together. */
  readonly limitBytes: number;
  readonly clock: Pick<Clock, "schedule">;
  readonly readBytes?: (processId: number | "self") => number;
  readonly collect?: () => void;
}

const CHECK_EVERY_MS = 100;
const CROWDED_SHARE = 3 / 4;
/** A collection pauses the broker, so the next one waits until the broker has grown by this share of the limit. */
const GROWTH_SHARE = 1 / 32;

function readPrivateBytes(processId: number | "self"): number {
  return getStatusBytes(tryReadFile(`/proc/${processId}/status`) ?? "", "RssAnon");
}

/** Collects this process's garbage whenever it is close to the limit together with the child `processId`, until `cancel` is called. */
export function shareMemoryWith(processId: number, memory: SharedMemory): Pick<TimerHandle, "cancel"> {
  const { limitBytes, clock, readBytes = readPrivateBytes, collect = () => Bun.gc(true) } = memory;
  let leastBytes = 0;
  const check = (): void => {
    const ownBytes = readBytes("self");
    leastBytes = Math.min(leastBytes, ownBytes);
    if (ownBytes + readBytes(processId) > CROWDED_SHARE * limitBytes && ownBytes - leastBytes > GROWTH_SHARE * limitBytes) {
      collect();
      leastBytes = readBytes("self");
    }
    timer = clock.schedule(CHECK_EVERY_MS, check);
  };
  let timer = clock.schedule(CHECK_EVERY_MS, check);
  return { cancel: () => timer.cancel() };
}
