/** The file in which `weir doctor` measures the file system of a WAL, without touching the WAL. */
import { rmSync } from "node:fs";
import type { Random } from "../../base/random.ts";
import type { Addon } from "../../native/addon.ts";
import { type NativeWalDevice, type OpenNativeWalOptions, openNativeWalDevice } from "../../storage/wal/native-wal-device.ts";

/**
 * Creates a scratch file beside the WAL file. It gets a random name, so that no existing file is touched. It is unlinked at once, so that a
 * killed command leaves nothing behind.
 */
export function openScratchFile(
  addon: Addon,
  random: Random,
  besidePath: string,
  options: Omit<OpenNativeWalOptions, "path">,
): NativeWalDevice {
  const path = `${besidePath}.doctor-${Buffer.from(random.fillBytes(new Uint8Array(6))).toString("hex")}`;
  const device = openNativeWalDevice(addon, { ...options, path });
  rmSync(path, { force: true });
  return device;
}
