import { expect, test } from "bun:test";
import { findMemoryAt, isOnHiddenLayer, type StorageFiles } from "../../../src/machine/memory-storage.ts";

/** The mount point, its device, and what follows the dash. The parent is the root, unless a fourth entry has its index. */
const MOUNTS: readonly (readonly [string, string, string, number?])[] = [
  ["/run", "0:20", "tmpfs tmpfs rw"],
  ["/run/disk", "8:1", "ext4 /dev/sda1 rw", 0],
  ["/my\\040ram", "0:21", "ramfs none rw"],
  ["/covered/below", "8:1", "ext4 /dev/sda1 rw"],
  ["/covered", "0:22", "tmpfs tmpfs rw"],
  ["/zram", "252:0", "ext4 /dev/zram0 rw"],
  ["/btrfs", "0:30", "btrfs /dev/zram0 rw"],
  ["/lvm", "253:0", "xfs /dev/mapper/wal rw"],
  ["/live", "0:31", "overlay overlay rw,lowerdir=/usr,upperdir=/run/upper,workdir=/run/work"],
  ["/kept", "0:32", "overlay overlay rw,lowerdir=/run,upperdir=/upper,workdir=/work"],
  ["/container", "0:33", "overlay overlay rw,lowerdir=/usr,upperdir=/run/of-host/upper,workdir=/run/of-host/work"],
];
const DEVICES: Readonly<Record<string, string>> = {
  "8:1": "sda/sda1",
  "252:0": "zram0",
  "1:1": "ram0/ram0p1",
  "7:0": "loop0",
  "7:1": "loop1",
  "7:2": "loop2",
  "253:0": "dm-0",
};
const TEXTS: Readonly<Record<string, string>> = {
  "/proc/self/mountinfo": [
    ...MOUNTS.map(([point, device, rest, parent = 90], id) => `${id} ${parent} ${device} / ${point} rw shared:1 - ${rest}`),
    "90 99 8:1 / / rw - ext4 /dev/sda1 rw\n",
  ].join("\n"),
  "/sys/block/sda/sda1/partition": "1\n",
  "/sys/block/ram0/ram0p1/partition": "1\n",
  "/sys/block/loop0/loop/backing_file": "/run/image (deleted)\n",
  "/sys/block/loop1/loop/backing_file": "/image\n",
  "/sys/block/loop2/loop/backing_file": "/run/of-host/image\n",
};
const LINKS = new Map([
  ...Object.entries(DEVICES).map(([number, folder]) => [`/sys/dev/block/${number}`, `/sys/block/${folder}`] as const),
  ["/sys/block/dm-0/slaves/loop0", "/sys/block/loop0"],
  ["/link", "/run"],
]);
const FILES: StorageFiles = {
  tryRead: (path) => TEXTS[path],
  tryResolve: (path) => LINKS.get(path) ?? (/^\/sys|of-host|\/wal$/.test(path) ? undefined : path),
  list: (folder) => (folder === "/sys/block/dm-0/slaves" ? ["loop0"] : []),
  findDevice: (path) => Object.keys(DEVICES).find((number) => path === `/dev/${DEVICES[number]?.split("/").at(-1)}`),
};

test.each([
  ["/var/wal", undefined],
  ["/run/wal", "tmpfs"],
  ["/running/wal", undefined],
  ["/run/disk/wal", undefined],
  ["/link/wal", "tmpfs"],
  ["/my ram/wal", "ramfs"],
  ["/covered/below/wal", "tmpfs"],
  ["/zram/wal", "zram"],
  ["/btrfs/wal", "zram"],
  ["/lvm/wal", "a volume on a loop device on tmpfs"],
  ["/live/wal", "an overlay on tmpfs"],
  ["/kept/wal", undefined],
  ["/container/wal", undefined],
  ["/dev/sda1", undefined],
  ["/dev/ram0p1", "a RAM disk"],
  ["/dev/loop0", "a loop device on tmpfs"],
  ["/dev/loop1", undefined],
  ["/dev/loop2", undefined],
])("%s is in the memory of %p", (path, name) => {
  expect(findMemoryAt(path, FILES)).toBe(name);
});

test("only an overlay whose upper folder cannot be seen is a hidden layer", () => {
  expect(["/container/wal", "/live/wal", "/var/wal"].map((path) => isOnHiddenLayer(path, FILES))).toEqual([true, false, false]);
});
