/**
 * Reads from Linux's sysfs whether a block device has a write cache, and how often the cache was flushed. That shows what a durable write
 * costs on the device. See the kernel's Documentation/ABI/stable/sysfs-block and Documentation/block/stat.rst.
 */
import { existsSync, readFileSync, statSync } from "node:fs";

export interface DeviceQueue {
  /**
   * The kind of the device's write cache, as sysfs names it. With "write back", the device has a volatile cache, which a durable write must
   * flush or bypass. With "write through", it has none.
   */
  readonly writeCache: string;
  /** True if the device supports forced unit access (FUA), which makes a single write durable without flushing the whole cache. */
  readonly hasFua: boolean;
  /** The number of cache flushes since the device was attached. It is undefined before Linux 5.5. */
  readonly flushes: number | undefined;
}

/** The index of the column "flush I/Os" in the device's `stat` file in sysfs. */
const FLUSHES = 15;

/** Reads the cache properties of the block device at `path`. Returns undefined for a regular file, or if /sys does not have them. */
export function readDeviceQueue(path: string): DeviceQueue | undefined {
  try {
    const found = statSync(path);
    if (!found.isBlockDevice()) return undefined;
    const [major, minor] = [(found.rdev >>> 8) & 0xfff, (found.rdev & 0xff) | ((found.rdev >>> 12) & 0xfff00)];
    const folder = `/sys/dev/block/${major}:${minor}`;
    // A disk partition has no queue of its own in sysfs, so the cache settings and the flush count come from its parent disk.
    const disk = existsSync(`${folder}/partition`) ? `${folder}/..` : folder;
    const read = (name: string): string => readFileSync(`${disk}/${name}`, "utf8").trim();
    const flushes = read("stat").split(/\s+/)[FLUSHES];
    return {
      writeCache: read("queue/write_cache"),
      hasFua: read("queue/fua") === "1",
      flushes: flushes === undefined ? undefined : Number(flushes),
    };
  } catch {
    return undefined;
  }
}

/** Describes the device's cache with the kernel's own names, for example "write_cache write back, fua 0". */
export function describeQueue({ writeCache, hasFua }: DeviceQueue): string {
  return `write_cache ${writeCache}, fua ${hasFua ? 1 : 0}`;
}

/**
 * Returns the average number of cache flushes per write between two readings of one device. Returns undefined if the kernel does not count
 * flushes, or if there were no writes.
 */
export function countFlushes(before: DeviceQueue | undefined, after: DeviceQueue | undefined, writes: number): number | undefined {
  if (before?.flushes === undefined || after?.flushes === undefined || writes === 0) return undefined;
  return (after.flushes - before.flushes) / writes;
}
