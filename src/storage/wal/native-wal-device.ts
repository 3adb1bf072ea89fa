/**
 * The WAL's disk: a file, a loop device or a raw block device, through the Rust addon (`native/addon.ts`). It turns the addon's error codes
 * into Troubles that name the path and a remedy.
 */
import { constants, mkdirSync, statSync } from "node:fs";
import { open } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { assert } from "../../base/assert.ts";
import { explainSandbox } from "../../base/system/unit-sandbox.ts";
import { Trouble, type TroubleOptions } from "../../base/trouble.ts";
import type { Addon, AddonError, DeviceInspection, NativeDevice, WriteMethod } from "../../native/addon.ts";
import { WAL_BLOCK_BYTES, type WalDevice } from "./wal-device.ts";

export interface OpenNativeWalOptions {
  readonly path: string;
  /**
   * What `path` must be: a regular file or a block device. The other kind is rejected, which catches a mistyped path. Undefined accepts
   * both.
   */
  readonly kind?: "file" | "block";
  /**
   * If the file is missing, it is created with this size, a multiple of WAL_BLOCK_BYTES. Its folder is created too. A block device ignores
   * this.
   */
  readonly createSizeBytes?: number;
  /** The most writes that may be in flight at once, from 1 to 64. */
  readonly writeDepth: number;
  /** How writes are sent to the kernel. The default is `auto`. With `aio`, opening fails if Linux AIO does not work on this machine. */
  readonly writeMethod?: WriteMethod;
  /** Opens the device without locking it and without write access, as `weir wal inspect` and `weir wal verify` need. */
  readonly readOnly?: boolean;
}

/**
 * Waits until the device responds, by reading its first block on another thread. It also resolves if the read fails.
 *
 * Call it before opening or inspecting the device, because those calls read on the event loop's thread. A hanging device would block that
 * thread, so the process would handle no signal and log nothing.
 */
export async function awaitWalDevice(addon: Pick<Addon, "mapRing">, path: string): Promise<void> {
  // O_NONBLOCK keeps the open call from blocking if the path is no device at all, but for example a named pipe.
  const openWith = (flags: number): ReturnType<typeof open> => open(path, constants.O_RDONLY | constants.O_NONBLOCK | flags);
  try {
    // Some file systems do not support O_DIRECT, so the file is then opened without it. The page cache may hide a hanging device from a
    // read, but `datasync` still reaches the device.
    await using file = await openWith(constants.O_DIRECT).catch(() => openWith(0));
    // Opening a WAL file syncs it on the event loop's thread, where a hang would freeze the process. So a sync is tried on another thread
    // first.
    await file.datasync();
    await file.read(addon.mapRing(WAL_BLOCK_BYTES), 0, WAL_BLOCK_BYTES, 0);
  } catch {
    // This function only waits until the device responds, so it ignores errors. The code that opens the device next gets the same error,
    // and reports it with advice for the operator.
  }
}

/**
 * Opens the WAL device, and locks it unless `readOnly` is set. On failure it throws a Trouble with one of these codes: wal-device-busy,
 * wal-device-mounted, wal-device-missing, wal-device-denied, wal-device-unsuitable, wal-device-full, wal-device-io, wal-aio-refused.
 */
export function openNativeWalDevice(addon: Addon, options: OpenNativeWalOptions): NativeWalDevice {
  const { path, kind, createSizeBytes, writeDepth, writeMethod = "auto", readOnly = false } = options;
  try {
    refuseOtherKind(path, kind);
    const create = createSizeBytes !== undefined && kind !== "block" && !readOnly;
    if (create) mkdirSync(dirname(path), { recursive: true });
    const size = create ? { createSizeBytes } : {};
    return new NativeWalDevice(path, addon.openDevice({ path, ...size, writeDepth, writeMethod, exclusive: !readOnly, readOnly }));
  } catch (error) {
    throw toTrouble(error, `${kind === undefined ? `WAL ${path}` : `wal=${kind}:${path}`} cannot be opened`, path);
  }
}

function refuseOtherKind(path: string, kind: "file" | "block" | undefined): void {
  const found = statSync(path, { throwIfNoEntry: false });
  if (kind === undefined || found === undefined) return;
  if (kind === "block" ? found.isBlockDevice() : found.isFile()) return;
  const expected = kind === "block" ? "a block device" : "a regular file";
  throw new Trouble({ ...unsuitable, message: `wal=${kind}:${path} cannot be opened: it is not ${expected}` });
}

/**
 * Reports what the WAL file or block device at `path` contains and who uses it, without opening it for writing. A missing path is no error.
 * Other failures throw the same errors as `openNativeWalDevice`.
 */
export function inspectWalDevice(addon: Addon, path: string): DeviceInspection {
  try {
    return addon.inspectDevice(path);
  } catch (error) {
    throw toTrouble(error, `WAL ${path} cannot be inspected`, path);
  }
}

export class NativeWalDevice implements WalDevice {
  readonly capacityBytes: number;
  readonly #device: NativeDevice;
  readonly #path: string;

  constructor(path: string, device: NativeDevice) {
    this.#path = path;
    this.#device = device;
    this.capacityBytes = device.capacityBytes - (device.capacityBytes % WAL_BLOCK_BYTES);
  }

  get description(): string {
    return `${this.#device.kind}:${this.#path} (${this.capacityBytes} bytes, ${this.#device.strategy})`;
  }

  async write(bytes: Uint8Array, deviceOffset: number): Promise<void> {
    assert(deviceOffset % WAL_BLOCK_BYTES === 0 && bytes.length % WAL_BLOCK_BYTES === 0, "unaligned write");
    assert(deviceOffset >= 0 && deviceOffset + bytes.length <= this.capacityBytes, "write beyond the device's end");
    try {
      await this.#device.write(bytes, deviceOffset);
    } catch (error) {
      throw toTrouble(error, `WAL ${this.#path}: a write of ${bytes.length} bytes at ${deviceOffset} failed`);
    }
  }

  async read(deviceOffset: number, lengthBytes: number): Promise<Uint8Array> {
    assert(deviceOffset >= 0 && deviceOffset + lengthBytes <= this.capacityBytes, "read beyond the device's end");
    if (lengthBytes === 0) return new Uint8Array(0);
    try {
      return await this.#device.read(deviceOffset, lengthBytes);
    } catch (error) {
      throw toTrouble(error, `WAL ${this.#path}: a read of ${lengthBytes} bytes at ${deviceOffset} failed`);
    }
  }

  async flush(): Promise<void> {
    try {
      await this.#device.flush();
    } catch (error) {
      throw toTrouble(error, `WAL ${this.#path}: a flush failed`);
    }
  }

  close(): Promise<void> {
    return this.#device.close();
  }
}

type Verdict = Pick<TroubleOptions, "code" | "retryable" | "exitCode" | "mayBeLate"> & { readonly remedy: string };

const missing: Verdict = {
  code: "wal-device-missing",
  retryable: false,
  exitCode: 2,
  mayBeLate: true,
  remedy: "check the path in `wal`, and that the volume is attached",
};
const unsuitable: Verdict = {
  code: "wal-device-unsuitable",
  retryable: false,
  exitCode: 2,
  remedy: "name a block device (wal=block:DEVICE) or a regular file (wal=file:PATH?size=SIZE)",
};
const busy: Verdict = {
  code: "wal-device-busy",
  retryable: true,
  exitCode: 1,
  remedy: "stop the other broker that has it, or give this one a WAL of its own",
};
const mounted: Verdict = {
  code: "wal-device-mounted",
  retryable: false,
  exitCode: 2,
  remedy: "unmount it and make sure that nobody needs what is on it, or name another device",
};
const denied: Verdict = {
  code: "wal-device-denied",
  retryable: false,
  exitCode: 1,
  remedy:
    "let this user read and write it (for a device: the group of its node, usually disk; " +
    "in a Kubernetes pod: device_ownership_from_security_context = true in the settings of containerd or CRI-O)",
};
const full: Verdict = {
  code: "wal-device-full",
  retryable: true,
  exitCode: 1,
  remedy: "free space on its file system, or name a smaller size in `wal`",
};
const noAio: Verdict = {
  code: "wal-aio-refused",
  retryable: false,
  exitCode: 2,
  remedy: "set wal.write.method=auto, which uses threads where Linux AIO does not work",
};
const failed: Verdict = { code: "wal-device-io", retryable: true, exitCode: 1, remedy: "look at the kernel log and the volume's health" };

const verdicts: Readonly<Record<string, Verdict>> = {
  LOCKED: busy,
  EBUSY: busy,
  MOUNTED: mounted,
  ENOENT: missing,
  ENOTDIR: missing,
  ENXIO: missing,
  ENODEV: missing,
  NOT_A_DEVICE: unsuitable,
  // A device that is too small may become usable later: a loop device or a network block device has size 0 until it is attached.
  TOO_SMALL: { ...unsuitable, mayBeLate: true },
  EISDIR: unsuitable,
  AIO_REFUSED: noAio,
  EACCES: denied,
  EPERM: denied,
  EROFS: denied,
  ENOSPC: full,
  EDQUOT: full,
  EFBIG: full,
};

/**
 * Converts an error of the native addon or of node:fs into the project's error type `Trouble`, with advice for the operator. An error
 * without a `code` is a bug, and is returned unchanged. `opened` is the WAL device's path, and is given only if opening it has failed.
 */
function toTrouble(error: unknown, what: string, opened?: string): unknown {
  if (error instanceof Trouble || !isCoded(error)) return error;
  const verdict = verdicts[error.code] ?? failed;
  const remedy = opened && explainSandbox(error.code, opened.startsWith("/dev/") ? opened : dirname(resolve(opened)));
  return new Trouble({ ...verdict, ...(remedy ? { remedy } : {}), message: `${what}: ${error.message}`, cause: error });
}

function isCoded(error: unknown): error is AddonError {
  return error instanceof Error && "code" in error && typeof error.code === "string";
}
