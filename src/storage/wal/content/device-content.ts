/**
 * Decides whether a device or a file holds a Weir WAL, nothing, or another program's data. All code that opens or formats a real WAL checks
 * this before it writes: the broker and its failover process (`broker/system-world.ts`), `weir wal`, and `weir doctor`.
 *
 * A WAL header alone does not prove that the device is Weir's. `fdisk` replaces only part of the first sector, so a former WAL's second
 * header copy stays intact.
 *
 * In every release, the first 64 KiB of a WAL hold two header copies and zeros. Another program's signature there was written after the WAL
 * was formatted, so the device now belongs to that program. If the device has a WAL header, a signature further in proves nothing. It may
 * be part of a record, or older than the WAL.
 */
import type { Crc32c } from "../../../base/crc32c.ts";
import { keepTrouble, mistake } from "../../../base/trouble.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "../wal-device.ts";
import { DATA_START_BLOCK, decodeHeader, HEADER_COPIES } from "../wal-format.ts";
import { findSignatureAtEnd, findSignatureAtStart } from "./signatures.ts";

export type DeviceContent =
  /** The device holds a WAL, because one of the header copies has Weir's magic bytes. `readHeader` finds out whether a copy is intact. */
  | { readonly kind: "wal" }
  /** The device has only zeros. `isTorn` is set for a file that also has a part of a WAL header, because its formatting was interrupted. */
  | { readonly kind: "blank"; readonly isTorn?: true }
  /** The device has data that is not recognized. A new encrypted volume looks like this, for example. */
  | { readonly kind: "unknown" }
  | { readonly kind: "foreign"; readonly name: string; readonly hasHeader: boolean };

type Readable = Pick<WalDevice, "capacityBytes" | "read">;

export const NOT_BLANK = "wal-device-not-blank";

const HEADERS_BYTES = HEADER_COPIES * WAL_BLOCK_BYTES;
const RESERVED_BYTES = DATA_START_BLOCK * WAL_BLOCK_BYTES;
/**
 * How many bytes at each end of a device are checked for other programs' data. Partition tables, file systems and volume managers write to
 * the first or the last MiB.
 */
const EDGE_BYTES = 1024 * 1024;

/**
 * Finds out what a device or file contains. If it has a WAL header, normally only its first 64 KiB are read. Otherwise a block device is
 * judged by its first and last MiB, and a file by all of its bytes. Rejects if the device cannot be read.
 */
export async function readDeviceContent(device: Readable, kind: "file" | "block", crc32c: Crc32c): Promise<DeviceContent> {
  const { reserved, copies } = await readReserved(device, crc32c);
  const hasHeader = copies.some((copy) => copy !== "blank");
  const name = findSignatureAtStart(reserved);
  if (name !== undefined) return { kind: "foreign", name, hasHeader };
  if (hasHeader) {
    // Formatting a WAL writes the second header copy first. So a file with only a damaged second copy may be the result of an interrupted
    // format.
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

/**
 * Throws the Trouble NOT_BLANK if the device has a WAL header, but another program has since written its own data there. `place` names the
 * device in the message.
 */
export function refuseOverwrittenWal(place: string, content: DeviceContent): void {
  if (content.kind !== "foreign" || !content.hasHeader) return;
  const remedy = "name another device; if only the WAL is needed, remove the other signature with `wipefs --all`";
  throw mistake(NOT_BLANK, `${place} has the header of a WAL, but it also holds ${content.name}`, remedy);
}

/** Throws the Trouble NOT_BLANK unless the device holds a WAL or only zeros. `place` names the device in the message. */
export function refuseOtherContent(place: string, content: DeviceContent): void {
  refuseOverwrittenWal(place, content);
  if (content.kind === "wal" || content.kind === "blank") return;
  const remedy = "name another one, or destroy its data with `weir wal format --force`, without --if-blank";
  throw mistake(NOT_BLANK, `${place} is not blank: it holds ${content.kind === "foreign" ? content.name : "data"}`, remedy);
}

/**
 * Throws the Trouble NOT_BLANK unless the device holds a WAL or may be new. A new block device may read as random bytes, so unrecognized
 * data is accepted there. A new file must be blank.
 */
export function refuseUnlessNewOrWal(place: string, content: DeviceContent, isFile: boolean): void {
  if (content.kind !== "unknown" || isFile) refuseOtherContent(place, content);
}

/**
 * Checks that a device that was just opened as a WAL does not hold another program's data. Rejects with the error NOT_BLANK if it does. Set
 * `willFormat` if the device is a file that will be formatted unless it has a WAL header. Without `willFormat`, the caller must itself
 * reject a device that has no header.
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

/**
 * Overwrites the first and last MiB of a device with zeros, before it is formatted by force. Otherwise udev would still recognize an old
 * RAID member or file system by a signature that the WAL has not overwritten yet.
 */
export async function eraseSignatures(device: WalDevice): Promise<void> {
  const zeros = new Uint8Array(Math.min(EDGE_BYTES, device.capacityBytes));
  await device.write(zeros, device.capacityBytes - zeros.length);
  await device.write(zeros, 0);
}

async function readReserved(device: Readable, crc32c: Crc32c) {
  // If the first 64 KiB cannot be read, only the two header copies are read. A bad sector in the unused blocks after them must not keep a
  // WAL from opening.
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

/**
 * Returns whether all bytes are zero. That is so if the first byte is zero and each byte equals the next, which one native comparison
 * checks.
 */
function isZero(bytes: Buffer): boolean {
  return bytes[0] === 0 && bytes.subarray(1).equals(bytes.subarray(0, -1));
}
