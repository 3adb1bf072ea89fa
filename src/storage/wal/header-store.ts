/**
 * Reads and writes the WAL's header. The device has two copies, which are overwritten alternately. Each write is durable before the next
 * begins, so a crash always leaves one intact copy.
 */
import type { Crc32c } from "../../base/crc32c.ts";
import { mistake, Trouble } from "../../base/trouble.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "./wal-device.ts";
import { decodeHeader, deviceBytesOf, encodeHeader, HEADER_COPIES, SIDES_HEADER_VERSION, type WalHeader } from "./wal-format.ts";

export type ReadHeaderResult =
  | {
      readonly kind: "valid";
      readonly header: WalHeader;
      /** True if one of the two header copies is damaged, so that `header` comes from the other one. */
      readonly oneCopyDamaged: boolean;
    }
  | { readonly kind: "blank" };

/**
 * Reads both copies of the WAL's header, and returns the newest intact one. The result is "blank" only if neither copy has Weir's magic
 * bytes. Rejects with Trouble "wal-newer-format" if a later version wrote either copy. Rejects with "wal-header-damaged" if a copy has the
 * magic bytes but neither is intact.
 */
export async function readHeader(device: Pick<WalDevice, "description" | "read">, crc32c: Crc32c): Promise<ReadHeaderResult> {
  const bytes = await device.read(0, HEADER_COPIES * WAL_BLOCK_BYTES);
  const copies = [];
  for (let copy = 0; copy < HEADER_COPIES; copy++) {
    copies.push(decodeHeader(bytes.subarray(copy * WAL_BLOCK_BYTES, (copy + 1) * WAL_BLOCK_BYTES), crc32c));
  }
  let newest: WalHeader | undefined;
  for (const copy of copies) {
    if (copy.kind === "newer") {
      throw newerFormat(device, `has format version ${copy.version}; this build reads up to ${SIDES_HEADER_VERSION}`);
    }
    if (copy.kind === "valid" && (newest === undefined || copy.header.generation > newest.generation)) newest = copy.header;
  }
  const oneCopyDamaged = copies.some((copy) => copy.kind === "damaged");
  if (newest !== undefined) return { kind: "valid", header: newest, oneCopyDamaged };
  if (!oneCopyDamaged) return { kind: "blank" };
  throw new Trouble({
    code: "wal-header-damaged",
    message: `WAL ${device.description}: both header copies are damaged`,
    remedy:
      "restore the volume from a copy; `weir wal inspect` shows what can still be read; formatting the volume deletes all records on it",
    retryable: false,
  });
}

export const DEVICE_TAKEN = "wal-device-taken";

/**
 * Checks that nobody else has opened the WAL since this broker did. Every opening raises the epoch in the header, also during a failover on
 * another machine. For example, this broker opened epoch 4 and now reads epoch 5, so it has lost the volume. Reads of a block device bypass
 * the page cache, so the header is never stale.
 *
 * Rejects with Trouble DEVICE_TAKEN if the volume is lost, or with the error of the read.
 */
export async function confirmHeader(
  device: Pick<WalDevice, "description" | "read">,
  crc32c: Crc32c,
  own: Pick<WalHeader, "walId" | "walEpoch">,
): Promise<void> {
  const read = await readHeader(device, crc32c);
  if (read.kind === "valid" && read.header.walId === own.walId && read.header.walEpoch === own.walEpoch) return;
  const found = read.kind === "valid" ? `epoch ${read.header.walEpoch} of WAL ${read.header.walId}` : "no WAL";
  throw new Trouble({
    code: DEVICE_TAKEN,
    message: `this broker has lost its volume: ${device.description} holds ${found}, not epoch ${own.walEpoch} of WAL ${own.walId}`,
    remedy: "If the volume was moved to another broker or evacuated, no action is needed. Never attach it to two machines at a time.",
    retryable: false,
    exitCode: 70,
  });
}

/** Builds the error for a device that ends before the data area that its header describes. */
export function deviceTooShort({ description, capacityBytes }: WalDevice, header: WalHeader): Trouble {
  const message = `WAL ${description} has ${capacityBytes} bytes; its header says ${deviceBytesOf(header)}`;
  return mistake("wal-device-too-small", message, "the volume was made smaller or copied only in part: attach the complete volume");
}

/** Builds the error for WAL data that a later release wrote. Such data is rejected, and never skipped or reported as damage. */
export function newerFormat(device: Pick<WalDevice, "description">, what: string): Trouble {
  return mistake("wal-newer-format", `WAL ${device.description} ${what}`, "run the version that wrote it, or a later one");
}

/**
 * Writes the WAL's header with its version counter (`generation`) raised by one, and returns it as written. The device holds two copies of
 * the header. Each call overwrites one of them, alternating between the two.
 */
export async function writeNextHeader(device: WalDevice, crc32c: Crc32c, header: WalHeader): Promise<WalHeader> {
  const next = { ...header, generation: header.generation + 1 };
  await device.write(encodeHeader(next, crc32c), (next.generation % HEADER_COPIES) * WAL_BLOCK_BYTES);
  return next;
}

/**
 * Writes both copies of the WAL's header, one after the other. Use it for changes that must survive the loss of one copy, such as which
 * broker owns the WAL, and the WAL's epoch.
 */
export async function writeBothHeaders(device: WalDevice, crc32c: Crc32c, header: WalHeader): Promise<WalHeader> {
  return writeNextHeader(device, crc32c, await writeNextHeader(device, crc32c, header));
}
