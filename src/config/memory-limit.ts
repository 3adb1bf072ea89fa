/**
 * Finds how much memory and how many cores this process may use. Each is the lowest of the machine's capacity and the cgroup limits at all
 * levels. The default size of every buffer is derived from the memory limit, so that a broker in a small container survives any load.
 */
const CGROUP_ROOT = "/sys/fs/cgroup";
/** The memory that is assumed if no limit can be read. It is that of a small machine. */
const FALLBACK_BYTES = 1024 ** 3;

/** Returns the content of a small file, or undefined if it cannot be read. */
export type ReadTextFile = (path: string) => string | undefined;

export function readMemoryLimitBytes(readTextFile: ReadTextFile): number {
  const limits = [readMachineBytes(readTextFile)];
  for (const line of (readTextFile("/proc/self/cgroup") ?? "").split("\n")) {
    const [, controllers, path] = /^\d+:([^:]*):(.*)$/.exec(line) ?? [];
    if (path === undefined) continue;
    if (controllers === "") limits.push(leastAlong(readTextFile, CGROUP_ROOT, path, "memory.max"));
    else if (controllers?.split(",").includes("memory")) {
      limits.push(leastAlong(readTextFile, `${CGROUP_ROOT}/memory`, path, "memory.limit_in_bytes"));
    }
  }
  const least = Math.min(...limits);
  return Number.isFinite(least) ? least : FALLBACK_BYTES;
}

/** How many cores this process may keep busy: `machineCores`, or less by the quota of the cgroup (v2). */
export function readCoreLimit(readTextFile: ReadTextFile, machineCores: number): number {
  const path = /^0::(.*)$/m.exec(readTextFile("/proc/self/cgroup") ?? "")?.[1];
  const quotaOf = (text: string): number => {
    const [, quota, period] = /^(\d+) (\d+)$/.exec(text) ?? [];
    return quota === undefined ? Number.POSITIVE_INFINITY : Number(quota) / Number(period);
  };
  return path === undefined ? machineCores : Math.min(machineCores, leastAlong(readTextFile, CGROUP_ROOT, path, "cpu.max", quotaOf));
}

function readMachineBytes(readTextFile: ReadTextFile): number {
  const kilobytes = /^MemTotal:\s+(\d+) kB$/m.exec(readTextFile("/proc/meminfo") ?? "")?.[1];
  return kilobytes === undefined ? Number.POSITIVE_INFINITY : Number(kilobytes) * 1024;
}

/**
 * Returns the lowest limit of this process's cgroup and all its ancestors. Inside a container, the cgroup's `path` may not be visible. The
 * root directory then holds the limit of this process's cgroup.
 */
function leastAlong(readTextFile: ReadTextFile, root: string, path: string, file: string, parse = parseBytes): number {
  let least = Number.POSITIVE_INFINITY;
  const parts = path.split("/").filter((part) => part !== "" && part !== "..");
  for (let depth = parts.length; depth >= 0; depth--) {
    const text = readTextFile([root, ...parts.slice(0, depth), file].join("/"))?.trim();
    if (text !== undefined) least = Math.min(least, parse(text));
  }
  return least;
}

/** Parses a cgroup's memory limit. Anything but a number, such as "max", means no limit. */
const parseBytes = (text: string): number => (/^\d+$/.test(text) ? Number(text) : Number.POSITIVE_INFINITY);
