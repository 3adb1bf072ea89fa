/**
 * Makes a restarted broker prove that it can write to its WAL's bucket before it registers. This applies if its previous process was failed
 * over because such writes failed. The metadata log records that as a *quarantine*. Such a broker is typically restarted every few seconds.
 * Without the probe, it would become the controller each time that it registers, and leave an unused node id and WAL behind.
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

/**
 * Checks that the WAL's bucket is writable, by creating and deleting a test object. It does so only if the metadata log records that this
 * broker's previous process could not write to the object store (a quarantine). It retries like the other requests during a broker's start
 * (`StartRetry`). Rejects with a `Trouble` error.
 */
export async function probeAfterQuarantine(config: Config, world: World, image: ClusterImage, retry: StartRetry): Promise<void> {
  const place = chooseFirstSide(config)?.place;
  if (place?.kind !== "bucket" || readQuarantine(image, { listeners: config.advertisedListeners }) === undefined) return;
  await withFolder(await world.openSideStore(place.store), image.clusterId, (folder) =>
    retry.run("probing the WAL's folder", () => createAndDelete(folder, probeKey("wal", config.nodeId), 0)),
  );
}
