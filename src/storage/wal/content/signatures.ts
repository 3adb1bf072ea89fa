/**
 * Recognizes other programs' data by the magic bytes at the start or the end of a device.
 *
 * A damaged WAL header may hold any bytes, and must not match by chance. So a magic number of only two bytes counts only if the fields
 * around it are plausible too.
 */

type Signature = readonly [name: string, offset: number, magic: string, isPlausible?: (bytes: Buffer) => boolean];

const MD_RAID = "\xfc\x4e\x2b\xa9";
const MBR_ENTRIES = [446, 462, 478, 494];

/**
 * The signatures to look for at the start of a device. The first match counts. The MBR partition table comes last, because the boot sectors
 * of several file systems end with the same magic bytes.
 */
const AT_START: readonly Signature[] = [
  ["ext4", 0x438, "\x53\xef", (bytes) => bytes.readUInt32LE(0x418) <= 6 && bytes.readUInt32LE(0x44c) <= 1],
  ["xfs", 0, "XFSB"],
  ["btrfs", 0x1_0040, "_BHRfS_M"],
  ["f2fs", 0x400, "\x10\x20\xf5\xf2"],
  ["erofs", 0x400, "\xe2\xe1\xf5\xe0"],
  ["squashfs", 0, "hsqs"],
  ["iso9660", 0x8001, "CD001"],
  ["udf", 0x8001, "BEA01"],
  ["ntfs", 3, "NTFS    "],
  ["exfat", 3, "EXFAT   "],
  ["vfat", 0x36, "FAT1"],
  ["vfat", 0x52, "FAT32"],
  ["ocfs2", 0x2000, "OCFSV2"],
  ["gfs2", 0x1_0000, "\x01\x16\x19\x70"],
  ["ZFS", 0x4014, "\0\0\0\x07version"],
  ["Ceph BlueStore", 0, "bluestore block device"],
  ["bcache", 0x1018, "\xc6\x85\x73\xf6"],
  ...[0, 1, 2, 3].map((sector): Signature => ["LVM", 512 * sector + 24, "LVM2 001"]),
  ["LUKS", 0, "LUKS\xba\xbe"],
  ["LUKS", 0x4000, "SKUL\xba\xbe"],
  ["BitLocker", 3, "-FVE-FS-"],
  ["md RAID", 0, MD_RAID],
  ["md RAID", 0x1000, MD_RAID],
  // The magic bytes of a swap area are at the end of its first memory page, whose size depends on the CPU.
  ...[4096, 16_384, 65_536].flatMap((page) => ["SWAPSPACE2", "S1SUSPEND"].map((magic): Signature => ["swap", page - 10, magic])),
  ["a qcow2 image", 0, "QFI\xfb"],
  ["a VMDK image", 0, "KDMV"],
  ["a VHDX image", 0, "vhdxfile"],
  ["a VHD image", 0, "conectix"],
  ["a VDI image", 0x40, "\x7f\x10\xda\xbe"],
  ["partition table", 0x200, "EFI PART"],
  ["partition table", 0x1000, "EFI PART"],
  ["partition table", 510, "\x55\xaa", (bytes) => MBR_ENTRIES.every((entry) => (bytes.readUInt8(entry) & 0x7f) === 0)],
];

/** Lists the signatures to look for at the end of a device. Their offsets are counted backwards from the device's end. */
function listAtEnd(capacityBytes: number): readonly Signature[] {
  return [
    ["md RAID", 8192, MD_RAID],
    ["md RAID", 65_536 + (capacityBytes % 65_536), MD_RAID],
    ["Intel RAID", 1024, "Intel Raid ISM Cfg Sig. "],
    ["DDF RAID", 512, "\xde\x11\xde\x11"],
    ["partition table", 512, "EFI PART"],
    ["partition table", 4096, "EFI PART"],
    ["a VHD image", 512, "conectix"],
  ];
}

function hasMagic(bytes: Buffer, at: number, magic: string): boolean {
  return at >= 0 && bytes.toString("latin1", at, at + magic.length) === magic;
}

/**
 * Returns the name of the file system or other format whose signature is in `start`, or undefined if there is none. `start` has the first
 * bytes of a device, at least 4 KiB. Signatures beyond it are not found.
 */
export function findSignatureAtStart(start: Buffer): string | undefined {
  return AT_START.find(([, offset, magic, isPlausible]) => hasMagic(start, offset, magic) && (isPlausible?.(start) ?? true))?.[0];
}

/**
 * Returns the name of the RAID or other format whose signature is in `end`, or undefined if there is none. `end` has the last bytes of a
 * device of the size `capacityBytes`.
 */
export function findSignatureAtEnd(end: Buffer, capacityBytes: number): string | undefined {
  return listAtEnd(capacityBytes).find(([, offset, magic]) => hasMagic(end, end.length - offset, magic))?.[0];
}
