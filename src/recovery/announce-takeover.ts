/**
 * Tells a broker that it has been failed over. That broker may be unable to read the metadata log. It keeps serving until it finds a fence
 * object in its WAL replica in the bucket (`storage/wal/sides/seal-check.ts`). A failover normally creates such an object at the key that
 * the broker would write next. In two cases that never happens:
 *
 * - The broker writes objects so fast that it always takes the next key first.
 * - No partition depends on the WAL, so the failover does not read the replica at all.
 *
 * So this file also creates a fence object at the highest possible key, where the broker never writes. The durability of records does not
 * depend on that second fence.
 */
import { keepTrouble } from "../base/trouble.ts";
import type { RemoteWal } from "../metadata/takeovers/takeover-state.ts";
import { ScopedStore } from "../objectstore/scoped-store.ts";
import { commitsKey, FENCE, HIGHEST_LSN } from "../storage/wal/sides/bucket-keys.ts";
import { CLUSTER_STORE, describeSide } from "../storage/wal/sides/wal-side.ts";
import type { SourceStep } from "./wal-sources.ts";

/**
 * The deadline for writing the fence object. Without it, a bucket in a zone that is down would block a failover that may not need that
 * bucket for anything else.
 */
const CALL = { deadlineMs: 5_000 };

/**
 * Writes a fence object into the WAL's replica, so that its broker notices the failover. Call it only after the metadata log has fenced
 * that broker. A failure is logged, and does not reject.
 */
export async function announceTakeover({ world, image }: Pick<SourceStep, "world" | "image">, { walId, side }: RemoteWal): Promise<void> {
  if (side.place.kind !== "bucket" || side.place.store === CLUSTER_STORE) return;
  try {
    const store = await world.openSideStore(side.place.store);
    const key = commitsKey(walId, side.number, HIGHEST_LSN);
    await new ScopedStore(store, image.clusterId).createOnce(key, FENCE, CALL).finally(() => store.close());
  } catch (error) {
    const { code, message } = keepTrouble(error);
    const text = `${describeSide(side)} cannot be written, so the broker of WAL ${walId} may notice its failover late if it still runs: ${message}`;
    world.logger.warn("takeover.side-unreachable", text, { code });
  }
}
