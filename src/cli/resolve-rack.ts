/** Sets `broker.rack` to this machine's zone if it is `auto` or missing, in the settings that `weir start` and `weir doctor` have read. */
import { SystemClock } from "../base/system/system-clock.ts";
import { tryReadFile } from "../base/system/try-read-file.ts";
import { AUTO_RACK, type FoundRack, findRack } from "../cloud/auto-rack.ts";
import { tryFindCloud } from "../cloud/find-cloud.ts";
import { connectMetadataService } from "../cloud/system-metadata-service.ts";
import type { Config } from "../config/config.ts";
import type { LoadedConfig } from "../config/load-config.ts";
import { findOwnZone } from "../config/zones/own-zone.ts";
import { listInterfaceAddresses } from "../machine/routes.ts";
import { buildConfig } from "./read-config.ts";

const KEY = "broker.rack";

/** Rejects with the Trouble "cloud-no-zone" or "config-bad-value". */
export async function resolveRack(loaded: LoadedConfig): Promise<LoadedConfig> {
  const { config, warnings } = loaded;
  const { rack, warning } = await findZone(config);
  const more = warning === undefined ? [] : [{ message: warning, names: [KEY] }];
  const values = new Map(config.values);
  if (rack === undefined) values.delete(KEY);
  else values.set(KEY, { value: rack, source: config.sourceOf(KEY) });
  return { ...loaded, config: rack === config.rack ? config : buildConfig(values, []), warnings: [...warnings, ...more] };
}

async function findZone(config: Config): Promise<FoundRack> {
  if (config.rack !== AUTO_RACK) return { rack: config.rack ?? findOwnZone(config, listOwnAddresses()) };
  const clock = new SystemClock({ holdsProcess: true });
  return await findRack(config, tryFindCloud(config, { readTextFile: tryReadFile, connect: connectMetadataService, clock }), clock);
}

const listOwnAddresses = (): readonly string[] => listInterfaceAddresses().map(({ address }) => address);
