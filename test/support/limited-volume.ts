/**
 * A stand-in for a cloud volume: a loop device in memory, and a control group that limits the operations and bytes of the processes in it.
 * Needs root. The kernel limits reads and writes separately, where EBS has one budget for both. It also holds requests until the next
 * period of 100 ms begins.
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmdirSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { canUseLoopDevices, LoopDevice, setWriteCache } from "./loop-device.ts";

const GROUPS = "/sys/fs/cgroup/blkio";

export const canLimitVolumes = canUseLoopDevices && existsSync(join(GROUPS, "blkio.throttle.write_iops_device"));
export const noLimitedVolumes = "needs root, losetup and the blkio controller of cgroup v1";

export interface VolumeLimits {
  readonly iops: number;
  readonly bytesPerSecond: number;
}

export const GP3: VolumeLimits = { iops: 3000, bytesPerSecond: 125e6 };
/** The kernel takes 0 for no limit. */
export const UNLIMITED: VolumeLimits = { iops: 0, bytesPerSecond: 0 };

export class LimitedVolume {
  readonly #folder = mkdtempSync("/dev/shm/weir-volume-");
  readonly #group: string;
  readonly #ownsGroup: boolean;
  readonly #device: LoopDevice;

  /** With `beside`, the two volumes share a control group, so one process can be limited on both. Dispose of this one first. */
  constructor(sizeBytes: number, beside?: LimitedVolume) {
    this.#group = beside === undefined ? join(GROUPS, basename(this.#folder)) : beside.#group;
    this.#ownsGroup = beside === undefined;
    const device = LoopDevice.tryCreate(this.#folder, sizeBytes);
    if (device === undefined) throw new Error(noLimitedVolumes);
    this.#device = device;
    setWriteCache(device.path, "write through");
    // The first write into a hole of the file below waits for memory, which a volume does not.
    spawnSync("dd", ["if=/dev/zero", `of=${device.path}`, "bs=1M", "oflag=direct", "status=none", `count=${sizeBytes / 2 ** 20}`]);
    if (this.#ownsGroup) mkdirSync(this.#group);
  }

  get path(): string {
    return this.#device.path;
  }

  /** Put before a command, to run it within the limits. */
  get wrapper(): readonly string[] {
    return ["sh", "-c", 'echo $$ > "$0" && exec "$@"', join(this.#group, "cgroup.procs")];
  }

  limit(reads: VolumeLimits, writes = reads): void {
    const numbers = this.#readSys("dev");
    for (const [direction, { iops, bytesPerSecond }] of Object.entries({ read: reads, write: writes })) {
      writeFileSync(join(this.#group, `blkio.throttle.${direction}_iops_device`), `${numbers} ${iops}`);
      writeFileSync(join(this.#group, `blkio.throttle.${direction}_bps_device`), `${numbers} ${bytesPerSecond}`);
    }
  }

  /** Reads and writes together since the device was attached, as the kernel counts them. */
  readTotals(): { readonly operations: number; readonly bytes: number } {
    const [reads = 0, , readSectors = 0, , writes = 0, , writtenSectors = 0] = this.#readSys("stat").split(/\s+/).map(Number);
    return { operations: reads + writes, bytes: (readSectors + writtenSectors) * 512 };
  }

  /** The kernel's count of read requests since the device was attached, and their bytes. */
  readReads(): { readonly operations: number; readonly bytes: number } {
    const [operations = 0, , sectors = 0] = this.#readSys("stat").split(/\s+/).map(Number);
    return { operations, bytes: sectors * 512 };
  }

  /** After the processes in the group have ended. */
  [Symbol.dispose](): void {
    this.limit(UNLIMITED);
    if (this.#ownsGroup) rmdirSync(this.#group);
    this.#device[Symbol.dispose]();
    rmSync(this.#folder, { recursive: true });
  }

  #readSys(name: string): string {
    return readFileSync(`/sys/block/${basename(this.path)}/${name}`, "utf8").trim();
  }
}
