/**
 * Decides whether a device or a file is Weir's. Every path that opens or formats a real WAL asks here before it writes: the broker and its
 * evacuator (`broker/system-world.ts`), `weir wal`, and `weir doctor`.
 *
 * A header alone does not prove it. `fdisk` replaces only part of the first sector, so a former WAL's second header copy stays intact.
 *
 * The first 64 KiB of a WAL hold two header copies and zeros, in every release. A signature there was written after the format, so the
 * device is somebody else's. A signature beyond them proves nothing beside a header. It may be part of a record, or older than the format.
 */
import type { Crc32c } from "../../../base/crc32c.ts";
import { keepTrouble, mistake } from "../../../base/trouble.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "../wal-device.ts";
import { DATA_START_BLOCK, decodeHeader, HEADER_COPIES } from "../wal-format.ts";
import { findSignatureAtEnd, findSignatureAtStart } from "./signatures.ts";

export type DeviceContent =
  /** A header copy has Weir's magic bytes. `readHeader` says whether one is intact. */
  | { readonly kind: "wal" }
  /** `isTorn`: a file has only zeros and a part of the first header that a format writes. */
  | { readonly kind: "blank"; readonly isTorn?: true }
  /** Bytes of no known kind, as a new encrypted volume has. */
  | { readonly kind: "unknown" }
  | { readonly kind: "foreign"; readonly name: string; readonly hasHeader: boolean };

type Readable = Pick<WalDevice, "capacityBytes" | "read">;

export const NOT_BLANK = "wal-device-not-blank";

const HEADERS_BYTES = HEADER_COPIES * WAL_BLOCK_BYTES;
const RESERVED_BYTES = DATA_START_BLOCK * WAL_BLOCK_BYTES;
/** Partition tables, file systems and volume managers write to the first or the last MiB. */
const EDGE_BYTES = 1024 * 1024;

/**
 * Reads 64 KiB of a WAL. Without a header, a block device is judged by its first and last MiB, and a file by all of its bytes. Rejects if
 * the device cannot be read.
 */
export async function readDeviceContent(device: Readable, kind: "file" | "block", crc32c: Crc32c): Promise<DeviceContent> {
  const { reserved, copies } = await readReserved(device, crc32c);
  const hasHeader = copies.some((copy) => copy !== "blank");
  const name = findSignatureAtStart(reserved);
  if (name !== undefined) return { kind: "foreign", name, hasHeader };
  if (hasHeader) {
    // A format writes the second copy first.
    const mayBeTorn = kind === "file" && copies[1] === "damaged" && isZero(reserved.subarray(0, WAL_BLOCK_BYTES));
    return mayBeTorn && (await isZeroFrom(device, HEADERS_BYTES)) ? { kind: "blank", isTorn: true } : { kind: "wal" };
  }
  const start = await readUpTo(device, 0, EDGE_BYTES);
  const end = await readUpTo(device, Math.max(0, device.capacityBytes - EDGE_BYTES), EDGE_BYTES);
  const further = findSignatureAtStart(start) ?? findSignatureAtEnd(end, device.capacityBytes);
  if (further !== undefined) return { kind: "foreign", name: further, hasHeader };
  const isBlank = isZero(start) && isZero(end) && (kind === "block" || (await isZeroFrom(device, EDGE_BYTES)));
  return { kind: isBlank ? "blank" : "unknown" };
}

/** Throws Trouble NOT_BLANK if another program's data lies over a former WAL. `place` names the device. */
export function refuseOverwrittenWal(place: string, content: DeviceContent): void {
  if (content.kind !== "foreign" || !content.hasHeader) return;
  const remedy = "name another device; if only the WAL is needed, remove the other signature with `wipefs --all`";
  throw mistake(NOT_BLANK, `${place} has the header of a WAL, but it also holds ${content.name}`, remedy);
}

/** Throws Trouble NOT_BLANK unless the content is a WAL or blank. */
export function refuseOtherContent(place: string, content: DeviceContent): void {
  refuseOverwrittenWal(place, content);
  if (content.kind === "wal" || content.kind === "blank") return;
  const remedy = "name another one, or destroy its data with `weir wal format --force`, without --if-blank";
  throw mistake(NOT_BLANK, `${place} is not blank: it holds ${content.kind === "foreign" ? content.name : "data"}`, remedy);
}

/** As `refuseOtherContent`, but a block device may hold unknown data. A new volume may read as random bytes, and a new file never does. */
export function refuseUnlessNewOrWal(place: string, content: DeviceContent, isFile: boolean): void {
  if (content.kind !== "unknown" || isFile) refuseOtherContent(place, content);
}

/**
 * Checks a device that was just opened to be used as a WAL. Rejects with Trouble NOT_BLANK. `willFormat`: it is a file that the caller
 * formats if it has no header. Any other caller rejects a device without a header itself.
 */
export async function admitDevice(device: WalDevice, place: string, willFormat: boolean, crc32c: Crc32c): Promise<void> {
  if (!willFormat) {
    const { reserved, copies } = await readReserved(device, crc32c);
    const name = findSignatureAtStart(reserved);
    if (name !== undefined) refuseOverwrittenWal(place, { kind: "foreign", name, hasHeader: copies.some((copy) => copy !== "blank") });
    return;
  }
  const content = await readDeviceContent(device, "file", crc32c);
  refuseOtherContent(place, content);
  if (content.kind === "blank" && content.isTorn) await device.write(new Uint8Array(WAL_BLOCK_BYTES), WAL_BLOCK_BYTES);
}

/** For a forced format. Otherwise udev would still find a RAID member or a file system by a signature that the WAL has not yet reached. */
export async function eraseSignatures(device: WalDevice): Promise<void> {
  const zeros = new Uint8Array(Math.min(EDGE_BYTES, device.capacityBytes));
  await device.write(zeros, device.capacityBytes - zeros.length);
  await device.write(zeros, 0);
}

async function readReserved(device: Readable, crc32c: Crc32c) {
  // A bad sector in the blocks behind the header must not keep a WAL from opening.
  const reserved = await readUpTo(device, 0, RESERVED_BYTES).catch((error: unknown) => {
    keepTrouble(error);
    return readUpTo(device, 0, HEADERS_BYTES);
  });
  const copies = [0, WAL_BLOCK_BYTES].map((at) => decodeHeader(reserved.subarray(at, at + WAL_BLOCK_BYTES), crc32c).kind);
  return { reserved, copies };
}

async function readUpTo(device: Readable, offset: number, mostBytes: number): Promise<Buffer> {
  const bytes = await device.read(offset, Math.min(mostBytes, device.capacityBytes - offset));
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

async function isZeroFrom(device: Readable, offset: number): Promise<boolean> {
  for (let at = offset; at < device.capacityBytes; at += EDGE_BYTES) if (!isZero(await readUpTo(device, at, EDGE_BYTES))) return false;
  return true;
}

/** If the first byte is zero and each byte equals the next, all are zero. */
function isZero(bytes: Buffer): boolean {
  return bytes[0] === 0 && bytes.subarray(1).equals(bytes.subarray(0, -1));
}
