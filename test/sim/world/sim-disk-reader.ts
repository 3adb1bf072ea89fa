/** A volume that is opened for reading only. It takes no lock, so its holder goes on. */
import { Trouble } from "../../../src/base/trouble.ts";
import type { WalDevice } from "../../../src/storage/wal/wal-device.ts";
import type { Faults } from "./faults.ts";
import type { SimProcess } from "./process.ts";
import type { SimDisk } from "./sim-disk.ts";

export function openForReading(disk: SimDisk, process: SimProcess, faults: Faults): WalDevice {
  const refuse = async (): Promise<never> => {
    throw new Error("the volume is open for reading only");
  };
  return {
    description: "sim: volume, read-only",
    capacityBytes: disk.bytes.length,
    write: refuse,
    flush: refuse,
    close: async () => {},
    read: async (deviceOffset, lengthBytes) => {
      process.effect("wal.read");
      await process.clock.sleep(process.random.nextFloat() + disk.admitRead(lengthBytes, process.scheduler.nowMs, faults));
      if (process.random.nextFloat() >= faults.rates.walError) return disk.bytes.slice(deviceOffset, deviceOffset + lengthBytes);
      faults.strikes.hit("wal.read-eio");
      throw new Trouble({ code: "wal-device-io", message: "WAL sim: EIO at reading", retryable: true });
    },
  };
}
