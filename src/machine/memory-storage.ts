/**
 * Finds out whether a file, a folder or a block device is kept in memory, where a flush succeeds and a power cut still loses everything.
 * It follows overlays, loop devices, partitions, LVM and RAID down to what stores the bytes. See proc_pid_mountinfo(5), and the kernel's
 * Documentation/ABI/stable/sysfs-block.
 *
 * A layer that this process cannot see, such as the upper folder of a container's overlay, does not count as memory.
 */
import { existsSync, readdirSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import { tryReadFile } from "../base/system/try-read-file.ts";
import type { Config } from "../config/config.ts";
import { getWalKind } from "../config/wal-kinds.ts";

/**
 * The kind of memory that holds the WAL and the object store's directory, such as "tmpfs" or "a loop device on tmpfs". A field is undefined
 * if that storage is not in memory, or has no path.
 */
export interface MemoryStorage {
  readonly wal?: string | undefined;
  readonly store?: string | undefined;
}

/** The access to the file system that is needed to find out whether a path is kept in memory. */
export interface StorageFiles {
  tryRead(path: string): string | undefined;
  /** Resolves symbolic links. Returns undefined if the path does not exist. */
  tryResolve(path: string): string | undefined;
  list(folder: string): readonly string[];
  /** Returns "MAJOR:MINOR", or undefined if the path is not a block device. */
  findDevice(path: string): string | undefined;
}

interface Mount {
  readonly id: string;
  readonly parentId: string;
  readonly device: string;
  readonly point: string;
  readonly type: string;
  readonly source: string;
  readonly options: readonly string[];
}

const MEMORY_FILE_SYSTEMS = ["tmpfs", "ramfs", "devtmpfs", "hugetlbfs", "rootfs"];
/**
 * The maximum number of stacked storage layers to follow, such as overlays and loop devices. It prevents an endless loop: a layer may name
 * a path on the host, which inside a container can resolve to that same layer.
 */
const MOST_LAYERS = 8;

const SYSTEM: StorageFiles = {
  tryRead: tryReadFile,
  tryResolve: (path) => (existsSync(path) ? realpathSync(path) : undefined),
  list: (folder) => (existsSync(folder) ? readdirSync(folder) : []),
  findDevice(path) {
    const found = statSync(path);
    return found.isBlockDevice() ? `${(found.rdev >>> 8) & 0xfff}:${(found.rdev & 0xff) | ((found.rdev >>> 12) & 0xfff00)}` : undefined;
  },
};

export function findMemoryStorage({ wal, objectStore }: Pick<Config, "wal" | "objectStore">): MemoryStorage {
  const { path } = getWalKind(wal);
  return { wal: path && findMemoryAt(path), store: objectStore.keptIn === "directory" ? findMemoryAt(objectStore.logDir) : undefined };
}

/**
 * Returns the kind of memory that holds the path, such as "tmpfs", or undefined if it is not in memory. A file that does not exist yet is
 * judged by the nearest folder that does. It never throws.
 */
export function findMemoryAt(path: string, files = SYSTEM): string | undefined {
  try {
    const real = resolveNearest(path, files);
    const device = files.findDevice(real);
    return device === undefined ? searchPath(real, files, MOST_LAYERS) : searchDevice(`/sys/dev/block/${device}`, files, MOST_LAYERS);
  } catch {
    return undefined;
  }
}

/** Whether the path is on an overlay whose upper folder this process cannot see, as a container's own files are. */
export function isOnHiddenLayer(path: string, files = SYSTEM): boolean {
  const mount = findMount(resolveNearest(path, files), files);
  return mount?.type === "overlay" && findUpperFolder(mount, files) === undefined;
}

function resolveNearest(path: string, files: StorageFiles): string {
  const whole = resolve(path);
  return files.tryResolve(whole) ?? (whole === "/" ? whole : resolveNearest(dirname(whole), files));
}

function searchPath(path: string, files: StorageFiles, layersLeft: number): string | undefined {
  const mount = layersLeft === 0 ? undefined : findMount(path, files);
  if (mount === undefined) return undefined;
  if (MEMORY_FILE_SYSTEMS.includes(mount.type)) return mount.type;
  if (mount.type === "overlay") {
    const upper = findUpperFolder(mount, files);
    return stack("an overlay", upper && searchPath(upper, files, layersLeft - 1));
  }
  // Btrfs reports an anonymous device number (major 0) for its mounts. The real disk is then found from the mount's source.
  const isAnonymous = mount.device.startsWith("0:") && mount.source.startsWith("/dev/") && files.tryResolve(mount.source) !== undefined;
  return searchDevice(`/sys/dev/block/${isAnonymous ? files.findDevice(mount.source) : mount.device}`, files, layersLeft - 1);
}

/** Returns the kind of memory that holds a block device, if any. `link` leads to the device's folder in sysfs. */
function searchDevice(link: string, files: StorageFiles, layersLeft: number): string | undefined {
  const folder = layersLeft === 0 ? undefined : files.tryResolve(link);
  if (folder === undefined) return undefined;
  const disk = files.tryRead(`${folder}/partition`) === undefined ? folder : dirname(folder);
  if (/^zram\d+$/.test(basename(disk))) return "zram";
  if (/^ram\d+$/.test(basename(disk))) return "a RAM disk";
  const backing = files.tryRead(`${disk}/loop/backing_file`)?.replace(/(?: \(deleted\))?\n$/, "");
  if (backing !== undefined) {
    const device = backing.startsWith("/dev/") && files.tryResolve(backing) !== undefined ? files.findDevice(backing) : undefined;
    if (device !== undefined) return stack("a loop device", searchDevice(`/sys/dev/block/${device}`, files, layersLeft - 1));
    const below = searchPath(backing, files, layersLeft - 1);
    // The backing file's path may belong to another mount namespace. So the result counts only if this process can see the file's folder.
    return stack("a loop device", below && files.tryResolve(dirname(backing)) && below);
  }
  const parts = files.list(`${disk}/slaves`).map((name) => searchDevice(`${disk}/slaves/${name}`, files, layersLeft - 1));
  return stack("a volume", parts.find(Boolean));
}

const stack = (layer: string, below: string | undefined): string | undefined => below && `${layer} on ${below}`;

function findUpperFolder({ options }: Mount, files: StorageFiles): string | undefined {
  const path = options.find((option) => option.startsWith("upperdir=/"))?.slice("upperdir=".length);
  return path && files.tryResolve(path);
}

/**
 * Returns the mount that holds the path. The search descends from the root, because a mount hides those that were made earlier below its
 * folder.
 */
function findMount(path: string, files: StorageFiles): Mount | undefined {
  const above = readMounts(files)
    .filter(({ point }) => point === "/" || `${path}/`.startsWith(`${point}/`))
    .sort((left, right) => left.point.length - right.point.length);
  const findChild = (parent: Mount) => above.find((mount) => mount !== parent && mount.parentId === parent.id);
  let mount = above.find((each) => !above.some((other) => other !== each && other.id === each.parentId));
  for (let child = mount; child !== undefined; child = findChild(child)) mount = child;
  return mount;
}

function readMounts(files: StorageFiles): readonly Mount[] {
  const decode = (text: string): string => text.replace(/\\([0-7]{3})/g, (_, octal) => String.fromCharCode(Number.parseInt(octal, 8)));
  return (files.tryRead("/proc/self/mountinfo") ?? "").split("\n").flatMap((line) => {
    const [before = "", after] = line.split(" - ");
    if (after === undefined) return [];
    const [id = "", parentId = "", device = "", , point = ""] = before.split(" ");
    const [type = "", source = "", options = ""] = after.split(" ");
    return { id, parentId, device, point: decode(point), type, source: decode(source), options: options.split(",").map(decode) };
  });
}

/** Returns the warning that `subject` is stored in memory. `memory` is the kind of memory, as `findMemoryAt` returns it. */
export const describeMemoryRisk = (subject: string, memory: string): string =>
  `${subject} is in memory (${memory}), so a reboot or a power cut empties it`;
