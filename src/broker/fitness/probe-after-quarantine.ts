/**
 * Makes a restarted broker prove that it can write to the bucket before it registers, if its previous process was failed over for failing
 * writes. Such a broker is restarted every few seconds. Each registration would make it the controller, and leave a node id and a WAL
 * behind. So it proves that write first.
 */
import { createAndDelete } from "../../cluster/fitness/store-probe.ts";
import type { Config } from "../../config/config.ts";
import { readQuarantine } from "../../metadata/balance/quarantines.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import { probeKey } from "../../metadata/log/keys.ts";
import { withFolder } from "../../objectstore/scoped-store.ts";
import type { StartRetry } from "../start/start-retry.ts";
import { chooseFirstSide } from "../wal/wire-sides.ts";
import type { World } from "../world.ts";

/** Waits for as long as a start waits for the object store. Rejects with a Trouble. */
export async function probeAfterQuarantine(config: Config, world: World, image: ClusterImage, retry: StartRetry): Promise<void> {
  const place = chooseFirstSide(config)?.place;
  if (place?.kind !== "bucket" || readQuarantine(image, { listeners: config.advertisedListeners }) === undefined) return;
  await withFolder(await world.openSideStore(place.store), image.clusterId, (folder) =>
    retry.run("probing the WAL's folder", () => createAndDelete(folder, probeKey("wal", config.nodeId), 0)),
  );
}
