/**
 * Tells a fenced broker about its failover by writing a fence object into its WAL replica in a bucket. That broker may be unable to read
 * the metadata log, and keeps serving for as long as it finds no fence object in its replica (`storage/wal/sides/seal-check.ts`). A
 * failover normally creates one at the replica's next key, but in two cases it never would:
 *
 * - The broker creates objects faster than the failover can follow them, so the fence at the next key always comes too late.
 * - No partition depends on the WAL, so the replica is not read at all.
 *
 * So the failover also creates a fence at the highest key, where the broker never writes. The durability of records does not depend on that
 * fence.
 */
import { keepTrouble } from "../base/trouble.ts";
import type { RemoteWal } from "../metadata/takeovers/takeover-state.ts";
import { ScopedStore } from "../objectstore/scoped-store.ts";
import { commitsKey, FENCE, HIGHEST_LSN } from "../storage/wal/sides/bucket-keys.ts";
import { CLUSTER_STORE, describeSide } from "../storage/wal/sides/wal-side.ts";
import type { SourceStep } from "./wal-sources.ts";

/**
 * The deadline for writing the fence object. A bucket whose zone is down never responds, and the failover may not need that bucket
 * otherwise.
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
