/**
 * Implements `weir object repair`. It replaces lost pages, which are objects in the bucket that list a partition's older data objects, by
 * the lists that `audit/repair-plan.ts` has rebuilt. Brokers may run meanwhile.
 */
import { Trouble } from "../base/trouble.ts";
import { Undo } from "../broker/undo.ts";
import type { World } from "../broker/world.ts";
import type { PageRepair } from "../controller/changes.ts";
import { findCluster } from "./existing-cluster.ts";

/**
 * The node id under which `weir object repair` writes to the metadata log. Writing an entry makes this id the controller. No broker
 * responds under it, so the next broker that needs a metadata change takes the controller role back.
 */
const OUTSIDER_NODE_ID = 2 ** 31 - 1;

/**
 * Repairs unreadable metadata pages, which are objects in the bucket that list a partition's data objects. It writes a rebuilt list for
 * each page to the metadata log. `askedId` is the setting `cluster.id`, which must match the id of the cluster in the bucket.
 */
export async function repairPages(world: World, repairs: readonly PageRepair[], askedId: string | undefined): Promise<void> {
  const undo = new Undo();
  try {
    const open = await findCluster(world, undo, askedId);
    const refusals = await (await open(OUTSIDER_NODE_ID)).repairPages(repairs);
    if (refusals.length === 0) return;
    const message = `${refusals.length} of ${repairs.length} pages were not repaired, because the cluster has changed: ${refusals[0]}`;
    throw new Trouble({ code: "pages-changing", message, remedy: "repeat the command", retryable: true });
  } finally {
    await undo.run();
  }
}
