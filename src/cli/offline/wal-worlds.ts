/** The real devices, clock and checksums that `weir wal` uses without a broker. Tests replace them. */
import { statSync, unlinkSync } from "node:fs";
import { dirname } from "node:path";
import { SystemClock } from "../../base/system/system-clock.ts";
import { SystemRandom } from "../../base/system/system-random.ts";
import { WAL_WRITE_DEPTH } from "../../broker/system-world.ts";
import { findMemoryAt } from "../../machine/memory-storage.ts";
import { loadAddon } from "../../native/load-addon.ts";
import { readDeviceQueue } from "../../storage/wal/device-queue.ts";
import { HangWatch } from "../../storage/wal/hang-watch.ts";
import { awaitWalDevice, inspectWalDevice, openNativeWalDevice } from "../../storage/wal/native-wal-device.ts";
import { StructuredLogger } from "../../telemetry/logger.ts";
import { writeLine } from "../terminal.ts";
import type { WalBenchWorld } from "./wal-bench.ts";
import type { WalCommandWorld } from "./wal-command.ts";

export function makeWalCommandWorld(): WalCommandWorld {
  const addon = loadAddon();
  const clock = new SystemClock();
  const logger = new StructuredLogger({ clock, level: "warn", format: "text", write: (line, level) => writeLine(2, line, level) });
  const hangs = new HangWatch({ clock, logger });
  return {
    awaitDevice: (path) => hangs.track("open", () => awaitWalDevice(addon, path)),
    inspectDevice: (path) => inspectWalDevice(addon, path),
    openDevice: (path, { readOnly }) => hangs.watch(openNativeWalDevice(addon, { path, readOnly, writeDepth: WAL_WRITE_DEPTH })),
    crc32c: addon.crc32c,
    clock,
    logger,
    random: new SystemRandom(),
  };
}

export function makeWalBenchWorld(): WalBenchWorld {
  const addon = loadAddon();
  return {
    ...makeWalCommandWorld(),
    openDevice: (path, options) => openNativeWalDevice(addon, { path, writeDepth: WAL_WRITE_DEPTH, ...options }),
    readQueue: readDeviceQueue,
    findMemory: findMemoryAt,
    allocateRing: (bytes) => addon.mapRing(bytes),
    unlink: unlinkSync,
    hasFolder: (path) => statSync(dirname(path), { throwIfNoEntry: false })?.isDirectory() === true,
  };
}
