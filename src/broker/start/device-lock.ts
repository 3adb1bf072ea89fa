/** Holds the lock of the WAL device while a broker starts. The lock is released while a child process recovers the previous WAL. */
import { Trouble } from "../../base/trouble.ts";
import type { WalDevice } from "../../storage/wal/wal-device.ts";
import type { FirstParts } from "../parts.ts";

const LOCKED_PAUSE_MS = 100;

export class DeviceLock {
  /** The device, or undefined while this process does not hold the lock. */
  device: WalDevice | undefined;
  readonly #parts: FirstParts;

  constructor(parts: FirstParts) {
    this.#parts = parts;
  }

  /**
   * Locks the WAL, and creates it if it does not exist. If the WAL is locked, it waits, because another broker may be recovering it to fail
   * over this broker's partitions.
   */
  async take(): Promise<WalDevice> {
    const { config, world, hangs, isShared } = this.#parts;
    const { clock, logger } = world;
    const endMs = clock.monotonicMs() + (isShared ? config.getNumber("drain.timeout.ms") : 0);
    for (let isFirst = true; ; isFirst = false) {
      try {
        this.device ??= hangs.watch(await hangs.track("open", () => world.openWalDevice()));
        return this.device;
      } catch (error) {
        if (!(error instanceof Trouble) || error.code !== "wal-device-busy" || clock.monotonicMs() >= endMs) throw error;
        if (isFirst)
          logger.info("broker.waiting", `the WAL is in use, perhaps because its partitions are being handed over: ${error.message}`);
      }
      await clock.sleep(LOCKED_PAUSE_MS);
    }
  }

  async release(): Promise<void> {
    await this.device?.close();
    this.device = undefined;
  }
}
