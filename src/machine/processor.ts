/** How much processor time this process may use, how much is left, and how busy its event loop is. */
import { availableParallelism } from "node:os";
import { tryReadFile } from "../base/system/try-read-file.ts";
import { readCoreLimit } from "../config/memory-limit.ts";

/** The unit of the times in /proc/stat, in milliseconds, on every architecture that Weir runs on. */
const TICK_MS = 10;

export interface Processor {
  /** Returns this broker's share of the cores that the process may use, which can be a fraction. */
  readCores(): number;
  /** Returns how long the event loop has run or waited for a core, or NaN if the kernel does not report it. */
  readBusyMs(): number;
  /** Processor time of all threads of this process. */
  readUsedMs(): number;
  /**
   * Returns the idle time of the cores that this process may run on, divided among the brokers of this machine. Returns NaN if the kernel
   * does not report it.
   */
  readIdleMs(): number;
}

export class SystemProcessor implements Processor {
  readonly #brokerCount: number;

  /** `brokerCount` is the value of `machine.brokers`. */
  constructor(brokerCount = 1) {
    this.#brokerCount = brokerCount;
  }

  readCores(): number {
    return readCoreLimit(tryReadFile, availableParallelism()) / this.#brokerCount;
  }

  /**
   * Returns how long the event loop has run or waited for a core. CPU time alone would hide a loop that a CPU quota or another process
   * holds back.
   */
  readBusyMs(): number {
    const [runningNs = Number.NaN, waitingNs = Number.NaN] = tryReadFile("/proc/thread-self/schedstat")?.split(" ").map(Number) ?? [];
    // A kernel that keeps no scheduler statistics shows zeros, so 0 means unknown.
    return runningNs === 0 ? Number.NaN : (runningNs + waitingNs) / 1e6;
  }

  readUsedMs(): number {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1_000;
  }

  readIdleMs(): number {
    return sumIdleMs(tryReadFile("/proc/stat") ?? "", tryReadFile("/proc/self/status") ?? "") / this.#brokerCount;
  }
}

/**
 * Returns the total idle time of the cores that this process may use, from the texts of /proc/stat and /proc/self/status. Time in I/O wait
 * counts as idle.
 */
export function sumIdleMs(stat: string, status: string): number {
  const allowed =
    /^Cpus_allowed_list:\s*(\S+)/m
      .exec(status)?.[1]
      ?.split(",")
      .map((range) => range.split("-").map(Number)) ?? [];
  let ticks = 0;
  for (const [, core, idle, waiting] of stat.matchAll(/^cpu(\d+) \d+ \d+ \d+ (\d+) (\d+)/gm)) {
    if (allowed.some((range) => Number(core) >= range[0]! && Number(core) <= range.at(-1)!)) ticks += Number(idle) + Number(waiting);
  }
  // Some sandboxes show only zeros in /proc/stat, so 0 means unknown.
  return ticks === 0 ? Number.NaN : ticks * TICK_MS;
}
