/** Replaces `broker.rack=auto` by this machine's zone, in the settings that `weir start` and `weir doctor` have read. */
import { SystemClock } from "../base/system/system-clock.ts";
import { tryReadFile } from "../base/system/try-read-file.ts";
import { AUTO_RACK, findRack } from "../cloud/auto-rack.ts";
import { tryFindCloud } from "../cloud/find-cloud.ts";
import { connectMetadataService } from "../cloud/system-metadata-service.ts";
import type { LoadedConfig } from "../config/load-config.ts";
import { buildConfig } from "./read-config.ts";

const KEY = "broker.rack";

/** Asks the cloud for the zone if `broker.rack` is "auto", and otherwise does nothing. Rejects with the Trouble "cloud-no-zone". */
export async function resolveRack(loaded: LoadedConfig): Promise<LoadedConfig> {
  const { config, warnings } = loaded;
  if (config.rack !== AUTO_RACK) return loaded;
  const clock = new SystemClock({ holdsProcess: true });
  const cloud = tryFindCloud(config, { readTextFile: tryReadFile, connect: connectMetadataService, clock });
  const { rack, warning } = await findRack(config, cloud, clock);
  const values = new Map(config.values);
  if (rack === undefined) values.delete(KEY);
  else values.set(KEY, { value: rack, source: config.sourceOf(KEY) });
  const more = warning === undefined ? [] : [{ message: warning, names: [KEY] }];
  return { ...loaded, config: buildConfig(values, []), warnings: [...warnings, ...more] };
}
