/** Reads the configured IOPS and throughput limits of the volume that holds the write-ahead log. */

import type { StatedVolumeLimits } from "../flow/volume/volume-budget.ts";
import type { Config } from "./config.ts";
import type { SettingName } from "./settings.ts";
import { getWalKind } from "./wal-kinds.ts";

/** Returns undefined for a WAL in memory without stated limits, which has no rate limiter. */
export function readVolumeLimits(config: Config): StatedVolumeLimits | undefined {
  const read = (name: SettingName): number | undefined => (config.isSet(name) ? config.getNumber(name) : undefined);
  const [iops, bytesPerSecond] = [read("wal.volume.iops"), read("wal.volume.bytes.per.second")];
  const hasVolume = getWalKind(config.wal).path !== undefined;
  return !hasVolume && (iops ?? bytesPerSecond) === undefined ? undefined : { iops, bytesPerSecond };
}
